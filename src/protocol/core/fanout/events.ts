import type { Batch, MessageId } from "../model/batch.ts";
import type { PeerId } from "../model/identity.ts";
import type { Forward } from "../model/message.ts";
import type { Gap } from "../peer-events.ts";
import { fingerprintOf } from "../session/remote-process.ts";
import type { FanoutSenderEvent } from "./sender.ts";

/** Events of direct fan-out. */
export type FanoutEvent =
  /** A retained batch has arrived from its publisher. `isForAll`: the publisher reaches every peer that we know of. */
  | { readonly type: "fanout-received"; readonly batch: Batch; readonly ageMs: number; readonly isForAll: boolean }
  | { readonly type: "unretained"; readonly batch: Batch; readonly arrivedAt: number }
  | FanoutSenderEvent
  /** Backpressure may have ended: a queue has shrunk, or a slow receiver is no longer waited for. */
  | { readonly type: "fanout-capacity" }
  /** Some peer may lack these messages, so they must be announced. */
  | ({ readonly type: "incomplete"; readonly count: number } & MessageId)
  /** A directly sent batch must be forwarded on a tree, to the neighbors that its publisher could not reach. */
  | {
      readonly type: "relay";
      readonly id: MessageId;
      readonly tree: PeerId;
      readonly isFor: (id: PeerId, epoch: number) => boolean;
    }
  | { readonly type: "gap"; readonly gap: Gap };

/** The event that forwards a batch to the peers that its publisher has no connection to. */
export function relayEventOf(id: MessageId, { tree, to }: Forward): FanoutEvent {
  return { type: "relay", id, tree, isFor: (peer, epoch) => to.includes(fingerprintOf(peer, epoch) >>> 0) };
}
