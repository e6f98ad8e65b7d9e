/**
 * The whole network, as one peer sees it: it asks all others over the links of the network, and merges their answers.
 *
 * It asks only while a page needs this. All pages share one round of requests, and rounds are some seconds apart. A
 * peer that has answered before sends only newer changes.
 */

import { Socket } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import * as z from "zod";
import { sharedLookup } from "../../peer/net/addresses/shared-lookup.ts";
import { now } from "../../peer/net/platform/clock.ts";
import { inNextTurn } from "../../peer/net/platform/next-turn.ts";
import { type ReportRequest, shortId } from "../../peer/observe/peer-report.ts";
import { splitAddress } from "../../protocol/core/model/address.ts";
import type { PeerId } from "../../protocol/core/model/identity.ts";
import { withZoneTag } from "../../protocol/core/model/reserved-tags.ts";
import { mergeChanges, type SeenChange } from "./changes.ts";
import { freshMs, PollCache, roundMaxMs } from "./poll-cache.ts";
import type {
  DirectoryEntryAnswer,
  Disagreement,
  OverviewAnswer,
  OverviewPeer,
  OverviewReport,
  PeerRef,
} from "./schemas.ts";
import type { PeerPages, Subject } from "./subject.ts";

/** Each request overlaps the previous answer by this much, so that no change is missed in between. */
const overlapMs = 2_000;
/** Limit of remembered changes of one peer. */
const changesMax = 400;
/** These changes are forgotten first. */
const minorChanges: ReadonlySet<SeenChange["type"]> = new Set(["unlink", "suspect", "alive"]);
const answerMaxCharacters = 65_536;
const linksMax = 32;
const namedMax = 8;
/** Maximum number of lost peers whose ports are probed at a time, and the timeout for each. */
const triedMax = 32;
const tryMs = 1_000;

const short = z.string().regex(/^[0-9a-f]{12}$/);
const size = z.number().min(0).max(Number.MAX_SAFE_INTEGER).transform(Math.round);

/** Answers are validated, because other peers may run another version or be malicious. */
const reportSchema = z.object({
  at: size,
  version: z.string().regex(/^[\w.+-]{1,40}$/),
  counters: z.object({ delivered: size, published: size, duplicates: size, gaps: size }),
  alive: size,
  viewSum: z.string().max(32),
  notAlive: z.array(z.tuple([short, z.enum(["alive", "suspect", "dead", "left"])])).optional(),
  links: z
    .array(z.tuple([short, z.enum(["secret", "certificate", "plain"]), z.boolean(), size]))
    .transform((links) => links.slice(0, linksMax)),
  loopDelayMs: size,
  processorWaitMs: size.nullable(),
  changes: z
    .array(
      z.tuple([
        size,
        z.enum(["join", "suspect", "alive", "dead", "leave", "unlink", "late"]),
        short,
        z.union([z.enum(["gone", "silent"]), size]).optional(),
      ]),
    )
    .transform((changes) => changes.slice(-changesMax)),
});

type Report = z.infer<typeof reportSchema>;

/** The latest answer of one peer. */
interface PeerReportState {
  readonly report: OverviewReport;
  readonly processorWaitMs: number | null;
  /** The peers that the reporting peer does not consider alive. */
  readonly notAlive: ReadonlyMap<string, Disagreement["views"][number]["status"]>;
  /** The changes that the peer has reported, with times by its own clock. */
  readonly changes: ReadonlyMap<string, SeenChange>;
  readonly answeredAt: number;
}

/** Asks all peers, for all pages of one endpoint. */
export class Overview {
  readonly #subject: Subject;
  readonly #reporters = new Map<string, PeerReportState>();
  /** Peers with a request in flight. */
  readonly #asked = new Set<string>();
  readonly #rounds = new PollCache<OverviewAnswer>(({ peers }) => peers.length);

  constructor(subject: Subject) {
    this.#subject = subject;
  }

  /** The latest answers, a few seconds old at most. The peers in the member list of `observer` are asked. */
  read(observer: PeerPages): Promise<OverviewAnswer> {
    return this.#rounds.read(() => this.#ask(observer));
  }

  async #ask({ who, directory }: PeerPages): Promise<OverviewAnswer> {
    const all = directory().filter(({ id }) => id !== null);
    const entries = all.filter(({ isObserver, isSelf }) => isSelf || !isObserver);
    // Observers come and go all the time, so what peers think of them is not shown.
    const observerIds = new Set(all.filter(({ isObserver }) => isObserver).map(({ id }) => shortId(id as PeerId)));
    const isOfMember = ({ peer }: { readonly peer: string }) => !observerIds.has(peer);
    const view = await this.#answerOf(who.id as PeerId, { lastMs: 0, viewSum: "" }, who);
    const notAlive = new Map(view?.notAlive);
    const there = entries.filter(({ status }) => status === "alive" || status === "suspect");
    const questions = there.map(({ id }) => this.#requestReport(id as PeerId, notAlive, view?.viewSum ?? "", who));
    const probing = portsOf(entries, (address) => this.#subject.portOf?.(address, who));
    const [ports] = await Promise.all([probing, Promise.race([Promise.all(questions), pause(roundMaxMs)])]);
    const known = new Set(entries.map(({ id }) => shortId(id as PeerId)));
    for (const id of this.#reporters.keys()) if (!known.has(id)) this.#reporters.delete(id);
    const answering = new Map(
      there.flatMap(({ id }) => {
        const reporter = this.#reporters.get(shortId(id as PeerId));
        const isFresh = reporter !== undefined && now() - reporter.answeredAt < freshMs;
        return isFresh ? [[shortId(id as PeerId), reporter] as const] : [];
      }),
    );
    return {
      at: now(),
      observer: who,
      peers: entries.map((entry): OverviewPeer => {
        const { id, name, address, status, since } = entry;
        const tags = withZoneTag(entry.tags, entry.zone);
        const report = answering.get(shortId(id as PeerId))?.report ?? null;
        return { id: id!, name, address, status, since, tags, port: ports.get(id!) ?? null, report };
      }),
      disagreements: disagreementsOf(answering).filter(isOfMember),
      changes: mergeChanges([...this.#reporters.values()].flatMap(changesOf).filter(isOfMember)),
    };
  }

  /** Requests a report from one peer, unless a request is already in flight. */
  async #requestReport(
    whole: PeerId,
    notAlive: PeerReportState["notAlive"],
    viewSum: string,
    observer: PeerRef,
  ): Promise<void> {
    const id = shortId(whole);
    if (this.#asked.has(id)) return;
    this.#asked.add(id);
    const askedAt = now();
    const before = this.#reporters.get(id);
    const lastMs = before === undefined ? Number.MAX_SAFE_INTEGER : askedAt - before.answeredAt + overlapMs;
    const answer = await this.#answerOf(whole, { lastMs, viewSum }, observer);
    this.#asked.delete(id);
    if (answer !== undefined) this.#reporters.set(id, reportStateOf(id, answer, before, { askedAt, notAlive }));
  }

  /** Requests and validates one peer's report. Undefined if there is no valid answer. */
  async #answerOf(id: PeerId, request: ReportRequest, observer: PeerRef): Promise<Report | undefined> {
    const text = await this.#subject.askReport!(id, request, observer);
    if (text === undefined || text.length > answerMaxCharacters) return undefined;
    try {
      return reportSchema.parse(JSON.parse(text));
    } catch {
      return undefined;
    }
  }
}

function reportStateOf(
  by: string,
  answer: Report,
  before: PeerReportState | undefined,
  asker: { readonly askedAt: number; readonly notAlive: PeerReportState["notAlive"] },
): PeerReportState {
  const { at, version, counters, alive, loopDelayMs, processorWaitMs } = answer;
  const answeredAt = now();
  // If the clocks differ by less than the round trip, they count as equal.
  const clockAheadMs = at < asker.askedAt ? at - asker.askedAt : Math.max(0, at - answeredAt);
  const changes = new Map(before?.changes);
  for (const [agoMs, type, peer, more] of answer.changes) {
    const change = { type, peer, by, at: at - agoMs, isGone: more === "gone" };
    changes.set(`${change.at} ${type} ${peer}`, { ...change, forMs: typeof more === "number" ? more : null });
  }
  for (const [key, { type }] of changes) if (changes.size > changesMax && minorChanges.has(type)) changes.delete(key);
  for (const key of changes.keys()) if (changes.size > changesMax) changes.delete(key);
  const waitedMs = (processorWaitMs ?? 0) - (before?.processorWaitMs ?? 0);
  const isKnown = processorWaitMs !== null && before !== undefined && at > before.report.at;
  const processorWaitShare = isKnown ? Math.min(1, Math.max(0, waitedMs / (at - before.report.at))) : null;
  const links = answer.links.map(([to, security, isEager]) => ({ to, security, isEager }));
  const queuedBytes = answer.links.reduce((sum, [, , , waiting]) => sum + waiting, 0);
  return {
    report: { at, clockAheadMs, version, ...counters, alive, loopDelayMs, processorWaitShare, queuedBytes, links },
    processorWaitMs,
    notAlive: answer.notAlive === undefined ? asker.notAlive : new Map(answer.notAlive),
    changes,
    answeredAt,
  };
}

function changesOf({ changes, report: { clockAheadMs } }: PeerReportState): SeenChange[] {
  return [...changes.values()].map((change) => ({ ...change, at: change.at - clockAheadMs }));
}

/** The peers whose status the reporters disagree about. A reporter considers every peer alive that it does not list. */
function disagreementsOf(reporters: ReadonlyMap<string, PeerReportState>): Disagreement[] {
  const named = new Set([...reporters.values()].flatMap(({ notAlive }) => [...notAlive.keys()]));
  return [...named].flatMap((peer) => {
    const views = new Map<string, Disagreement["views"][number]>();
    for (const [by, { notAlive }] of reporters) {
      const status = notAlive.get(peer) ?? "alive";
      const view = views.get(status) ?? { status, count: 0, by: [] };
      view.count++;
      if (view.by.length < namedMax) view.by.push(by);
      views.set(status, view);
    }
    return views.size < 2 ? [] : [{ peer, views: [...views.values()].sort((a, b) => b.count - a.count) }];
  });
}

/**
 * Probes the ports of suspect and dead peers. A stopped process still has an open port, because the kernel accepts
 * connections for it. This contacts no new hosts, since failure detection has already dialed the same addresses.
 */
async function portsOf(
  entries: readonly DirectoryEntryAnswer[],
  knownAt: (address: string) => OverviewPeer["port"] | undefined,
): Promise<ReadonlyMap<string, OverviewPeer["port"]>> {
  const lost = entries.filter(({ status }) => status === "suspect" || status === "dead");
  const latest = lost.sort((a, b) => b.since - a.since).slice(0, triedMax);
  const ports = latest.map(async ({ id, address }) => {
    const known = knownAt(address);
    return [id!, known === undefined ? await portAt(address) : known] as const;
  });
  return new Map(await Promise.all(ports));
}

function portAt(address: string): Promise<OverviewPeer["port"]> {
  const { ip, port } = splitAddress(address as Parameters<typeof splitAddress>[0]);
  return new Promise((resolve) => {
    const socket = new Socket();
    const end = (what: OverviewPeer["port"]) => {
      socket.destroy();
      resolve(what);
    };
    // After a stall, timers run before pending socket events. Wait a turn, so that a completed connect beats the
    // timeout.
    socket.setTimeout(tryMs, () => inNextTurn(() => end("silent")));
    socket.once("connect", () => end("open"));
    socket.once("error", ({ code }: NodeJS.ErrnoException) => end(code === "ECONNREFUSED" ? "refused" : "silent"));
    socket.connect({ host: ip, port, lookup: sharedLookup(port) });
  });
}
