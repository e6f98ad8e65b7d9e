/**
 * Requests under overload: one caller sends bursts, pools and steady streams to responders whose handlers block the
 * event loop. Loads are given in seconds of work for all responders, or as a multiple of their capacity.
 */
import type { Answer } from "../../../../src/peer/api/outbound/unicast.ts";
import type { Peer } from "../../../../src/peer/api/peer.ts";
import type { PeerRunner } from "../../../../src/peer/api/runner.ts";
import { type Facts, fault, seconds } from "../facts.ts";
import { hooksOf, type Scene, type Step, type Subject } from "../subject.ts";

interface Setup {
  readonly route: "any" | "key" | "shard";
  readonly responders: number;
  readonly timeoutMs?: number;
}

interface Call {
  readonly key: string;
  readonly ranAt: Peer[];
  /** `answered`, or the code of its error. */
  outcome?: string;
  tookMs?: number;
}

interface World {
  readonly scene: Scene;
  /** How many requests all responders can answer in a second. */
  readonly capacity: number;
  /** By the label of their step, in the order in which they were sent. */
  readonly calls: Map<string, Call[]>;
  readonly pending: Promise<void>[];
  /** Never rejects. */
  call(label: string): Promise<void>;
  /** Whether a call has run on a peer that does not own its key. */
  hasStrayed(call: Call): boolean;
}

const handlerMs = 200;

/** See the top of this file. */
export const requests: Subject<World, Setup> = {
  network: { peers: 1 },
  setups: {
    unkeyed: { route: "any", responders: 1 },
    keyed: { route: "key", responders: 1 },
    "keyed-5s-timeout": { route: "key", responders: 1, timeoutMs: 5_000 },
    "keyed-2min-timeout": { route: "key", responders: 1, timeoutMs: 120_000 },
    "unkeyed-two-responders": { route: "any", responders: 2 },
    "keyed-two-owners": { route: "key", responders: 2 },
    shards: { route: "shard", responders: 1 },
  },
  steps: {
    // These end with their last answer.
    burst: pool(10, 10),
    "big-burst": pool(50, 50),
    pool: pool(10, 50),
    // These end with their last request, so that the next step meets the queue that they leave.
    "steady-load": stream(0.7, 30),
    overload: stream(1.5, 60),
    flood: stream(3, 40),
    // This one goes on beside the next step.
    trickle: {
      mayFollow: (earlier) => earlier.length === 0,
      run: (world, label) => void world.pending.push(send(world, label, 0.2, 60)),
    },
  },
  stepsMax: 2,
  sampleSize: 14,

  async begin(scene, { route, responders, timeoutMs }) {
    const { network, library } = scene;
    const caller = network.peers[0]!;
    const all: Call[] = [];
    const owners = new Map<string, Peer>();
    for (let index = 0; index < responders; index++) {
      const peer = network.addPeer();
      const compute = withEventLoop(peer, scene);
      const answer = (question: { text(): string }): void => {
        all[Number(question.text())]?.ranAt.push(peer);
        compute(handlerMs);
      };
      if (route === "shard") library.openShards(peer, "work", { count: 8, atLeast: 1 }).host(() => ({ answer }));
      else peer.answer("work", answer);
    }
    await scene.sleep(5_000);
    const shards = route === "shard" ? library.openShards(caller, "work", { count: 8, atLeast: 1 }) : undefined;
    const request = (key: string, payload: string): Promise<Answer> =>
      shards?.request(key, payload, { timeoutMs }) ??
      caller.request("work", payload, route === "key" ? { key, timeoutMs } : { timeoutMs });
    // Each responder owns equally many of the keys in use, so that the capacity is the sum of theirs.
    for (let index = 0; owners.size < (route === "any" ? 1 : responders); index++) {
      const { id } = (await request(`user-${index}`, "warm-up")).peer;
      const owner = network.peers.find((peer) => peer.id === id)!;
      if (![...owners.values()].includes(owner)) owners.set(`user-${index}`, owner);
    }
    await scene.sleep(1_000);
    const keys = [...owners.keys()];
    const calls = new Map<string, Call[]>();
    return {
      scene,
      capacity: (responders * 1_000) / handlerMs,
      calls,
      pending: [],
      hasStrayed: ({ key, ranAt }) => route !== "any" && ranAt.some((peer) => peer !== owners.get(key)),
      async call(label) {
        const call: Call = { key: keys[all.length % keys.length]!, ranAt: [] };
        if (!calls.has(label)) calls.set(label, []);
        calls.get(label)!.push(call);
        const sentAt = network.now;
        const answer = request(call.key, `${all.push(call) - 1}`);
        call.outcome = await answer.then(
          () => "answered",
          ({ code }) => code,
        );
        call.tookMs = network.now - sentAt;
      },
    };
  },

  async observe({ scene, calls, pending, hasStrayed }) {
    await Promise.all(pending);
    await scene.sleep(5_000);
    const facts: Facts = {};
    for (const [label, ofStep] of calls) Object.assign(facts, factsOfStep(label, ofStep));
    const all = [...calls.values()].flat();
    if (all.some(hasStrayed)) facts.routing = fault("a keyed request has run on another peer than its owner");
    if (all.some(({ ranAt }) => ranAt.length > 1)) facts.runs = fault("a request has run twice");
    if (all.some(({ ranAt, outcome }) => outcome === "busy" && ranAt.length > 0))
      facts.refusals = fault("a request has rejected with busy, and has run");
    return facts;
  },
};

function factsOfStep(label: string, calls: readonly Call[]): Facts {
  const isAnswered = ({ outcome }: Call): boolean => outcome === "answered";
  const outcome = { [label]: calls.every(isAnswered) ? "completes" : "has rejections" };
  // Which of a trickle's few requests get through another step's overload is a matter of chance.
  if (label.startsWith("trickle")) return outcome;
  const percentOf = (isCounted: (call: Call) => boolean): Facts[string] => ({
    amount: Math.round((100 * calls.filter(isCounted).length) / calls.length),
    tolerance: 10,
  });
  const facts: Facts = {
    ...outcome,
    [`${label}, percent answered`]: percentOf(isAnswered),
    [`${label}, percent that fail without busy`]: percentOf((call) => !isAnswered(call) && call.outcome !== "busy"),
  };
  // The last third shows the state that a lasting load leads to.
  const last = calls.slice(-Math.ceil(calls.length / 3));
  for (const [outcome, name] of Object.entries({ answered: "answer", busy: "busy" })) {
    const times = last.flatMap((call) => (call.outcome === outcome ? [call.tookMs!] : [])).sort((a, b) => a - b);
    if (times.length >= last.length / 5)
      facts[`${label}, median seconds until ${name}`] = seconds(times[times.length >> 1]!, 1_500);
  }
  return facts;
}

/** Keeps `openS` seconds of work open, until it has sent `totalS` seconds of it. */
function pool(openS: number, totalS: number): Step<World> {
  return {
    run({ call, capacity }, label) {
      let left = totalS * capacity;
      const loop = async (): Promise<void> => {
        while (left-- > 0) await call(label);
      };
      return Promise.all(Array.from({ length: openS * capacity }, loop));
    },
  };
}

function stream(load: number, forS: number): Step<World> {
  return { run: (world, label) => send(world, label, load, forS) };
}

/** Sends requests at even intervals, whatever becomes of them. */
async function send(
  { scene, call, capacity, pending }: World,
  label: string,
  load: number,
  forS: number,
): Promise<void> {
  const calls: Promise<void>[] = [];
  for (let sent = 0; sent < load * capacity * forS; sent++) {
    calls.push(call(label));
    await scene.sleep(1_000 / (load * capacity));
  }
  pending.push(...calls);
}

/**
 * In a test network, handlers take no time, so no responder is ever overloaded. This gives a peer the clock and the
 * event-loop turns by which a real one measures and slices its handlers. Its sockets are still read while it computes.
 *
 * @returns a function that a handler calls to block the event loop
 */
function withEventLoop(peer: Peer, { network, sleep }: Scene): (forMs: number) => void {
  let busyUntil = 0;
  const monotonicMs = (): number => Math.max(network.now, busyUntil);
  const nextTurn = async (): Promise<void> => {
    // The handlers of this turn may not have run yet.
    await sleep(1);
    while (busyUntil > network.now) await sleep(busyUntil - network.now);
  };
  const { runner } = hooksOf(peer).schedule;
  Object.assign(runner, { monotonicMs, nextTurn } satisfies Partial<PeerRunner>);
  return (forMs) => {
    busyUntil = monotonicMs() + forMs;
  };
}
