/** Readers and direct messages: one peer sends messages on a topic, while another starts and ends readers of it. */
import type { Peer } from "../../../../src/peer/api/peer.ts";
import { type Facts, fault, seconds } from "../facts.ts";
import { countOf, type Scene, type Step, type Subject } from "../subject.ts";

interface Sent {
  readonly at: number;
  /** How many readers had been started before. */
  readonly readersBefore: number;
  rejection?: string;
}

interface Reader {
  /** Its step, and what kinds of readers had ended before it. */
  readonly name: string;
  readonly kind: "reader" | "pattern";
  /** What has become of each message that it has got. */
  readonly got: Map<string, string>;
  /** Undefined once it has been called. */
  end: (() => void) | undefined;
}

interface World {
  readonly scene: Scene;
  readonly receiver: Peer;
  readonly topic: string;
  /** By the label of their step, which is their payload. */
  readonly sent: Map<string, Sent>;
  readonly readers: Reader[];
  readonly ended: Set<Reader["kind"]>;
  readonly reports: { readonly at: number; readonly count: number }[];
}

/** Starts a reader. @returns the function that ends it */
type Start = (world: World, onMessage: (message: { text(): string }) => void) => () => void;

/** Longer than a message waits for a reader. */
const expiredMs = 35_000;

const readerSteps = {
  listen: reader(({ receiver, topic }, onMessage) => receiver.listen(topic, onMessage)),
  "listen-history": reader(({ receiver, topic }, onMessage) =>
    receiver.listen(topic, onMessage, { history: "retained" }),
  ),
  "listen-pattern": reader(
    ({ receiver, scene }, onMessage) => receiver.listen(`${scene.name}/*`, onMessage),
    "pattern",
  ),
  subscribe: reader(loop({})),
  "subscribe-none": reader(loop({ history: "none" })),
  "take-one": reader(loop({}, 1), "reader", true),
};

/** See the top of this file. */
export const messages: Subject<World> = {
  network: { peers: 2 },
  setups: { default: {} },
  steps: {
    send: { run: send },
    // Only a loop that ends by itself can leave a message that has arrived while it ran.
    "send-two": { mayFollow: (earlier) => earlier.includes("take-one") && !earlier.includes("send-two"), run: sendTwo },
    ...readerSteps,
    end: { mayFollow: (earlier) => openReaders(earlier) >= 1, run: (world) => end(world, -1) },
    "end-oldest": { mayFollow: (earlier) => openReaders(earlier) >= 2, run: (world) => end(world, 0) },
    "wait-20s": wait(20_000),
    "wait-40s": wait(40_000),
  },
  stepsMax: 6,
  sampleSize: 3_000,
  programsPerNetwork: 50,
  // Three readers in six steps would triple the number of programs.
  isComplete: (steps) =>
    countOf(steps, "send", "send-two") > 0 && !isWait(steps.at(-1)) && (steps.length < 6 || readersIn(steps) < 3),

  begin(scene) {
    const receiver = scene.network.peers[1]!;
    const topic = `${scene.name}/a`;
    const world: World = { scene, receiver, topic, sent: new Map(), readers: [], ended: new Set(), reports: [] };
    receiver.on("unclaimed", (event) => {
      if (event.topic === topic) world.reports.push({ at: scene.network.now, count: event.count });
    });
    return world;
  },

  async observe({ scene, sent, readers, reports }) {
    await scene.sleep(expiredMs);
    const facts: Facts = {};
    for (const [label, { readersBefore, rejection }] of sent) {
      facts[label] = rejection === undefined ? "resolves" : `rejects with ${rejection}`;
      for (const [index, { name, got }] of readers.entries())
        facts[`${name}, ${index < readersBefore ? "later" : "earlier"} ${label}`] = got.get(label) ?? "missed";
    }
    const unread = [...sent].filter(
      ([label, { rejection }]) => !rejection && !readers.some(({ got }) => got.has(label)),
    );
    const reported = reports.reduce((sum, { count }) => sum + count, 0);
    for (let lost = 1; lost <= unread.length - reported; lost++)
      facts[`unread message #${lost}`] = fault("lost in silence");
    if (reported > unread.length) facts.reports = fault("more messages are reported than are unread");
    if (reported > 0 && reported === unread.length) {
      // An event doesn't say which message it reports, so times are compared only if the same ones are unread.
      const positions = unread.map(([label]) => label.slice("send".length)).join("");
      facts[`seconds until the first report${positions}`] = seconds(reports[0]!.at - unread[0]![1].at, 2_000);
    }
    return facts;
  },
};

async function send({ scene: { network }, receiver, topic, sent, readers }: World, label: string): Promise<void> {
  const message: Sent = { at: network.now, readersBefore: readers.length };
  sent.set(label, message);
  await network.peers[0]!.send(receiver.id, topic, label).catch(({ code }) => (message.rejection = code));
}

async function sendTwo(world: World, label: string): Promise<void> {
  await Promise.all([send(world, label), send(world, `${label} again`)]);
}

/** @param endsItself - such a reader counts as ended from its start, so that the names of facts depend on no build */
function reader(start: Start, kind: Reader["kind"] = "reader", endsItself = false): Step<World> {
  return {
    mayFollow: (earlier) => readersIn(earlier) < 3,
    run(world, label) {
      const { scene, sent, readers, ended } = world;
      const got = new Map<string, string>();
      const end = start(world, (message) => {
        const text = message.text();
        const isStale = scene.network.now - sent.get(text)!.at > expiredMs;
        got.set(text, got.has(text) ? fault("read twice") : isStale ? "read although expired" : "read");
      });
      const after = ended.size === 0 ? "" : ` after an ended ${[...ended].sort().join(" and ")}`;
      readers.push({ name: label + after, kind, got, end });
      if (endsItself) ended.add(kind);
    },
  };
}

/** A `for await` loop, which breaks after `limit` messages. */
function loop(options: { history?: "none" }, limit = Number.POSITIVE_INFINITY): Start {
  return ({ receiver, topic }, onMessage) => {
    const subscription = receiver.subscribe(topic, options);
    void (async () => {
      let count = 0;
      for await (const message of subscription) {
        onMessage(message);
        if (++count === limit) break;
      }
    })();
    return () => void subscription.return();
  };
}

function end({ readers, ended }: World, index: number): void {
  const reader = readers.filter((one) => one.end !== undefined).at(index)!;
  ended.add(reader.kind);
  reader.end!();
  reader.end = undefined;
}

function wait(forMs: number): Step<World> {
  return {
    mayFollow: (earlier) => earlier.length > 0 && !isWait(earlier.at(-1)),
    run: ({ scene }) => scene.sleep(forMs),
  };
}

function isWait(step: string | undefined): boolean {
  return step?.startsWith("wait-") === true;
}

function readersIn(steps: readonly string[]): number {
  return countOf(steps, ...Object.keys(readerSteps));
}

function openReaders(steps: readonly string[]): number {
  return readersIn(steps) - countOf(steps, "end", "end-oldest");
}
