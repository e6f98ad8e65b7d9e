// Adds jobs to a queue whose replicas are child processes. Then it replaces each replica, kills them all, starts them
// from their directories, and prints the jobs that run. Its argument is the number of replicas.
import { fork } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { createPeer } from "hearsay";
import { openQueue } from "hearsay/queue";

const [, program, size, contact, dataDir] = process.argv;
process.env.HEARSAY_SECRET ??= randomBytes(32).toString("hex");
const peer = await createPeer({ listen: { host: "127.0.0.1" }, peers: contact ? [contact] : [], dataDir });

async function start(dataDir) {
  const child = fork(program, [size, peer.address, dataDir]);
  await once(child, "message");
  return child;
}

async function drain(child) {
  child.disconnect();
  const [code] = await once(child, "exit");
  if (code !== 0) throw new Error(`a replica exited with code ${code}`);
}

if (contact) {
  await openQueue(peer, "mail", { copies: Math.min(2, Number(size)) });
  process.once("disconnect", () => peer.drain()).send("ready");
} else {
  const mail = await openQueue(peer, "mail");
  const directories = Array.from({ length: Number(size) }, (_, i) => `${process.pid}-${i}`);
  const old = await Promise.all(directories.map((name) => start(`old-${name}`)));
  await mail.add("before the rollout");
  const replicas = [];
  for (const name of directories) {
    replicas.push(await start(name));
    await drain(old.shift());
  }
  await mail.add("before the crash");
  await Promise.all(replicas.map((child) => child.kill("SIGKILL") && once(child, "exit")));
  const restarted = await Promise.all(directories.map(start));
  await mail.add("after the restart");
  const ran = [];
  mail.work((job) => ran.push(job.text()));
  while (Object.values(await mail.counts()).some((count) => count > 0)) await sleep(20);
  console.log(ran.sort().join("\n"));
  await Promise.all(restarted.map(drain));
  await peer.drain();
}
