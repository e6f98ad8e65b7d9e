/**
 * Shows where the shards are, and why some don't run, for `Shards.placement` and the dashboard. Safety never depends on
 * it.
 */
import type { Peer } from "../../peer/api/peer.ts";
import { countMax, publicName } from "./protocol.ts";
import type { Runtime } from "./runtime.ts";
import type { ShardHost } from "./types.ts";

/** The key of a host's entry in the presence list. */
export const placementKey = "shards";
/** Each change of the placement goes to all peers, so those of one move are written together. */
const writeDelayMs = 100;
/** A longer description of a trouble is cut, because the entry must fit into one value. The logger gets all of it. */
const troubleMaxLength = 400;

/** What a {@link PlacementWriter} needs from its host. */
export interface PlacementSources {
  readonly runtime: Runtime;
  readonly name: string;
  readonly count: number;
  readonly copies: ReadonlyMap<number, { readonly isRunning: boolean }>;
  /** Whether the copy of a shard has failed, and has not worked since. */
  isFailed(shard: number): boolean;
  /** What keeps shards from running at this host, if anything does. */
  trouble(): string | undefined;
  /** See `Reporter.tryWrite`. */
  tryWrite(write: () => void): void;
}

/** Writes numbers as ranges: `0-3,7`. */
export function rangesOf(shards: Iterable<number>): string {
  const ranges: [first: number, last: number][] = [];
  for (const shard of [...shards].sort((one, other) => one - other)) {
    const range = ranges.at(-1);
    if (range?.[1] === shard - 1) range[1] = shard;
    else ranges.push([shard, shard]);
  }
  return ranges.map(([first, last]) => (first === last ? first : `${first}-${last}`)).join(",");
}

/** Publishes the shards that run at one host. */
export class PlacementWriter {
  readonly #sources: PlacementSources;
  #written = "";
  #cancel: (() => void) | undefined;

  constructor(sources: PlacementSources) {
    this.#sources = sources;
  }

  /** Writes the entry, if it has changed. */
  writeSoon(): void {
    const { runtime, name, tryWrite } = this.#sources;
    if (this.#cancel !== undefined || this.#entry() === this.#written) return;
    this.#cancel = runtime.after(writeDelayMs, () => {
      this.#cancel = undefined;
      this.#written = this.#entry();
      tryWrite(() => runtime.peer.presence(publicName(name)).track(placementKey, this.#written));
    });
  }

  remove(): void {
    const { runtime, name, tryWrite } = this.#sources;
    this.#cancel?.();
    tryWrite(() => runtime.peer.presence(publicName(name)).untrack(placementKey));
  }

  #entry(): string {
    const { count, copies, isFailed, trouble } = this.#sources;
    const running = [...copies].flatMap(([shard, { isRunning }]) => (isRunning ? shard : []));
    const retrying = running.filter(isFailed).length;
    const rest = { retrying: retrying || undefined, trouble: trouble()?.slice(0, troubleMaxLength) };
    return JSON.stringify({ count, shards: rangesOf(running), ...rest });
  }
}

/** Implements `Shards.placement`. */
export function readPlacement(peer: Peer, name: string): ShardHost[] {
  const hosts = listedHosts(peer, name);
  // A stalled host can't withdraw the shards that have moved away from it.
  const running = new Set(hosts.flatMap(({ peer, shards }) => (peer.status === "suspect" ? [] : shards)));
  return hosts.map(({ peer, shards }) => ({
    peer,
    shards: peer.status === "suspect" ? shards.filter((shard) => !running.has(shard)) : shards,
  }));
}

function listedHosts(peer: Peer, name: string): ShardHost[] {
  return peer
    .presence(publicName(name))
    .list()
    .filter((entry) => entry.key === placementKey)
    .map((entry) => {
      const shards: number[] = [];
      for (const [, first, last = first] of entry.json<{ shards: string }>().shards.matchAll(/(\d+)(?:-(\d+))?/g)) {
        for (let shard = Number(first); shard <= Math.min(Number(last), countMax); shard++) shards.push(shard);
      }
      return { peer: entry.peer, shards };
    });
}
