/**
 * Collects the classic texts of a run for the live view.
 *
 * Five peers exchange some fifty texts a second, which nobody can read. So the copies of each gossip message are kept
 * together, and every other text gets a level that says when it is worth a line.
 */

import { lruSet } from "../../../../protocol/core/collections/lru.ts";
import { eventLine, type NetworkEvent, type TextEvent } from "../../../local-network/events.ts";
import { toneOf, type ViewEvent } from "./view.ts";

/** One gossip message, and its copies in order of arrival. */
export interface Flood {
  /** Milliseconds since the start. */
  readonly atMs: number;
  readonly text: string;
  readonly copies: readonly TextEvent[];
}

/** A text other than gossip, or an event of the network. */
export interface FeedLine extends ViewEvent {
  /** Sender and receivers of a text. */
  readonly route?: { readonly from: string; readonly to: readonly string[] };
  /** What the text is, or what became of it, if it does not say so itself. */
  readonly note?: string;
}

/** Which lines to show. */
export interface FeedFilter {
  /** Only the lines about this peer, but also its details. */
  readonly following: string | undefined;
  /** Also the details, the liveness tests and the renewals. */
  readonly showsRoutine: boolean;
}

/** `detail`: links, and what a further seed or neighbor repeats. `routine`: liveness tests and renewals. */
type Level = "main" | "detail" | "routine";

/**
 * A peer that has stopped answering. All its neighbors notice, but only the misses and the report of the `witness` are
 * main lines. That is the first neighbor with the most misses, because its report will remove the peer.
 */
interface Silence {
  witness: string;
  misses: number;
}

interface Entry extends FeedLine {
  /** For a miss or a report. */
  readonly silence?: Silence | undefined;
  /** The neighbor that has missed a reply, or has reported a death. */
  readonly observer?: string | undefined;
  readonly order: number;
  readonly level: Level;
  /** The peers and seeds that the line is about. Empty if it concerns all. */
  readonly about: readonly string[];
  readonly route?: { readonly from: string; readonly to: string[] };
}

/** What has been collected up to one moment. */
export interface FeedSnapshot {
  /** Oldest first. */
  readonly floods: readonly Flood[];
  /** The lines that pass a filter, oldest first. */
  lines(filter: FeedFilter): FeedLine[];
}

const floodsMax = 100;
/** Each level has a limit of its own, so that routine texts don't displace the others. */
const entriesMax = 1_000;
/** The reports of one peer to all seeds are at most this many lines apart. */
const reportsApartMax = 20;

/** The recent texts and events of one run. */
export class ProtocolFeed {
  readonly #floods = new Map<string, Flood & { readonly copies: TextEvent[] }>();
  readonly #entries: Record<Level, Entry[]> = { main: [], detail: [], routine: [] };
  /** For each peer, the seed that its first registration has reached. */
  readonly #firstSeeds = new Map<string, string>();
  readonly #silences = new Map<string, Silence>();
  #order = 0;

  /** Adds a line of the view itself, which every filter passes. */
  add(line: ViewEvent): void {
    this.#add(line, "main", []);
  }

  event(atMs: number, event: NetworkEvent): void {
    if (event.type === "text") {
      this.#text(atMs, event);
      return;
    }
    // The table or a text already shows these.
    if (event.type === "silent" || event.type === "seed-started" || event.type === "peer-started") return;
    const text = eventLine(event);
    if (text === undefined) return;
    const isDetail = event.type === "joined" || event.type === "reported" || event.type === "unlinked";
    const about = isDetail ? [event.peer, ...("observer" in event ? [event.observer] : [])] : [];
    const observer = event.type === "reported" ? event.observer : undefined;
    this.#add({ atMs, text, tone: toneOf(event), observer }, isDetail ? "detail" : "main", about);
  }

  snapshot(): FeedSnapshot {
    const entries = Object.values(this.#entries)
      .flat()
      .map((entry) => (isRepetition(entry) ? { ...entry, level: "detail" as const } : entry));
    return {
      floods: [...this.#floods.values()],
      lines: (filter) => entries.filter((entry) => isShown(entry, filter)).sort((a, b) => a.order - b.order),
    };
  }

  #text(atMs: number, event: TextEvent): void {
    const { from, to, kind, text } = event;
    if (kind === "gossip") {
      if (!this.#floods.has(text)) lruSet(this.#floods, text, { atMs, text, copies: [] }, floodsMax);
      this.#floods.get(text)!.copies.push(event);
      return;
    }
    const level = this.#levelOf(event);
    if (kind === "death-report") {
      const recent = this.#entries[level].slice(-reportsApartMax);
      const sameReport = recent.find((entry) => entry.text === text && entry.route?.from === from);
      sameReport?.route?.to.push(to);
      if (sameReport !== undefined) return;
    }
    const tone = kind === "death-report" || event.outcome === "missed" ? "bad" : "plain";
    const note = noteOf(event);
    const about = [from, to, ...(event.dead === undefined ? [] : [event.dead])];
    const silence = this.#silenceOf(event);
    const observer = silence && from;
    this.#add(
      { atMs, text, tone, silence, observer, route: { from, to: [to] }, ...(note !== undefined && { note }) },
      level,
      about,
    );
  }

  /** Records a reply or a miss. Returns the silence that a miss or a report belongs to. */
  #silenceOf({ from, to, kind, dead, misses }: TextEvent): Silence | undefined {
    if (kind === "liveness-reply") this.#silences.delete(from);
    if (misses === undefined) return dead === undefined ? undefined : this.#silences.get(dead);
    const silence = this.#silences.get(to) ?? { witness: from, misses };
    if (misses > silence.misses) Object.assign(silence, { witness: from, misses });
    this.#silences.set(to, silence);
    return silence;
  }

  #levelOf({ from, to, kind, outcome }: TextEvent): Level {
    if (outcome === "routine") return "routine";
    if (outcome === "missed" || kind === "death-report") return "main";
    if (kind === "registration") return firstOf(this.#firstSeeds, from, to) === to ? "main" : "detail";
    return kind === "peer-list" && this.#firstSeeds.get(to) === from ? "main" : "detail";
  }

  #add(line: Omit<Entry, "order" | "level" | "about">, level: Level, about: readonly string[]): void {
    const entries = this.#entries[level];
    entries.push({ ...line, order: this.#order++, level, about });
    if (entries.length > entriesMax) entries.shift();
  }
}

/** The first value that was offered for a key. */
function firstOf(values: Map<string, string>, key: string, offered: string): string {
  if (!values.has(key)) values.set(key, offered);
  return values.get(key)!;
}

function isRepetition({ silence, observer }: Entry): boolean {
  return silence !== undefined && silence.witness !== observer;
}

function isShown({ level, about, observer }: Entry, { following, showsRoutine }: FeedFilter): boolean {
  if (following !== undefined && about.length > 0 && !about.includes(following)) return false;
  if (level === "main" || showsRoutine) return true;
  // All neighbors report a death within one frame, and their lines would push the seeds' answers off the screen. So a
  // repetition is shown only with the neighbor that it comes from.
  return level === "detail" && following !== undefined && (observer ?? following) === following;
}

function noteOf({ kind, text, outcome, misses }: TextEvent): string | undefined {
  if (outcome === "missed") return `miss ${misses} of 3`;
  if (kind === "registration") return outcome === "routine" ? "renewal" : "registration";
  return kind === "peer-list" ? `list of ${text.split(",").length}` : undefined;
}
