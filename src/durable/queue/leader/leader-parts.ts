/** What the handlers of commands work with. */

import type { StoredJob } from "../model/job-index.js";
import type { Term } from "../replication/term.js";
import type { Schedules } from "../schedules/schedules.js";
import type { Admission } from "./admission.js";
import type { Capacity } from "./capacity.js";
import type { LeaderClaims } from "./commands/leader-claims.js";
import type { Ranges } from "./commands/ranges.js";
import type { JobWriter } from "./job-writer.js";
import type { KeyWriter } from "./keys/key-writer.js";
import type { Limits } from "./limits.js";

/** The parts of a leader that decide about jobs. They last for one term. */
export interface LeaderParts {
  readonly term: Term;
  readonly writer: JobWriter;
  readonly keys: KeyWriter;
  readonly admission: Admission;
  readonly capacity: Capacity;
  readonly limits: Limits;
  readonly schedules: Schedules;
  readonly claims: LeaderClaims;
  readonly ranges: Ranges;
  /** When the running attempt of an assigned job has started, if that is known. */
  readonly startOf: (job: StoredJob) => number | undefined;
}
