// The common part of all system processes. Each one runs a whole network, and measures it when the parent process asks.
import { ManyProcesses, onePeer } from "./many-processes.mjs";
import { OneProcess } from "./one-process.mjs";

/**
 * Answers the questions of the parent process. A system has these functions:
 *
 * - `prepare()` is optional, and runs once. It returns `shared`, a JSON value for all peers. If it starts a server, it
 *   also returns `cpuMs()`, the processor time of that server.
 * - `peer({ index, earlier, shared, heard })` starts one peer. `earlier` has the addresses of the peers before it. If
 *   there is `heard`, the peer subscribes, and calls it with each payload. The result has `publish(payload)`, which may
 *   reject. It may have `address`, `duplicates()` for the copies dropped so far, and `linked(addresses)`, which is
 *   awaited when all peers run.
 */
export function measured(system) {
  const answers = process.env.BENCH_ONE_PEER === undefined ? wholeNetwork(system) : onePeer(system);
  process.on("disconnect", () => process.exit(0));
  process.on("message", async ({ id, question, plan }) => {
    try {
      process.send({ id, answer: await answers[question](plan) });
    } catch (error) {
      process.send({ id, error: error instanceof Error ? (error.stack ?? error.message) : String(error) });
    }
  });
  process.send({ answer: "ready" });
}

function wholeNetwork(system) {
  let network;
  return {
    async start({ peers, allPublish, processes }) {
      const server = (await system.prepare?.()) ?? {};
      network = new (processes ? ManyProcesses : OneProcess)(peers, allPublish ? peers : 1, server);
      const before = await network.memory();
      await network.form(system);
      return { runtime: process.version, before, after: await network.memory() };
    },
    throughput: (plan) => network.throughput(plan),
    latency: (plan) => network.latency(plan),
    memory: () => network.memory(),
  };
}
