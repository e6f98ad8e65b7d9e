/** What the handlers of commands work with. */
import type { ClaimDesk } from "../claims/claim-desk.js";
import type { Admission } from "../jobs/admission.js";
import type { JobWriter } from "../jobs/job-writer.js";
import type { Limits } from "../jobs/limits.js";
import type { Operations } from "../jobs/operations.js";
import type { Retainer } from "../jobs/retention.js";
import type { Term } from "../replication/term.js";
import type { Schedules } from "../schedules/schedules.js";

/** The job semantics of one term. */
export interface LeaderParts {
  readonly term: Term;
  readonly writer: JobWriter;
  readonly admission: Admission;
  readonly operations: Operations;
  readonly retainer: Retainer;
  readonly limits: Limits;
  readonly schedules: Schedules;
  readonly desk: ClaimDesk;
}
