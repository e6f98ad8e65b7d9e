/** Machines that all have one name, as the pods of a headless service in Kubernetes: each has a hosts file that the test writes. */
import type { ChildProcess } from "node:child_process";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { Land } from "../peer/net/namespaces/land.ts";
import { answersOf, hasNoMachines, runOn } from "./programs.ts";

describe.skipIf(hasNoMachines)("machines that share one DNS name", () => {
  const children: ChildProcess[] = [];
  let land: Land;

  beforeAll(async () => {
    land = await Land.make(3);
  });

  afterAll(() => {
    for (const child of children) child.kill("SIGKILL");
    for (const name of land?.namespaces ?? []) rmSync(`/etc/netns/${name}`, { recursive: true, force: true });
    land?.remove();
  });

  /** Sets the IPs of the service's name in a namespace. `ip netns exec` mounts this file over /etc/hosts. */
  function nameAll(namespace: string, ips: readonly string[]): void {
    mkdirSync(`/etc/netns/${namespace}`, { recursive: true });
    writeFileSync(`/etc/netns/${namespace}/hosts`, ips.map((ip) => `${ip} web-headless\n`).join(""));
  }

  test("find each other, although the name at first resolves only to the machine itself", async () => {
    const ips = land.namespaces.map((_, machine) => land.ipOf(machine));
    const peer = { peers: ["web-headless:7946"], listen: { port: 7946 }, insecure: true };
    const peers = land.namespaces.map((namespace, machine) => {
      nameAll(namespace, [ips[machine]!]);
      const child = runOn(namespace, { peer, greetings: 3 });
      children.push(child);
      return answersOf(child);
    });
    const addresses = ips.map((ip) => `${ip}:7946`);
    expect(await Promise.all(peers.map((next) => next()))).toEqual(addresses.map((address) => ({ address })));
    for (const namespace of land.namespaces) nameAll(namespace, ips);
    expect(await Promise.all(peers.map((next) => next()))).toEqual(peers.map(() => ({ heard: addresses })));
  });
});
