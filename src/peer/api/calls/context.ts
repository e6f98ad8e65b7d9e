import type { PeerId } from "../../../protocol/core/model/identity.js";
import type { Topics } from "../../../protocol/core/topics/topics.js";
import type { HandlerErrorEvent, NoWorkerEvent } from "../events/call-events.js";
import type { HandlerWarnings } from "../events/handler-warnings.js";
import type { Interceptors } from "../interceptors.js";
import type { Unicast } from "../outbound/unicast.js";
import type { Schedule } from "../scheduling/schedule.js";
import type { TopicCounts } from "../topics/topic-counts.js";

/** What both sides of requests and jobs need from their peer. */
export interface CallContext {
  readonly id: PeerId;
  readonly schedule: Schedule;
  readonly unicast: Unicast;
  readonly interceptors: Interceptors;
  readonly counts: TopicCounts;
  readonly table: Topics;
  readonly maxPayloadBytes: number;
  readonly handlerWarnings: HandlerWarnings;
  report(event: HandlerErrorEvent | NoWorkerEvent): void;
}
