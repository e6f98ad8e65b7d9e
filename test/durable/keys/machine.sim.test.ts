import { fuzz } from "../../../tools/checker/key-machine/fuzz.ts";
import { seededRuns } from "../../support/seeded.ts";

seededRuns(
  "replicas that save, roll back and restart at different moments agree with a model, row for row",
  20,
  (seed) => fuzz(seed),
);
