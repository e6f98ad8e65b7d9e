/**
 * The defaults that this process has declared with `setDefault`, and when they replace the default of another process.
 *
 * A default comes from the code, so it changes with a deployment or a rollback. The rule is that the youngest running
 * process that declares a key gives it its value. Say that process A declares 100, and process B starts later with 500:
 *
 * 1. B replaces A's default, whether it gets it from A, from a file, or from a disk that returns much later.
 * 2. A accepts B's default while B runs. So the two never take turns.
 * 3. If B ends first, A writes 100 again.
 */
import type { EpochId } from "../model/batch.ts";
import type { PeerId } from "../model/identity.ts";
import type { Entry } from "../model/message.ts";
import type { PeerState } from "../model/record.ts";
import { haveSameValue, isPresent, type StoredEntry } from "./entry.ts";

/**
 * The time of a default is not read from a clock. It is 1, and grows by one whenever a default replaces another. All
 * other writes have at least this time, which is on 2 January 1970, so that they win over every default.
 */
export const writeTimeMin = 100_000_000;

/** Whether `setDefault` has written an entry. */
export function isDefault({ kind, time, value }: Entry): boolean {
  return kind === "latest" && time < writeTimeMin && value !== undefined;
}

/**
 * What to assume of a writer that the member list lacks. The writer of a default from a disk has usually `ended`. One
 * whose default has just arrived is usually `running`: its record is still on its way, or the list holds only neighbors.
 */
export type Unlisted = "ended" | "running";

/** What the defaults need of the rest of the peer. */
export interface DefaultsSources extends EpochId {
  peer(id: PeerId): PeerState | undefined;
}

/**
 * Decides whether a declared default replaces the current one. `MapReplica` does the writing.
 *
 * Specification: docs/internals/protocol/maps.md, "Defaults".
 */
export class DeclaredDefaults {
  readonly #sources: DefaultsSources;
  /** The declared value of each key whose current entry is a default. */
  readonly #declared = new Map<StoredEntry, Pick<Entry, "value">>();
  /** The declared keys that now have the different default of another process. */
  readonly #overridden = new Set<StoredEntry>();
  /**
   * The keys in which this process has lately replaced the default of a younger one. If it was wrong that the younger
   * one has ended, that one writes its default again. Without this set, the two would go on at the speed of the network.
   */
  readonly #reclaimed = new Set<StoredEntry>();

  constructor(sources: DefaultsSources) {
    this.#sources = sources;
  }

  /** The keys to reconsider when a process has ended. The set may change during the iteration. */
  get overridden(): ReadonlySet<StoredEntry> {
    return this.#overridden;
  }

  has(stored: StoredEntry): boolean {
    return this.#declared.has(stored);
  }

  /** Records a call of `setDefault` for a key whose entry is a default. */
  declare(stored: StoredEntry, value: Entry["value"]): void {
    this.#declared.set(stored, { value });
    this.onStored(stored);
  }

  /** A key has got a new entry. */
  onStored(stored: StoredEntry): void {
    const declared = this.#declared.get(stored);
    if (declared === undefined) return;
    if (!isDefault(stored.entry)) this.#declared.delete(stored);
    if (isDefault(stored.entry) && !haveSameValue(stored.entry, declared)) this.#overridden.add(stored);
    else this.#overridden.delete(stored);
  }

  /** Whether a new declaration replaces the default that the key has. */
  isReplacedByCall(current: Entry, declared: Pick<Entry, "value">): boolean {
    if (!isRival(current, declared)) return false;
    return current.epoch <= this.#sources.epoch || !isPresent(current, this.#sources.peer(current.origin));
  }

  /**
   * The declared value, if it must replace `found`. The caller then has to write it.
   *
   * @param found - the current entry of the key, or a later one that is about to take its place
   */
  replacementOf(stored: StoredEntry, found: Entry, unlisted: Unlisted): Entry["value"] {
    const declared = this.#declared.get(stored);
    if (declared === undefined || !isRival(found, declared)) return undefined;
    // A peer that adopts a secret reissues other processes' entries under its own name.
    if (found.epoch < this.#sources.epoch || found.origin === this.#sources.origin) return declared.value;
    const writer = this.#sources.peer(found.origin);
    const isListed = writer !== undefined && writer.epoch! >= found.epoch;
    if (isPresent(found, writer)) {
      this.#reclaimed.delete(stored);
      return undefined;
    }
    if ((!isListed && unlisted === "running") || this.#reclaimed.has(stored)) return undefined;
    this.#reclaimed.add(stored);
    return declared.value;
  }

  /** Lets each key be reclaimed from a younger process once more. */
  tidy(): void {
    this.#reclaimed.clear();
  }
}

/** Whether an entry is a default with another value, and a default can still have a later time. */
function isRival(entry: Entry, declared: Pick<Entry, "value">): boolean {
  return isDefault(entry) && entry.time + 1 < writeTimeMin && !haveSameValue(entry, declared);
}
