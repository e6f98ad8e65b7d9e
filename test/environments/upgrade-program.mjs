// A peer or seed for upgrade-scenarios.ts. It runs on the build that its first argument names, so it uses only what the last release has.
// Each line of its standard input is a command, such as `["set", "key", "value"]`, and gets one line in return. It
// closes when the input ends.
import { createInterface } from "node:readline";
import { startCalls } from "./upgrade-calls.mjs";
import { Load } from "./upgrade-load.mjs";

const { createPeer, createSeed } = await import(process.argv[2]);
const faults = [];

/** A peer that leaves drops its unfinished dials. That is not a refusal: a side that refuses reports its own reason. */
function turnedAway(message) {
  if (!message.includes("it hung up during the handshake")) faults.push(message);
}

async function seed(options) {
  const seed = await createSeed({ ...options, onWarning: turnedAway });
  return { tell: () => ({ faults, peers: seed.peers() }), close: () => seed.close() };
}

async function peer({ name, file, hasCalls, ...options }) {
  const peer = await createPeer(options);
  peer.on("turned-away", ({ message }) => turnedAway(message));
  peer.on("storage", ({ message }) => faults.push(message));
  peer.on("dead", ({ peer: { address } }) => faults.push(`${address} is dead`));
  peer.on("gap", ({ count }) => faults.push(`${count} are lost`));
  peer.answer("echo", (question) => `${name}: ${question.text()}`);
  peer.setTags({ name });

  /** The number of messages received, by the sender's name. */
  const heard = {};
  const listening = (async () => {
    for await (const message of peer.subscribe("load")) {
      const [by, number] = message.text().split(" ");
      const lacksHeader = message.headers.number !== number;
      if (lacksHeader) faults.push(`${number} of ${by} came without its header`);
      heard[by] = (heard[by] ?? 0) + 1;
      if (Number(number) !== heard[by]) faults.push(`${number} of ${by} came as number ${heard[by]}`);
    }
  })();

  const load = new Load();
  const publishing = load.repeat(20, (count) =>
    peer.publish("load", `${name} ${count} ${"x".repeat(100)}`, { allowAlone: true, headers: { number: `${count}` } }),
  );
  const stop = () => {
    load.stop();
    return publishing;
  };

  const settings = peer.latest("settings", { file });
  const room = peer.presence("room");
  await Promise.all([settings.ready(), room.ready(), peer.caughtUp()]);
  const texts = (values) => Object.fromEntries(values.map((value) => [value.key, value.text()]));
  const callLoad = new Load();
  return {
    ...(hasCalls && (await startCalls(peer, name, faults, callLoad))),
    stop,
    nextPhase() {
      load.nextPhase();
      callLoad.nextPhase();
    },
    set: (key, value) => settings.set(key, value),
    delete: (key) => settings.delete(key),
    track: (key, value) => room.track(key, value),
    untrack: (key) => room.untrack(key),
    fill(count) {
      for (let key = 0; key < count; key++) peer.latest("large").set(`${key}`, new Uint8Array(16_384));
    },
    count: () => peer.latest("large").entries().length,
    async ask(question, timeoutMs) {
      const { answers, missing } = await peer.ask("echo", question, { timeoutMs });
      return { answers: answers.map((answer) => answer.text()).sort(), missing };
    },
    tell: () => ({
      faults,
      id: peer.id,
      heard,
      peers: peer.peers().flatMap(({ status, tags }) => (status === "alive" ? [tags.name] : [])),
      settings: texts(settings.entries()),
      room: texts(room.list()),
    }),
    async close() {
      await stop();
      await peer.close();
      await listening;
    },
  };
}

let running;
for await (const line of createInterface(process.stdin)) {
  const [order, ...values] = JSON.parse(line);
  let result;
  if (running === undefined) running = await { peer, seed }[order](...values);
  else result = await running[order](...values);
  console.log(JSON.stringify(result ?? null));
}
await running.close();
