/** The events about key ownership and elections. */
import type { Address } from "../../../protocol/core/model/address.ts";
import type { PeerId } from "../../../protocol/core/model/identity.ts";
import type { PeerState } from "../../../protocol/core/model/record.ts";

/**
 * A result of `Peer.owners` may have changed, under any filter. That includes a suspicion, which moves keys only if the
 * filter asks for a status. Changes that arrive together share one event. The measurements `seenAt` and `rttMs`, and the
 * counter `incarnation`, change without an event.
 */
export interface OwnershipEvent {
  readonly type: "ownership";
}

/** A process has begun to run a task that this peer has asked for with `Peer.elect`. It may be this process. */
export interface ElectedEvent {
  readonly type: "elected";
  /** The name of the task. */
  readonly name: string;
  /** The process that runs it. */
  readonly peer: PeerState;
}

/** Another live process has had this peer's stable name for 30 seconds. Emitted once for each such process. */
export interface DuplicateNameEvent {
  readonly type: "duplicate-name";
  /** The name that both processes have. */
  readonly stableName: string;
  /** The id of the other process. */
  readonly id: PeerId;
  /** The address of the other process. */
  readonly address: Address;
  /** What is wrong and what to do, in words. */
  readonly message: string;
}
