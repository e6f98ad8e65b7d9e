/**
 * What the steps about the classic system show. Each is a simulated run that the reader advances one exchange at a time.
 * The names and numbers in the texts come from that run.
 */
import { classicTextOf } from "../../../../src/sim/classic-text.ts";
import type { Knowledge } from "./network.ts";
import { type Arrival, ClassicRun } from "./run.ts";
import type { ClassicStep } from "./steps.ts";

/** A text between two programs. `dropped`: the receiver had the message already. `missed`: no reply came. */
export interface Arrow {
  readonly from: string;
  readonly to: string;
  readonly outcome: "arrived" | "dropped" | "missed";
}

/** One moment of a step. */
export interface Frame extends Knowledge {
  /** The label of the button that leads here. Undefined for the first frame. */
  readonly action?: string;
  /** Words between stars are emphasized. */
  readonly words: string;
  readonly arrows: readonly Arrow[];
  /** The text of the first arrow, as it travels. */
  readonly text?: string;
}

const newcomer = "5";

/** The frames of a step. */
export function framesOf({ letter }: ClassicStep): Frame[] {
  return { A: joining, B: gossiping, C: dying }[letter]();
}

function joining(): Frame[] {
  const run = new ClassicRun(4);
  const first = frame(
    run,
    "In the classic system, programs called *peers* pass news to each other, with no server in between. A new peer " +
      "knows only the addresses of three *seeds*. Each seed keeps a list of peers, and carries no news.",
  );
  run.network.startPeer();
  const asked = run.next(({ from, message }) => from === newcomer && message.type === "registration");
  const registered = frame(
    run,
    `Peer ${newcomer} *registers* with seeds ${listOf(asked.map(({ to }) => to))}, which it chose at random. ` +
      "Every peer uses more than half of the seeds, so any two peers have a seed in common.",
    `Start peer ${newcomer}`,
    asked,
  );
  const listed = frame(
    run,
    `Each of the two seeds answers with its list. Peer ${newcomer} merges the lists, and now knows all other peers.`,
    "Let the seeds answer",
    run.next(({ to, message }) => to === newcomer && message.type === "peer-list"),
  );
  const accepted = run.next(({ to, message }) => to === newcomer && message.type === "connect-accepted");
  const linked = frame(
    run,
    `Peer ${newcomer} has asked a few peers from the lists for a link, and peers ` +
      `${listOf(accepted.map(({ from }) => from))} accept. They are now its *neighbors*.`,
    "Ask for links",
    accepted,
  );
  return [first, registered, listed, linked];
}

function gossiping(): Frame[] {
  const run = new ClassicRun(5);
  const frames = [
    frame(
      run,
      "A peer sends news to its neighbors, and they pass it on to theirs. This is called *gossip*. So that it does not " +
        "circle forever, each peer keeps a *Message List* of all that it has seen.",
    ),
  ];
  run.network.publish(newcomer, "GOSSIP1");
  const informed = new Set([newcomer]);
  for (let hop = 1; ; hop++) {
    const copies = run.next(({ message }) => message.type === "gossip");
    const before = informed.size;
    const arrows = copies.map(({ from, to }): Arrow => {
      const outcome = informed.has(to) ? "dropped" : "arrived";
      informed.add(to);
      return { from, to, outcome };
    });
    const fresh = [...informed].slice(before);
    const peers = `${fresh.length === 1 ? "peer" : "peers"} ${listOf(fresh)}`;
    const words =
      hop === 1
        ? `The message is new to ${peers}. Each adds it to its Message List, and will pass it on to all its neighbors.`
        : fresh.length > 0
          ? `The message is new to ${peers}. The other ${copies.length - fresh.length} copies are *dropped*, because their receivers find the message in their Message List.`
          : `All ${copies.length} copies are dropped, so the gossip ends by itself. Every peer has the message, and has passed it on exactly once.`;
    const action = hop === 1 ? `Let peer ${newcomer} gossip` : "Pass it on";
    frames.push({ ...frame(run, words, action, copies), arrows });
    if (fresh.length === 0) return frames;
  }
}

function dying(): Frame[] {
  const run = new ClassicRun(5);
  const replies = run.next(({ from, message }) => from === newcomer && message.type === "liveness-reply");
  const frames = [
    frame(
      run,
      "Every 13 seconds, a peer sends each neighbor a *Liveness Request*. A living neighbor answers with a " +
        `*Liveness Reply*, as peer ${newcomer} does here.`,
      undefined,
      replies,
    ),
  ];
  run.network.kill(newcomer);
  run.events.length = 0;
  const misses = () => run.events.flatMap((event) => (event.type === "silent" ? [event] : []));
  run.until(() => misses().length > 0);
  const witness = misses()[0]!.by;
  const texts = [
    `Peer ${witness} gets no reply from peer ${newcomer}. One missed reply proves little, because a peer or a line can be slow for a moment.`,
    `13 seconds later, peer ${witness} misses a second reply. Any reply would set the count back to zero.`,
    `After *three missed replies* in a row, peer ${witness} considers peer ${newcomer} dead, and ends the link.`,
  ];
  for (const [index, words] of texts.entries()) {
    run.until(() => misses().filter(({ by }) => by === witness).length > index);
    const test = run.events.findLast(
      (event) => event.type === "testing" && event.by === witness && run.network.nameOf(event.peer) === newcomer,
    );
    const requests = test?.type === "testing" ? [{ from: witness, to: newcomer, message: test.request }] : [];
    frames.push(frame(run, words, index === 0 ? `Kill peer ${newcomer}` : "Wait 13 seconds", requests, "missed"));
  }
  frames.push(
    frame(
      run,
      `Peer ${witness} reports a *Dead Node* to all seeds, because it can’t know where peer ${newcomer} has registered.`,
      "Tell the seeds",
      run.next(({ from, message }) => from === witness && message.type === "death-report"),
    ),
  );
  run.until(() => run.network.knowledge().seeds.every(({ list }) => !list.includes(newcomer)));
  const last =
    `The seeds test peer ${newcomer} themselves, and remove it from their lists. That is the whole classic system, ` +
    "which “npm run classic” runs. It is simple, but it wastes copies, and it took over half a minute to notice a death.";
  return [...frames, frame(run, last, "Let the seeds check")];
}

function frame(
  run: ClassicRun,
  words: string,
  action?: string,
  arrivals: readonly Arrival[] = [],
  outcome: Arrow["outcome"] = "arrived",
): Frame {
  const arrows = arrivals.map(({ from, to }) => ({ from, to, outcome }));
  const text = arrivals[0] && classicTextOf(arrivals[0].message);
  return { ...run.network.knowledge(), words, arrows, ...(action && { action }), ...(text && { text }) };
}

function listOf(names: readonly string[]): string {
  return new Intl.ListFormat("en").format(names.toSorted());
}
