/** What the handlers of commands work with. */

import type { StoredJob } from "../model/job-index.ts";
import type { Term } from "../replication/term.ts";
import type { Schedules } from "../schedules/schedules.ts";
import type { Admission } from "./admission.ts";
import type { Capacity } from "./capacity.ts";
import type { LeaderClaims } from "./commands/leader-claims.ts";
import type { Ranges } from "./commands/ranges.ts";
import type { JobWriter } from "./job-writer.ts";
import type { KeyWriter } from "./keys/key-writer.ts";
import type { Limits } from "./limits.ts";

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
