// A peer or seed of the built package that `../nat.ts` controls. It sends every kind of traffic, and counts what
// arrives.
import { monitorEventLoopDelay } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";

process.on("disconnect", () => process.exit());
const { library, isSeed, ...options } = JSON.parse(process.argv[2]);
const { createPeer, createSeed } = await import(library);
if (isSeed) {
  await createSeed(options);
  process.send({});
  await new Promise(() => {});
}

const peer = await createPeer(options);
const pauses = monitorEventLoopDelay({ resolution: 50 });
pauses.enable();
const events = [];
for (const type of ["suspect", "dead", "undialable", "gap", "turned-away"]) {
  peer.on(type, (event) => events.push({ type, id: event.peer?.id, message: event.message, at: Date.now() }));
}
const kinds = ["retained", "unretained", "direct"];
const heard = { retained: 0, unretained: 0, direct: 0, answers: 0 };
/** The latencies of all messages and requests. All machines share one clock. */
const delays = [];
const failures = [];
const subscriptions = kinds.map((kind) => peer.subscribe(kind));
for (const [index, subscription] of subscriptions.entries()) {
  void (async () => {
    for await (const message of subscription) {
      if (message.origin === peer.id) continue;
      heard[kinds[index]]++;
      delays.push({ at: Number(message.text()), ms: Date.now() - Number(message.text()) });
    }
  })();
}
peer.answer("ping", () => "pong");

async function round(number) {
  const at = Date.now();
  const others = peer.peers({ where: { isSelf: false } });
  const asking = peer.ask("ping", "", { timeoutMs: 20_000 }).then(({ answers }) => {
    heard.answers += answers.length;
    delays.push({ at, ms: Date.now() - at });
  });
  const calls = [
    asking,
    peer.publish("retained", `${at}`),
    peer.publish("unretained", `${at}`, { retain: false }),
    peer.latest("rounds").set(peer.id, `${number}`),
    ...others.map(({ id }) => peer.send(id, "direct", `${at}`)),
  ];
  for (const { reason } of await Promise.allSettled(calls)) if (reason) failures.push(String(reason));
}

const commands = {
  ready: () => Promise.all(subscriptions.map((one) => one.ready())),
  async talk({ rounds, everyMs, afterMs }) {
    await sleep(afterMs);
    const all = [];
    for (let number = 1; number <= rounds; number++) {
      all.push(round(number));
      await sleep(everyMs);
    }
    await Promise.all(all);
  },
  report() {
    const peers = peer.peers().map(({ id, address, status, isDialable }) => {
      return { id, address, status, isDialable, round: peer.latest("rounds").get(id)?.text() };
    });
    return { address: peer.address, heard, failures, peers, events, pauseMaxMs: Math.round(pauses.max / 1e6) };
  },
  delays: () => delays,
};
process.on("message", async ({ call, command, argument }) => {
  process.send({ call, value: await commands[command](argument) });
});
process.send({ id: peer.id });
