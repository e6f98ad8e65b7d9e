/** The events about key ownership. */
import type { Address } from "../../core/model/address.js";
import type { PeerId } from "../../core/model/identity.js";

/** Keys may have other owners. Changes that arrive together share one event. */
export interface OwnershipEvent {
  readonly type: "ownership";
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
