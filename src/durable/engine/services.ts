/** The kinds of data that a deployment stores. */
import type { Service } from "../deployment/service.ts";
import { keyService } from "../keys/server/key-server.ts";
import { jobService } from "../queue/server/job-server.ts";
import { queueRescuer } from "./rescue/queues.ts";
import { storeRescuer } from "./rescue/stores.ts";

/** Every replica runs all of them, whatever its own process has imported. */
export const services: readonly Service[] = [
  { ...keyService, rescuer: storeRescuer },
  { ...jobService, rescuer: queueRescuer },
];
