import type { DirectoryEntryAnswer, PeerRef, StreamEvent } from "../../src/operate/http/schemas.ts";
import { keyOf, missesMax, titleOf } from "../graph/picture.ts";

/** The kinds of lines in the timeline. */
export type TimelineKind = "join" | "suspicion" | "death" | "leave" | "link" | "action" | "notice";

/** A line of the timeline. */
export interface TimelineLine {
  readonly number: number;
  readonly at: number;
  readonly kind: TimelineKind;
  /** Key of the peer or seed that the line is about. Null if there is none. */
  readonly subject: string | null;
  readonly text: string;
  /** Peers that reported it. Empty for actions. */
  readonly observers: readonly string[];
}

interface Description {
  readonly kind: TimelineKind;
  readonly subject: string | null;
  readonly render: LineText;
  readonly observer: string | null;
  /** For a death: the peer that was declared dead, which may turn out to be alive. */
  readonly accused?: PeerRef & { readonly epoch?: number };
}

/** The text of a line. It is made when the line is shown, because the name of a peer may come after its events. */
type LineText = (nameOf: (one: PeerRef) => string) => string;

type Line = Omit<TimelineLine, "text"> & Pick<Description, "render" | "accused">;

/** How many lines are kept. */
export const linesMax = 1_000;
/** Equal reports of several peers within this time become one line. */
const sameMs = 5_000;
/** Longest time until others know of a new process. On a busy machine it takes seconds. */
const joiningMaxMs = 15_000;

/** Why a seed has removed a peer. Only a refusal shows a death: a silent peer may just be cut off from that seed. */
const removalReasons: Readonly<Record<string, readonly [kind: TimelineKind, text: string]>> = {
  refused: ["death", "it refuses connections"],
  silent: ["suspicion", "it does not answer"],
  expired: ["notice", "its lease has ended"],
};

/** Turns events into lines. Reports of several peers about the same thing become one line. */
export class Timeline {
  readonly #nameOf: (one: PeerRef) => string;
  readonly #wasRunning: (one: PeerRef, at: number) => boolean;
  readonly #lines: Line[] = [];
  /** The number of the latest line with the same text. An index would change when old lines are dropped. */
  readonly #open = new Map<string, number>();
  #number = 0;
  #recalled: readonly Line[] = [];

  /** @param wasRunning - whether the process of a peer is known to have run at some time, as in a local network */
  constructor(nameOf = titleOf, wasRunning = (_one: PeerRef, _at: number) => false) {
    this.#nameOf = nameOf;
    this.#wasRunning = wasRunning;
  }

  /** All lines, newest first. */
  get latest(): TimelineLine[] {
    const described = new Set(this.#lines.map(({ kind, subject }) => `${kind} ${subject}`));
    const recalled = this.#recalled.filter(({ kind, subject }) => !described.has(`${kind} ${subject}`));
    const lines = [...[...this.#lines].reverse(), ...recalled].sort((a, b) => b.at - a.at);
    return lines.map((line) => {
      const isWrong = line.accused !== undefined && this.#wasRunning(line.accused, line.at);
      const { render, accused: _accused, ...shown } = isWrong ? refuted(line) : line;
      return { ...shown, text: render(this.#nameOf) };
    });
  }

  /** Sets the lines for the time before the first event, for example from the member list. Replaces earlier ones. */
  recall(events: readonly StreamEvent[]): void {
    const latest = [...events].sort((a, b) => b.at - a.at).slice(0, linesMax);
    this.#recalled = latest.flatMap((event, at) => {
      const described = describeEvent(event);
      if (described === undefined) return [];
      const { observer, ...line } = described;
      return [{ ...line, number: -1 - at, at: event.at, observers: observer === null ? [] : [observer] }];
    });
  }

  /** Takes an event. Returns whether the lines have changed. */
  onEvent(event: StreamEvent): boolean {
    const described = describeEvent(event);
    if (described === undefined) return false;
    if (event.type === "alive") this.#refuteDeaths(event.peer);
    const { observer, ...content } = described;
    const { kind, subject, render } = content;
    // The text alone is not enough: two peers may have the same address, one after the other.
    const key = `${kind} ${subject} ${render(titleOf)}`;
    const open = this.#open.get(key);
    const index = open === undefined ? -1 : open - (this.#number - this.#lines.length);
    const line = this.#lines[index];
    if (line !== undefined && (observer !== null || kind === "join") && event.at - line.at < sameMs) {
      if (observer === null || line.observers.includes(observer)) return false;
      this.#lines[index] = { ...line, observers: [...line.observers, observer] };
      return true;
    }
    this.#open.set(key, this.#number);
    const observers = observer === null ? [] : [observer];
    this.#lines.push({ number: this.#number++, at: event.at, ...content, observers });
    if (this.#lines.length > linesMax) this.#lines.shift();
    if (this.#open.size > 4 * linesMax) this.#open.clear();
    return true;
  }

  /** A process that is back has never died. A restarted peer may have the same id, but has another epoch. */
  #refuteDeaths(peer: DirectoryEntryAnswer): void {
    for (const [index, line] of this.#lines.entries()) {
      if (line.accused?.epoch === peer.epoch && line.subject === keyOf(peer)) this.#lines[index] = refuted(line);
    }
  }
}

/** The number of lines of each kind. One death has a line from each that notices it, but counts once. */
export function countsByKind(newestFirst: readonly TimelineLine[]): ReadonlyMap<TimelineKind, number> {
  const counts = new Map<TimelineKind, number>();
  const dead = new Set<string | null>();
  for (const { kind, subject } of newestFirst) {
    if (kind !== "death" || !dead.has(subject)) counts.set(kind, (counts.get(kind) ?? 0) + 1);
    if (kind === "death") dead.add(subject);
    if (kind === "join") dead.delete(subject);
  }
  return counts;
}

/** The line of a death that has not happened. */
function refuted({ accused, ...line }: Line): Line {
  // A classic report has no epoch, and its line says only that it was sent.
  if (accused!.epoch === undefined) return { ...line, kind: "suspicion" };
  return { ...line, kind: "suspicion", render: (nameOf) => `${nameOf(accused!)} was declared dead, but was alive` };
}

function describeEvent(event: StreamEvent): Description | undefined {
  if ("peer" in event && "isObserver" in event.peer && event.peer.isObserver) return undefined;
  switch (event.type) {
    case "join":
      // A new peer also reports all peers that were there before it. Those are not new joins.
      return event.at - event.peer.since > joiningMaxMs
        ? undefined
        : about("join", event.peer, "has joined", event.observer);
    case "joined":
      return about("join", event.observer, event.isAlone ? "has started, alone" : "has joined", null);
    case "suspect":
      return about("suspicion", event.peer, "is suspected", event.observer);
    case "alive":
      return about("suspicion", event.peer, "is alive again", event.observer);
    case "dead":
      return about("death", event.peer, "is dead", event.observer);
    case "leave":
      return about("leave", event.peer, "has left", event.observer);
    case "link":
    case "unlink": {
      const { observer, neighbor } = event;
      const how = event.type === "link" ? "linked" : "no longer linked";
      // On the page of a single peer, the observer is always that peer.
      if (observer.name === null) return about("link", neighbor, `is ${how}`, observer);
      // In a network both ends report a link. With sorted names, both reports become one line.
      const [a, b] = titleOf(observer) < titleOf(neighbor) ? [observer, neighbor] : [neighbor, observer];
      return about("link", a, `and ${titleOf(b)} are ${how}`, observer);
    }
    case "slow":
      return about("notice", event.neighbor, event.isSlow ? "reads too slowly" : "has caught up", event.observer);
    case "gap": {
      const { count, origin, observer } = event;
      const render: LineText = (nameOf) =>
        count === 0
          ? `messages of ${nameOf(origin)} may be lost`
          : `${count} ${count === 1 ? "message" : "messages"} of ${nameOf(origin)} permanently lost`;
      return { kind: "notice", subject: keyOf(observer), render, observer: titleOf(observer) };
    }
    case "notice":
      if (event.about !== undefined) {
        return event.misses === undefined
          ? about("death", event.about, "was reported to the seeds as a Dead Node", event.observer)
          : about("suspicion", event.about, `missed liveness test ${event.misses} of ${missesMax}`, event.observer);
      }
      return {
        kind: "notice",
        subject: keyOf(event.observer),
        render: () => event.text,
        observer: titleOf(event.observer),
      };
    case "registration": {
      const { change, peer, seed, reason } = event;
      if (change === "added") return about("join", peer, "is registered", seed);
      if (change === "kept") return about("suspicion", peer, "was reported dead, and answered", seed);
      const [kind, why] = removalReasons[reason ?? ""] ?? [];
      return kind === undefined
        ? about("leave", peer, "has left", seed)
        : about(kind, peer, `is no longer registered: ${why}`, seed);
    }
    case "started":
      return about("action", event.peer, "was started", null);
    case "killed":
      return about("action", event.peer, "was killed", null);
    case "frozen":
      return about("action", event.peer, "was frozen", null);
    case "thawed":
      return about("action", event.peer, "has resumed", null);
    case "left":
      return about("action", event.peer, "was told to leave", null);
    case "mourned": {
      const after = (event.afterMs / 1_000).toFixed(1);
      return about("death", event.peer, `was declared dead by all peers ${after} s after it was killed`, null);
    }
    case "cut":
      return {
        kind: "action",
        subject: event.a,
        render: () => `the path between ${event.a} and ${event.b} was cut`,
        observer: null,
      };
    case "partitioned": {
      const text = `partitioned into groups of ${event.peerCounts.join(" and ")} peers`;
      return { kind: "action", subject: null, render: () => text, observer: null };
    }
    case "healed":
      return { kind: "action", subject: null, render: () => "all paths were restored", observer: null };
    case "dropped": {
      const text =
        event.count === null
          ? "some messages may have been missed"
          : `${event.count} events were missed: too many at once`;
      return { kind: "notice", subject: null, render: () => text, observer: null };
    }
    default:
      return undefined;
  }
}

function about(kind: TimelineKind, one: PeerRef, says: string, observer: PeerRef | null): Description {
  const by = observer === null ? null : titleOf(observer);
  const render: LineText = (nameOf) => `${nameOf(one)} ${says}`;
  return { kind, subject: keyOf(one), render, observer: by, ...(kind === "death" && { accused: one }) };
}
