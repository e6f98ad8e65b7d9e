import { fuzz } from "../../../../tools/checker/job-machine/fuzz.ts";
import { seededRuns } from "../../../support/seeded.ts";

seededRuns(
  "replicas that save, roll back and restart at different moments keep the same queues, row for row",
  10,
  fuzz,
);

seededRuns("the jobs of a group start one at a time and in order, whatever happens to them", 10, (randomSeed) =>
  fuzz(randomSeed, true),
);
