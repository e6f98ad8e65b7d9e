/** Lines of a trace, for people and for checks of the guarantees. */
import { jsonExcess } from "../../peer/api/options/json-limits.ts";
import type { PeerEvent } from "../../protocol/core/peer-events.ts";
import { scenarioJsonLimits } from "../scenario/checks.ts";

/** An event of a run. The further fields describe it, and all of them are JSON. */
export interface TraceLine {
  /** Virtual milliseconds since the start of the run. */
  readonly at: number;
  /** Number of the peer. 0 means the network itself. */
  readonly peer: number;
  /** What has happened. The other fields depend on it. */
  readonly event: string;
  readonly [field: string]: unknown;
}

/** Says which limit a line's JSON exceeds, if any. The largest lines repeat a step, so a scenario's limits apply. */
export function traceLineExcess(text: string): string | undefined {
  return jsonExcess(text, scenarioJsonLimits);
}

/** Called for each line, in order. */
export type TraceWriter = (line: TraceLine) => void;

/** The fields of a line for an event that a peer has sent to its application. */
export function fieldsOf(peerEvent: PeerEvent): object {
  if (peerEvent.type === "entry") {
    const { kind, key, origin, time } = peerEvent.entry;
    return { kind, key, origin, time };
  }
  if (peerEvent.type === "direct" || peerEvent.type === "answered") {
    const { kind, about, batch } = peerEvent.message;
    return { kind, about, origin: batch.origin, seq: batch.seq };
  }
  const { type: _type, ...fields } = peerEvent;
  if ("peer" in fields) {
    const { id, address, epoch, status } = fields.peer;
    return { subject: id, address, epoch, status };
  }
  if (!("neighbor" in fields)) return fields;
  const { neighbor, ...more } = fields;
  return { neighbor: neighbor.id, address: neighbor.address, ...more };
}
