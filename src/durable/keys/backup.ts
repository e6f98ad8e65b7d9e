/** Reads and writes the backup of a store from any process. Its times are on this machine's clock, not on the store's. */

import { HearsayError } from "../../peer/api/errors.ts";
import {
  type ArgsOf,
  type KeyImportCounts,
  type MissingJobs,
  recordBytes,
  titleOf,
  type ValueRecord,
} from "../queue/internal.ts";
import type { StoreClient } from "./store-client.ts";

/** A key in a backup. */
export interface SavedKey {
  readonly key: string;
  /** JSON. */
  readonly text: string;
  readonly version: number;
  /** Milliseconds since 1970. Undefined if the key never expires. */
  readonly expiresAt?: number | undefined;
}

/** The moment that a backup shows. */
export interface BackupPoint {
  /** Milliseconds since 1970. */
  readonly exportedAt: number;
  /** The highest version or fencing token that the store had given. */
  readonly floor: number;
}

/** Options of {@link readBackup}. */
export interface BackupOptions {
  /** Applies to each page. */
  readonly waitMs: number;
  /** Reads what the leader has, without waiting for a quorum. */
  readonly isUnconfirmed?: boolean;
  /** Is called before each page whose leader may lack keys, and may throw to end the backup. */
  readonly onGap?: ((gap: MissingJobs) => void) | undefined;
}

/**
 * All keys as they were at one moment, in pages. There is at least one page.
 *
 * @throws HearsayError as a rejection: `failed` if the leader changes meanwhile; `timeout`, `closed`
 */
export async function* readBackup(
  { endpoint, queue }: StoreClient,
  { waitMs, isUnconfirmed, onGap }: BackupOptions,
): AsyncGenerator<BackupPoint & { readonly keys: SavedKey[] }, void, void> {
  let cursor: ArgsOf<"exportKeys">["cursor"];
  let exportedAt: number | undefined;
  do {
    const call = { waitMs, lane: isUnconfirmed ? "status" : "read" } as const;
    const { value, records = [] } = await endpoint.client.command(queue, "exportKeys", { cursor }, call);
    const { now, floor, gap } = value!;
    if (gap !== undefined) onGap?.(gap);
    exportedAt ??= Math.floor(endpoint.group.schedule.clockMs());
    const skewMs = exportedAt - now;
    const keys = (records as ValueRecord[]).map(({ key, value: text, version, expiresAt }) => ({
      key,
      text,
      version,
      expiresAt: expiresAt === 0 ? undefined : Math.ceil(expiresAt + skewMs),
    }));
    yield { exportedAt, floor, keys };
    cursor = value!.cursor;
  } while (cursor !== undefined);
}

/** Writes one backup into a store. Repeating it writes only what is missing. */
export class Restoration {
  /** What the leader has confirmed so far, and the keys that were skipped because they have expired. */
  readonly counts: KeyImportCounts & { expired: number } = { written: 0, present: 0, differing: 0, expired: 0 };
  readonly #store: StoreClient;
  readonly #options: { readonly waitMs: number; readonly overwrites: boolean };

  /** @param options - `overwrites`: whether a key that exists with another value gets that of the backup */
  constructor(store: StoreClient, options: { readonly waitMs: number; readonly overwrites: boolean }) {
    this.#store = store;
    this.#options = options;
  }

  /**
   * @param keys - must be valid, with versions up to the floor
   * @throws HearsayError as a rejection: `too-large` before anything is written; `busy` if the store fills up;
   *   `timeout`, `closed`
   */
  async write({ exportedAt, floor }: BackupPoint, keys: readonly SavedKey[]): Promise<void> {
    const { schedule, pageBytes } = this.#store.endpoint.group;
    for (const { key, text } of keys) this.#store.checkSize({ key, value: text });
    let page: ValueRecord[] = [];
    let bytes = 0;
    for (const { key, text, version, expiresAt } of keys) {
      // A clock that is behind must not give a key more time than it had left.
      const ttlMs = expiresAt === undefined ? 0 : expiresAt - Math.max(exportedAt, Math.floor(schedule.clockMs()));
      if (expiresAt !== undefined && ttlMs <= 0) {
        this.counts.expired++;
        continue;
      }
      const record: ValueRecord = { type: "value", key, version, expiresAt: ttlMs, value: text };
      if (bytes + recordBytes(record) > pageBytes && page.length > 0) {
        await this.#writePage(floor, page);
        [page, bytes] = [[], 0];
      }
      page.push(record);
      bytes += recordBytes(record);
    }
    // A backup without keys still has its floor.
    await this.#writePage(floor, page);
  }

  async #writePage(floor: number, records: readonly ValueRecord[]): Promise<void> {
    const { waitMs, overwrites } = this.#options;
    const title = titleOf(this.#store.queue.name);
    const { value } = await this.#store.send("importKeys", { floor, overwrites }, { waitMs }, { records });
    if (value === undefined) throw new HearsayError("timeout", `${title} no longer knows what it has imported`);
    for (const name of ["written", "present", "differing"] as const) this.counts[name] += value.imported[name];
    if (value.whyFull !== undefined) throw new HearsayError("busy", `${title} is full: ${value.whyFull}`);
  }
}
