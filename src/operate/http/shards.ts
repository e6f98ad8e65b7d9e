/**
 * The shards of the whole network, from the presence entries in which their hosts list them.
 *
 * A frozen host can't change its entry, and a dead host's entry is no longer valid. The entries alone would therefore
 * show a frozen host's shards as running, and hide a set that has lost all its hosts. So each host is asked whether it
 * still answers, and dead hosts are listed for as long as their shards are missing.
 */
import { setTimeout as pause } from "node:timers/promises";
import * as z from "zod";
import { shardOfKey } from "../../durable/shards/assignment.ts";
import { placementKey, rangesOf } from "../../durable/shards/placement.ts";
import { checkKey, countMax, publicName } from "../../durable/shards/protocol.ts";
import { now } from "../../peer/net/platform/clock.ts";
import type { PeerId } from "../../protocol/core/model/identity.ts";
import type { Presence } from "./map-pages.ts";
import { PollCache, roundMaxMs } from "./poll-cache.ts";
import { RequestFailure } from "./request-failure.ts";
import type { ShardHostAnswer, ShardKeyAnswer, ShardKeyQuery, ShardSetAnswer, ShardsAnswer } from "./schemas.ts";
import type { PeerPages, Subject } from "./subject.ts";

const listPrefix = publicName("");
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

  /** Like {@link read}, for one key. @throws RequestFailure for a key that no call could have, or an unknown name */
  async locate(observer: PeerPages, { name, key }: ShardKeyQuery): Promise<ShardKeyAnswer> {
    try {
      checkKey(key);
    } catch (error) {
      throw new RequestFailure(400, "bad-request", (error as Error).message);
    }
    const survey = await this.read(observer);
    const sets = survey.sets.filter((set) => name === undefined || set.name === name);
    if (name !== undefined && sets.length === 0)
      throw new RequestFailure(404, "no-shards", `no process hosts the shards ${JSON.stringify(name)}`);
    return { ...survey, key, sets: sets.map((set) => locateKey(set, key)) };
  }

  async #ask({ who, maps }: PeerPages): Promise<ShardsAnswer> {
    const read = () => maps.presences(listPrefix, placementKey, entriesMax);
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

/** The shard of a key, and the hosts that list it. A host that does not answer counts only if no other host has the shard. */
export function locateKey({ name, count, hosts }: ShardSetAnswer, key: string): ShardKeyAnswer["sets"][number] {
  const shard = shardOfKey(key, count);
  const listing = hosts.filter(({ shards }) => shardsIn(shards, count).has(shard));
  const answering = listing.filter(({ state }) => state === "answering");
  return { name, count, shard, hosts: answering.length > 0 ? answering : listing };
}

function setOf(name: string, all: readonly Host[]): ShardSetAnswer {
  const living = all.filter(({ state }) => state !== "dead");
  // A host with another count has no shards.
  const { count } = living.find(({ listed }) => listed > 0) ?? living[0] ?? all[0]!;
  const taken = new Set(living.flatMap(({ numbers }) => [...numbers]));
  const isMissed = ({ numbers }: Host) => numbers.values().some((shard) => shard < count && !taken.has(shard));
  const answered = new Set(all.flatMap(({ state, numbers }) => (state === "answering" ? [...numbers] : [])));
  // A stalled host of `serve` can't withdraw the shards that have moved away from it.
  const withoutMoved = (host: Host): Host => {
    const numbers = host.numbers.difference(answered);
    return { ...host, shards: rangesOf(numbers), listed: numbers.size };
  };
  const hosts = all
    .filter((host) => host.state !== "dead" || isMissed(host))
    .map((host) => (host.state === "silent" ? withoutMoved(host) : host));
  const running = hosts.reduce((sum, host) => sum + host.running, 0);
  return { name, count, running, hosts: hosts.map(({ count: _count, numbers: _numbers, ...host }) => host) };
}

function hostOf({ text, writer: peer, isDead }: Presence, silent: ReadonlySet<string | null>): Host | undefined {
  const entry = parsed(text);
  if (entry === undefined) return undefined;
  const { count, shards, retrying, trouble = null } = entry;
  const numbers = shardsIn(shards, count);
  const state = isDead ? "dead" : silent.has(peer.id) ? "silent" : "answering";
  const running = state === "answering" ? Math.max(0, numbers.size - retrying) : 0;
  return { peer, state, shards, listed: numbers.size, running, trouble, count, numbers };
}

/** The numbers in a list such as `0-3,7`. The ranges ascend, and skipping those that don't bounds the work for a forged list. */
function shardsIn(ranges: string, count: number): Set<number> {
  const numbers = new Set<number>();
  let next = 0;
  for (const [, first, last = first] of ranges.matchAll(/(\d+)(?:-(\d+))?/g))
    for (next = Math.max(next, Number(first)); next <= Number(last) && next < count; next++) numbers.add(next);
  return numbers;
}

function parsed(text: string | null): z.infer<typeof entrySchema> | undefined {
  try {
    return entrySchema.parse(JSON.parse(text ?? ""));
  } catch {
    return undefined;
  }
}
