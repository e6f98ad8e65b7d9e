/** Reports another live process with this peer's stable name. */
import type { PeerId } from "../../../protocol/core/model/identity.ts";
import type { DuplicateNameEvent } from "../events/membership-events.ts";
import type { Schedule } from "../scheduling/schedule.ts";
import type { NativePeerState } from "./peer-filter.ts";

/** How long two processes may share a name in silence. A deployment may start the new one before it stops the old one. */
const overlapMaxMs = 30_000;

/** What the report needs from its peer. */
export interface NamesakeSources {
  readonly schedule: Schedule;
  readonly candidates: { readonly all: readonly NativePeerState[] };
  report(event: DuplicateNameEvent): void;
}

/** Watches for other processes with this peer's stable name. A suspect or draining one is on its way out. */
export class Namesakes {
  /** Schedules a look at the member list. Safe to call during a core input. */
  readonly reviewSoon: () => void;
  readonly #name: string;
  readonly #sources: NamesakeSources;
  /** For each namesake, the function that cancels its report. */
  readonly #known = new Map<PeerId, () => void>();

  constructor(name: string, sources: NamesakeSources) {
    this.#name = name;
    this.#sources = sources;
    this.reviewSoon = sources.schedule.once(() => this.#review());
  }

  #review(): void {
    const { schedule, candidates } = this.#sources;
    const named = candidates.all.filter(({ stableName, isDraining }) => stableName === this.#name && !isDraining);
    const others = named.some(({ isSelf }) => isSelf) ? named.filter(({ isSelf }) => !isSelf) : [];
    for (const [id, cancel] of this.#known) {
      if (others.some((other) => other.id === id)) continue;
      cancel();
      this.#known.delete(id);
    }
    for (const { id, status } of others) {
      if (status !== "alive" || this.#known.has(id)) continue;
      this.#known.set(
        id,
        schedule.after(overlapMaxMs, () => this.#report(id)),
      );
    }
  }

  #report(id: PeerId): void {
    const other = this.#sources.candidates.all.find((peer) => peer.id === id);
    if (other?.status !== "alive") {
      // The wait begins again if the suspect refutes.
      this.#known.delete(id);
      return;
    }
    const message =
      `the process at ${other.address} has the same stable name as this peer (${JSON.stringify(this.#name)}), so only ` +
      "the newer of the two owns keys. Give each process its own stableName or HEARSAY_STABLE_NAME";
    this.#sources.report({ type: "duplicate-name", stableName: this.#name, id, address: other.address, message });
  }
}
