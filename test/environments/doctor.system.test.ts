/** `hearsay doctor` between machines of its own, where addresses and firewalls can be wrong. */
import { execFileSync } from "node:child_process";
import { beforeAll, describe, expect, test } from "vitest";
import { createSecret } from "../../src/peer/net/security/secret.ts";
import { diagnosisOf } from "../operate/cli/doctor-findings.ts";
import { type Running, until, Workshop } from "../operate/cli/running.ts";
import { Land } from "../peer/net/namespaces/land.ts";
import { atEnd } from "../support/cleanup.ts";
import { hasNoMachines } from "./programs.ts";

describe.skipIf(hasNoMachines)("hearsay doctor on other machines (needs Linux, root and nftables)", () => {
  const workshop = new Workshop();
  const HEARSAY_SECRET = createSecret();
  let land: Land;

  const inside = (machine: number) => ["ip", "netns", "exec", land.namespaces[machine]!];
  const shell = (machine: number, line: string) => execFileSync("ip", [...inside(machine).slice(1), "sh", "-ec", line]);
  const run = (machine: number, words: string[], env: NodeJS.ProcessEnv) =>
    workshop.run(words, "", { HEARSAY_SECRET, ...env }, inside(machine));
  const doctor = (machine: number, env: NodeJS.ProcessEnv) =>
    diagnosisOf(run(machine, ["doctor", "--json", "--timeout", "10s"], env));

  /** A network of one peer on machine 0. Returns the variables of a service that joins it. */
  async function network(name: string, port: number): Promise<NodeJS.ProcessEnv> {
    const HEARSAY_NETWORK = `${process.env.HEARSAY_NETWORK}-${name}`;
    const first = run(0, ["peer", "--port", String(port)], { HEARSAY_NETWORK });
    await until(() => first.stderr().includes("is listening"), "the first peer listens", first);
    return { HEARSAY_NETWORK, HEARSAY_PEERS: `${land.ipOf(0)}:${port}` };
  }

  async function startService(machine: number, env: NodeJS.ProcessEnv): Promise<Running> {
    const service = run(machine, ["peer"], env);
    await until(() => service.stderr().includes("Joined"), "the service joins", service);
    return service;
  }

  beforeAll(async () => {
    land = await Land.make(4);
    atEnd(() => land.remove());
    atEnd(() => workshop.close());
    for (const machine of [0, 2])
      shell(machine, "ip link add docker0 type bridge; ip addr add 172.17.0.1/16 dev docker0; ip link set docker0 up");
    // Like a container with one published port.
    const rules = "tcp dport 7946 accept; tcp flags & (syn | ack) == syn iifname != lo drop";
    shell(3, `nft 'table inet wall { chain in { type filter hook input priority 0; ${rules}; }; }'`);
  });

  test.concurrent("reports no fault for a reachable machine, but reports a silent port and an unknown name", async () => {
    const env = await network("open", 7001);
    const found = await doctor(1, { ...env, HEARSAY_SEEDS: `${land.ipOf(3)}:5001,nobody.invalid:5001` });
    expect(found.causes).toEqual(["problem reach port-silent", "problem reach unresolved"]);
    expect(found.text).toContain(`can dial this machine at ${land.ipOf(1)}:`);
  });

  test.concurrent("reports a Docker bridge address and suggests the right one, even while the service runs", async () => {
    const env = { ...(await network("bridge", 7002)), HEARSAY_LISTEN: "7946", HEARSAY_ADVERTISE: "172.17.0.1" };
    for (const isRunning of [false, true]) {
      if (isRunning) await startService(2, env);
      const found = await doctor(2, env);
      expect(found).toMatchObject({ exitCode: 1, causes: ["problem way-back wrong-advertise"] });
      expect(found.text).toMatch(/interface docker0.* set HEARSAY_ADVERTISE to 10\.77\.0\.3/);
    }
  });

  test.concurrent("does not mistake a peer at the same bridge address elsewhere for the service", async () => {
    await network("stranger", 7005);
    const env = { ...(await network("twins", 7006)), HEARSAY_LISTEN: "7005", HEARSAY_ADVERTISE: "172.17.0.1" };
    const service = await startService(2, env);
    await until(() => service.stderr().includes("cannot dial this peer"), "the service notices", service);
    const found = await doctor(2, env);
    expect(found.causes).toEqual(["problem way-back wrong-advertise"]);
    expect(found.text).toContain("another program answers there");
  });

  test.concurrent("accepts a published port, although doctor's own port is closed", async () => {
    const env = { ...(await network("published", 7003)), HEARSAY_LISTEN: "7946" };
    await startService(3, env);
    const found = await doctor(3, env);
    expect(found).toMatchObject({ exitCode: 0, causes: [] });
    expect(found.text).toContain("ok way-back");
  });

  test.concurrent("an unpublished port is reported on both sides", async ({ expect }) => {
    const env = { ...(await network("unpublished", 7004)), HEARSAY_LISTEN: "7947" };
    expect((await doctor(3, { ...env, HEARSAY_LISTEN: "" })).causes).toEqual(["warning way-back undialable"]);
    expect((await doctor(3, env)).causes).toEqual(["problem way-back undialable"]);
    await startService(3, env);
    expect(await doctor(3, env)).toMatchObject({ exitCode: 1, causes: ["problem way-back undialable"] });
    const listed = async () => {
      const peers = run(1, ["peers"], env);
      expect(await peers.exit(), peers.stderr()).toBe(0);
      return peers.stdout();
    };
    await expect.poll(listed).toMatch(/:7947 .*\(can't be dialed\)/);
    const outside = await doctor(1, env);
    expect(outside.causes).toEqual(["warning members undialable"]);
    expect(outside.text).toContain("has found that others can't dial it");
  });

  test.concurrent("a service without a secret gets a finding that it needs one", async () => {
    const found = await doctor(1, { HEARSAY_SECRET: "", HEARSAY_SEEDS: `${land.ipOf(0)}:5001` });
    expect(found.causes).toEqual(["problem security no-secret"]);
  });
});
