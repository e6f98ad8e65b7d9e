import type { PeerId } from "../../core/model/identity.js";
import type { Topics } from "../../core/topics/topics.js";
import type { Interceptors } from "../interceptors.js";
import type { Requests } from "../outbound/unicast.js";
import type { Schedule } from "../scheduling/schedule.js";
import type { TopicCounts } from "../topics/topic-counts.js";
import type { HandlerErrorEvent, NoWorkerEvent } from "../events/call-events.js";

/** What both sides of requests and jobs need of their peer. */
export interface CallContext {
  readonly id: PeerId;
  readonly schedule: Schedule;
  readonly requests: Requests;
  readonly interceptors: Interceptors;
  readonly counts: TopicCounts;
  readonly table: Topics;
  readonly maxPayloadBytes: number;
  report(event: HandlerErrorEvent | NoWorkerEvent): void;
}
