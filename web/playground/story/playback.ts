/** The state of a recorded network at any moment. All times are virtual milliseconds since the start of the run. */
import type { TraceLine } from "../../../src/sim/trace/trace-lines.ts";
import { Chronicle } from "../chronicle.ts";
import { flightFields, percentOf, type Status, statuses } from "../frames.ts";
import type { NetworkRecording } from "../recording.ts";

/** A copy of a message, sent from one peer to another. */
export interface Copy {
  readonly from: number;
  readonly to: number;
  readonly sentAt: number;
  readonly arrivesAt: number;
  readonly isWasted: boolean;
}

/** How a message spread, by the numbers of peers. */
export interface Spread {
  readonly by: number;
  readonly publishedAt: number;
  /** When each peer first had it. */
  readonly hadAt: ReadonlyMap<number, number>;
  /** The peer that each peer first got it from. */
  readonly tellers: ReadonlyMap<number, number>;
}

/** A peer's opinion of another one that it has suspected. */
interface Verdict {
  readonly at: number;
  readonly is: "doubted" | "cleared" | "dead";
}

/** Plays a recording. {@link to} chooses the moment; all other members describe that moment. */
export class Playback {
  readonly messages: readonly Spread[];
  readonly copies: readonly Copy[];
  readonly verdictsAt: readonly number[];
  readonly #recording: NetworkRecording;
  readonly #fromMs: number;
  #chronicle = new Chronicle();
  /** For each peer that was ever suspected, the verdict of each other one. */
  #verdicts = new Map<number, Map<number, Verdict>>();
  #next = 0;
  #at = 0;

  /** @param fromMs - when the step begins. The reader has seen no earlier news, so it does not count as coverage */
  constructor(recording: NetworkRecording, fromMs: number) {
    this.#recording = recording;
    this.#fromMs = fromMs;
    [this.messages, this.copies] = messagesOf(recording);
    this.verdictsAt = recording.lines.flatMap(({ at, event }) => (isVerdict(event) ? [at] : []));
  }

  get at(): number {
    return this.#at;
  }

  /** Goes to a moment. Going back replays the recording from the start. */
  to(at: number): void {
    if (at < this.#at) {
      this.#chronicle = new Chronicle();
      this.#verdicts = new Map();
      this.#next = 0;
    }
    this.#at = at;
    const { lines } = this.#recording;
    for (let line = lines[this.#next]; line !== undefined && line.at <= at; line = lines[++this.#next]) {
      if (line.event !== "published" || line.at >= this.#fromMs) this.#chronicle.line(line);
      const subject = isVerdict(line.event) ? this.#chronicle.numberOf(String(line.subject)) : undefined;
      if (subject !== undefined) this.#recordVerdict(line, subject);
    }
    this.#chronicle.advance(at);
  }

  /** The state of each peer, and its side of a partition. */
  peers(): { readonly number: number; readonly status: Status; readonly side: number }[] {
    const { size } = this.#chronicle;
    const [states, sides] = [new Uint8Array(size), new Uint8Array(size)];
    this.#chronicle.statusesInto(states, new Float32Array(size), sides);
    return [...states].map((state, index) => ({ number: index + 1, status: statuses[state]!, side: sides[index]! }));
  }

  /** All links, by the numbers of the two peers. */
  links(): (readonly [a: number, b: number])[] {
    const numbers = this.#chronicle.links();
    return Array.from({ length: numbers.length / 3 }, (_, index) => [numbers[3 * index]!, numbers[3 * index + 1]!]);
  }

  /** The links that carry messages in one direction only. */
  oneWayLinks(): (readonly [from: number, to: number])[] {
    return this.#chronicle.oneWayLinks();
  }

  /** The running peers to which no chain of links leads from most others, so that they miss most messages. */
  unreachable(): number[] {
    const running = this.peers().flatMap(({ number, status }) => (isDead(status) ? [] : [number]));
    const oneWay = this.oneWayLinks();
    const ways = this.links()
      .flatMap(([a, b]) => [[a, b] as const, [b, a] as const])
      .filter(([from, to]) => !oneWay.some(([one, other]) => one === to && other === from));
    return running.filter((peer) => {
      const sources = new Set([peer]);
      for (const source of sources) for (const [from, to] of ways) if (to === source) sources.add(from);
      return 2 * sources.size <= running.length;
    });
  }

  /** Number of peers that have reached this verdict on a peer since a moment. */
  countVerdicts(on: number, is: Verdict["is"], sinceMs: number): number {
    const verdicts = [...(this.#verdicts.get(on)?.values() ?? [])];
    return verdicts.filter((one) => one.is === is && one.at >= sinceMs).length;
  }

  /** Share of the expected deliveries that have happened, in percent. Undefined until the step has had news. */
  get coveragePercent(): number | undefined {
    const { arrived, expected } = this.#chronicle;
    return expected === 0 ? undefined : percentOf(arrived, expected);
  }

  #recordVerdict({ at, peer, event }: TraceLine, subject: number): void {
    const verdicts = this.#verdicts.get(subject) ?? new Map<number, Verdict>();
    if (event === "alive" && !verdicts.has(peer)) return;
    const is = event === "suspect" ? "doubted" : event === "dead" ? "dead" : "cleared";
    this.#verdicts.set(subject, verdicts.set(peer, { at, is }));
  }
}

/** Whether a peer was killed, whether or not the others know it. */
export function isDead(status: Status): boolean {
  return status === "killed" || status === "dead";
}

function isVerdict(event: string): boolean {
  return event === "suspect" || event === "dead" || event === "alive";
}

function messagesOf({ lines, flights }: NetworkRecording): [Spread[], Copy[]] {
  const raw: Copy[] = [];
  const arrivals = new Map<string, number>();
  for (let i = 0; i < flights.length; i += flightFields) {
    const [from, to, sentAt, arrivesAt] = flights.slice(i, i + 4) as [number, number, number, number];
    const key = `${to} ${arrivesAt}`;
    if (!arrivals.has(key)) arrivals.set(key, raw.length);
    raw.push({ from, to, sentAt, arrivesAt, isWasted: true });
  }
  const spreads = new Map<
    string,
    { by: number; publishedAt: number; hadAt: Map<number, number>; tellers: Map<number, number> }
  >();
  const useful = new Set<number>();
  for (const { at, peer, event, id, origin, epoch, seq } of lines) {
    if (event === "published") {
      spreads.set(`${id} ${epoch} ${seq}`, {
        by: peer,
        publishedAt: at,
        hadAt: new Map([[peer, at]]),
        tellers: new Map(),
      });
    }
    if (event !== "arrived") continue;
    const spread = spreads.get(`${origin} ${epoch} ${seq}`);
    if (spread === undefined || spread.hadAt.has(peer)) continue;
    spread.hadAt.set(peer, at);
    const copy = arrivals.get(`${peer} ${at}`);
    if (copy === undefined) continue;
    useful.add(copy);
    spread.tellers.set(peer, raw[copy]!.from);
  }
  const all = [...spreads.values()];
  const copies = raw.map((copy, index) => {
    const { publishedAt, hadAt } = all.findLast(({ publishedAt }) => publishedAt <= copy.sentAt) ?? {};
    const had = hadAt?.get(copy.to) ?? Number.POSITIVE_INFINITY;
    return { ...copy, isWasted: publishedAt !== undefined && !useful.has(index) && had <= copy.arrivesAt };
  });
  return [all, copies];
}
