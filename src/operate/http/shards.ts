/**
 * The shards of the whole network, from the presence entries in which their hosts list them.
 *
 * A frozen host can't change its entry, and a dead host's entry is no longer valid. The entries alone would therefore
 * show a frozen host's shards as running, and hide a set that has lost all its hosts. So each host is asked whether it
 * still answers, and dead hosts are listed for as long as their shards are missing.
 */
import { setTimeout as pause } from "node:timers/promises";
import * as z from "zod";
import { now } from "../../peer/net/platform/clock.ts";
import type { PeerId } from "../../protocol/core/model/identity.ts";
import type { Presence } from "./map-pages.ts";
import { PollCache, roundMaxMs } from "./poll-cache.ts";
import type { ShardHostAnswer, ShardSetAnswer, ShardsAnswer } from "./schemas.ts";
import type { PeerPages, Subject } from "./subject.ts";

/** As in src/durable/shards/protocol.ts and placement.ts. */
const [listPrefix, entryKey, countMax] = ["hearsay/shards/", "shards", 4_096];
/** Limit for the entries that are read, over all sets. */
const entriesMax = 5_000;

/** Any application can write to these lists, so entries of another form are skipped. */
const entrySchema = z.object({
  count: z.int().min(1).max(countMax),
  shards: z.string().regex(/^[\d,-]*$/),
  retrying: z.int().min(0).default(0),
  trouble: z.string().max(1_000).optional(),
});

interface Host extends ShardHostAnswer {
  readonly count: number;
  readonly numbers: ReadonlySet<number>;
}

/** Asks the hosts of all shards, for all pages of one endpoint. */
export class ShardSurvey {
  readonly #subject: Subject;
  readonly #rounds = new PollCache<ShardsAnswer>(({ sets }) => sets.flatMap(({ hosts }) => hosts).length);

  constructor(subject: Subject) {
    this.#subject = subject;
  }

  /** The latest state, a few seconds old at most, as `observer` sees it. */
  read(observer: PeerPages): Promise<ShardsAnswer> {
    return this.#rounds.read(() => this.#ask(observer));
  }

  async #ask({ who, maps }: PeerPages): Promise<ShardsAnswer> {
    const read = () => maps.presences(listPrefix, entryKey, entriesMax);
    const silent = new Set(read().flatMap(({ writer, isDead }) => (isDead ? [] : writer.id)));
    const asking = [...silent].map(async (id) => {
      const report = await this.#subject.askReport!(id as PeerId, { lastMs: 0, viewSum: "" }, who);
      if (report !== undefined) silent.delete(id);
    });
    await Promise.race([Promise.all(asking), pause(roundMaxMs, undefined, { ref: false })]);
    // Shards may have moved during the wait for a silent host.
    return { at: now(), observer: who, sets: shardSetsOf(read(), silent) };
  }
}

/** Groups the hosts' entries by set. `silent` has the ids of the hosts that have not answered. */
export function shardSetsOf(entries: readonly Presence[], silent: ReadonlySet<string | null>): ShardSetAnswer[] {
  const byName = Map.groupBy(entries, ({ map }) => map.slice(listPrefix.length));
  const sets = [...byName].flatMap(([name, own]) => {
    const hosts = own.flatMap((entry) => hostOf(entry, silent) ?? []);
    return hosts.length === 0 ? [] : setOf(name, hosts);
  });
  return sets.sort((a, b) => (a.name < b.name ? -1 : 1));
}

function setOf(name: string, all: readonly Host[]): ShardSetAnswer {
  const living = all.filter(({ state }) => state !== "dead");
  // A host with another count has no shards.
  const { count } = living.find(({ listed }) => listed > 0) ?? living[0] ?? all[0]!;
  const taken = new Set(living.flatMap(({ numbers }) => [...numbers]));
  const isMissed = ({ numbers }: Host) => numbers.values().some((shard) => shard < count && !taken.has(shard));
  const hosts = all.filter((host) => host.state !== "dead" || isMissed(host));
  const running = hosts.reduce((sum, host) => sum + host.running, 0);
  return { name, count, running, hosts: hosts.map(({ count: _count, numbers: _numbers, ...host }) => host) };
}

function hostOf({ text, writer: peer, isDead }: Presence, silent: ReadonlySet<string | null>): Host | undefined {
  const entry = parsed(text);
  if (entry === undefined) return undefined;
  const { count, shards, retrying, trouble = null } = entry;
  const numbers = new Set<number>();
  let next = 0;
  // The ranges ascend. Skipping those that don't bounds the work for a forged entry.
  for (const [, first, last = first] of shards.matchAll(/(\d+)(?:-(\d+))?/g))
    for (next = Math.max(next, Number(first)); next <= Number(last) && next < count; next++) numbers.add(next);
  const state = isDead ? "dead" : silent.has(peer.id) ? "silent" : "answering";
  const running = state === "answering" ? Math.max(0, numbers.size - retrying) : 0;
  return { peer, state, shards, listed: numbers.size, running, trouble, count, numbers };
}

function parsed(text: string | null): z.infer<typeof entrySchema> | undefined {
  try {
    return entrySchema.parse(JSON.parse(text ?? ""));
  } catch {
    return undefined;
  }
}
