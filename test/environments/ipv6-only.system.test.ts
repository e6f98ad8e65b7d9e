/** Machines that have no IPv4 address: network namespaces with IPv6 alone. */
import type { ChildProcess } from "node:child_process";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { Land } from "../peer/net/namespaces/land.ts";
import { type Answer, answersOf, hasNoMachines, type Role, runOn } from "./programs.ts";

describe.skipIf(hasNoMachines)("machines with IPv6 only", () => {
  const children: ChildProcess[] = [];
  let land: Land;

  beforeAll(async () => {
    land = await Land.make(4, "IPv6");
  });

  afterAll(() => {
    for (const child of children) child.kill("SIGKILL");
    land?.remove();
  });

  function run(machine: number, role: Role): () => Promise<Answer> {
    const child = runOn(land.namespaces[machine]!, role);
    children.push(child);
    return answersOf(child);
  }

  test("a seed and peers advertise their real addresses, and exchange messages", async () => {
    const seed = `[${land.ipOf(0)}]:7000`;
    expect(await run(0, { seed: { listen: { port: 7000 }, insecure: true } })()).toEqual({ port: 7000, address: seed });
    const peer = { seeds: [seed], listen: { port: 7000 }, insecure: true };
    const peers = [1, 2, 3].map((machine) => run(machine, { peer, greetings: 3 }));
    const addresses = [1, 2, 3].map((machine) => `[${land.ipOf(machine)}]:7000`);
    expect(await Promise.all(peers.map((next) => next()))).toEqual(addresses.map((address) => ({ address })));
    expect(await Promise.all(peers.map((next) => next()))).toEqual(peers.map(() => ({ heard: addresses })));
  });
});
