/** Several processes of one program under `node:cluster`, which process managers use as well: each is a peer of its own. */
import cluster from "node:cluster";
import { expect, test } from "vitest";
import { killedAtEnd } from "../support/cleanup.ts";
import { freePort } from "../support/ports.ts";
import { type Answer, answersOf, program, type Role } from "./programs.ts";

function fork(role: Role): () => Promise<Answer> {
  cluster.setupPrimary({ exec: program, execArgv: [], args: [JSON.stringify(role)], silent: true });
  const worker = cluster.fork();
  killedAtEnd(worker.process);
  return answersOf(worker.process);
}

test("workers with no port of their own get one each, and find each other", async () => {
  const ports = await Promise.all([fork({ seed: {} })(), fork({ seed: {} })()]).then((all) =>
    all.map(({ port }) => port),
  );
  expect(new Set(ports).size).toBe(2);
  const seeds = ports.map((port) => `127.0.0.1:${port}`);
  const peers = Array.from({ length: 3 }, () => fork({ peer: { seeds }, greetings: 3 }));
  const addresses = (await Promise.all(peers.map((next) => next()))).map(({ address }) => address);
  const greetings = await Promise.all(peers.map((next) => next()));
  expect(greetings).toEqual(peers.map(() => ({ heard: [...addresses].sort() })));
});

test("if all workers ask for the same port, the first gets it and the others get an error", async () => {
  const listen = { port: await freePort() };
  expect(await fork({ seed: { listen } })()).toMatchObject(listen);
  expect(await fork({ seed: { listen } })()).toMatchObject({ code: "port-taken" });
  expect(await fork({ peer: { listen }, greetings: 1 })()).toMatchObject({ code: "port-taken" });
});
