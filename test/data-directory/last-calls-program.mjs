// A worker completes a job and ends, while the event loop of an API is blocked. The API prints what it knows afterwards.
import { fork } from "node:child_process";
import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { createPeer } from "hearsay";
import { openQueue } from "hearsay/queue";

const [dataDir, holder, ending] = process.argv.slice(2);
const topic = "\u0001hearsay/test";
const hooksOf = (peer) => peer[Symbol.for("hearsay.extension")];
const block = (forMs) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, forMs);

async function start() {
  const peer = await createPeer({ dataDir, maxPauseMs: 120_000 });
  // Only a call from the peer's connection has its caller's epoch.
  hooksOf(peer).answer(topic, (call) => Buffer.from("epoch" in call ? "peer" : "short"));
  const mail = await openQueue(peer, "mail");
  await mail.status();
  return { peer, mail };
}

async function openShortPath(peer, to) {
  while (String(await hooksOf(peer).ask(to, topic, Buffer.alloc(1), 60_000)) !== "short") await sleep(50);
}

async function runWorker() {
  const { peer, mail } = await start();
  process.on("exit", () => writeFileSync("ended", ""));
  process.send(peer.id);
  const [api] = await once(process, "message");
  await openShortPath(peer, api);
  mail.work(async () => {
    process.send("started");
    while (!existsSync("blocked")) await sleep(10);
    // The API reads its sockets in the order in which they have become readable.
    peer.send(api, "news", "").catch(() => {});
    await sleep(100);
    void sleep(200).then(async () => {
      if (ending === "close") await peer.close({ timeoutMs: 500 });
      process.exit();
    });
  });
}

async function runApi() {
  const first = holder === "api" ? await start() : undefined;
  const child = fork(process.argv[1], process.argv.slice(2));
  const [worker] = await once(child, "message");
  const { peer, mail } = first ?? (await start());
  let completed = 0;
  mail.listen(({ type }) => {
    if (type === "completed") completed++;
  });
  child.send(peer.id);
  await openShortPath(peer, worker);
  await Promise.all([once(child, "message"), mail.add("a", { waitMs: 120_000 })]);
  await sleep(200);
  writeFileSync("blocked", "");
  while (!existsSync("ended")) block(10);
  block(200);
  while (["alive", "suspect"].includes(hooksOf(peer).peer(worker).status)) await sleep(50);
  while ((await mail.counts()).running > 0) await sleep(50);
  console.log(JSON.stringify({ completed, waiting: (await mail.counts()).waiting }));
  await peer.close();
}

await (process.send === undefined ? runApi() : runWorker());
