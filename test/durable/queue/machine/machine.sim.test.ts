import { fuzz } from "../../../../tools/checker/job-machine/fuzz.ts";
import { seededRuns } from "../../../support/seeded.ts";

seededRuns(
  "replicas that save, roll back and restart at different moments keep the same queues, row for row",
  10,
  fuzz,
);
