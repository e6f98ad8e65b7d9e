import type { PeerId } from "../../../protocol/core/model/identity.ts";
import type { Topics } from "../../../protocol/core/topics/topics.ts";
import type { HandlerErrorEvent, NoWorkerEvent } from "../events/call-events.ts";
import type { HandlerWarnings } from "../events/handler-warnings.ts";
import type { Interceptors } from "../interceptors.ts";
import type { Unicast } from "../outbound/unicast.ts";
import type { Schedule } from "../scheduling/schedule.ts";
import type { TopicCounts } from "../topics/topic-counts.ts";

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
