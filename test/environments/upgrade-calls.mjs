// The part of upgrade-program.mjs for requests, jobs, `retain: false`, `findPeers` and `drain`.
import { setTimeout as sleep } from "node:timers/promises";

/** Serves `shared` and the peer's name as topics, and calls `shared` until `stopCalls`. Returns further commands. */
export async function startCalls(peer, name, faults, load) {
  const served = new Map();
  /** What has arrived on each served topic. */
  const live = {};
  /** Handlers that wait for `release`. */
  const held = [];

  async function handle(call) {
    if (call.headers.text !== call.text()) faults.push(`the call ${call.text()} came without its header`);
    if (call.text() === "hold") await new Promise((resolve) => held.push(resolve));
    // So that calls are under way when a peer drains.
    if (call.text() === "load") await sleep(10);
    return `${name}: ${call.text()}`;
  }

  async function* pieces() {
    yield* [name, "and more"];
    // More than a first credit, and large enough for slices.
    for (let i = 0; i < 40; i++) yield `${i}`.padEnd(i * 1_000);
  }

  /** Resolves when all peers know of the subscriptions. */
  async function serve(topic) {
    const subscriptions = [peer.subscribe(topic), peer.subscribe(`${topic}/below/*`)];
    const ends = [
      peer.answer(topic, handle),
      peer.answer(`${topic}/pieces/*`, pieces),
      peer.work(topic, handle, { concurrency: 4 }),
    ];
    served.set(topic, [...ends, ...subscriptions.map((one) => () => one.return())]);
    live[topic] = [];
    for (const subscription of subscriptions) {
      void (async () => {
        for await (const message of subscription) live[topic].push(message.text());
      })();
    }
    await Promise.all(subscriptions.map((one) => one.ready()));
  }

  const outcome = (call) =>
    call.then(
      (answer) => answer.text(),
      ({ code }) => code,
    );
  // Neither requests nor jobs are retried, because that could hide a loss.
  const request = (topic, text) => outcome(peer.request(topic, text, { headers: { text } }));
  const dispatch = (topic, text) => outcome(peer.dispatch(topic, text, { attempts: 1, headers: { text } }));

  /** The last number of each name on `ticks`. */
  const ticks = {};
  peer.listen("ticks", (message) => {
    const [by, number] = message.text().split(" ");
    if (by in ticks && Number(number) !== ticks[by] + 1) faults.push(`tick ${number} of ${by} came after ${ticks[by]}`);
    ticks[by] = Number(number);
  });
  await Promise.all([serve("shared"), serve(name)]);

  const loadOf = (call) => async () => {
    const result = await call("shared", "load");
    if (!result.endsWith(": load")) faults.push(`a ${call.name} has ended with ${result}`);
  };
  const loads = Promise.all([
    load.repeat(50, (count) => peer.publish("ticks", `${name} ${count}`, { retain: false, allowAlone: true })),
    load.repeat(50, loadOf(request)),
    load.repeat(50, loadOf(dispatch)),
  ]);

  let begun = [];
  let draining;
  return {
    serve,
    async unserve(topic) {
      for (const end of served.get(topic)) await end();
    },
    request,
    dispatch,
    async stream(topic) {
      const texts = [];
      for await (const piece of peer.requestStream(`${topic}/pieces/all`)) texts.push(piece.text());
      const rest = texts.splice(2);
      const isWhole = rest.length === 40 && rest.every((text, i) => text === `${i}`.padEnd(i * 1_000));
      if (!isWhole) faults.push(`the stream of ${topic} has wrong pieces`);
      return texts;
    },
    /** Returns how many peers it went to. */
    send: async (topic, text) => (await peer.publish(topic, text, { retain: false })).neighbors,
    find: async (query) => (await peer.findPeers(query)).map(({ tags }) => tags.name).sort(),
    /** Makes a call, whose outcome `finish` gives. */
    begin(kind, topic, text) {
      begun.push({ request, dispatch }[kind](topic, text));
    },
    finish() {
      const outcomes = Promise.all(begun);
      begun = [];
      return outcomes;
    },
    /** Returns the number of its last tick. */
    async stopCalls() {
      load.stop();
      return (await loads)[0];
    },
    drain() {
      draining = peer.drain();
    },
    async release() {
      for (const resolve of held.splice(0)) resolve();
      await draining;
    },
    calls: () => ({ live, ticks, held: held.length }),
  };
}
