import type { DownReason } from "../effects.ts";
import type { Address } from "../model/address.ts";
import type { Contact } from "../model/identity.ts";
import type { PeerRecord } from "../model/record.ts";
import { isObserver } from "../model/reserved-tags.ts";
import type { PeerEventOf } from "../peer-events.ts";
import { mismatchText } from "./mismatch-text.ts";
import { failures, type Registration } from "./registration.ts";

/** Records when this peer began to join, whether it has found its network, and if not, why. */
export class JoinStatus {
  readonly #registration: Pick<Registration, "failure">;
  #startedAt = 0;
  #hasFoundNetwork = false;
  #addressFailure = "";

  constructor(registration: Pick<Registration, "failure">) {
    this.#registration = registration;
  }

  get startedAt(): number {
    return this.#startedAt;
  }

  /** Whether this peer has ever known another member, or a seed has confirmed that it is the first. Never reverts. */
  get hasFoundNetwork(): boolean {
    return this.#hasFoundNetwork;
  }

  /** The last failure of a seed or a configured address, as a suffix for an error message. Empty if none failed. */
  get whyAlone(): string {
    return this.#registration.failure || this.#addressFailure;
  }

  start(now: number): void {
    this.#startedAt = now;
  }

  onRegistered(contacts: readonly Contact[]): void {
    this.#hasFoundNetwork ||= contacts.length === 0;
  }

  onMemberSeen(record: PeerRecord): void {
    this.#hasFoundNetwork ||= !isObserver(record);
  }

  onAddressFailed(address: Address, reason: DownReason): void {
    this.#addressFailure = `; ${address} ${failures[reason]}`;
  }

  onMismatch(event: PeerEventOf<"mismatched">): void {
    this.#addressFailure = `; ${mismatchText(event)}`;
  }

  onNeighborUp(): void {
    this.#addressFailure = "";
  }
}
