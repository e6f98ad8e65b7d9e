/**
 * Datagrams between real machines. A test drops all of TCP's packets, so an answer that arrives has come by datagrams,
 * and no time needs to be measured.
 */
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { describe, expect, test } from "vitest";
import { buildRelease, hasRelease, lastRelease } from "../../../../tools/build/release.ts";
import { others } from "../../../environments/runtimes.ts";
import { killedAtEnd, tempFolder } from "../../../support/cleanup.ts";
import { Machine, switchIp } from "../namespaces/machines.ts";
import { skipsNat } from "../nat.ts";

const secret = "a secret for this test only";
const contact = "10.78.0.1:7946";

async function start(machine: Machine, options: object, runtime: readonly string[] = [process.execPath]) {
  const all = { library: pathToFileURL(resolve("lib/index.js")).href, secret, listen: "7946", ...options };
  const [program, ...words] = [...machine.prefix, ...runtime, resolve(import.meta.dirname, "member.mjs")];
  // Deno's check for updates would send datagrams of its own, to look up a name.
  const env = { ...process.env, DENO_NO_UPDATE_CHECK: "1" };
  const child = killedAtEnd(
    spawn(program!, [...words, JSON.stringify(all)], { stdio: ["pipe", "pipe", "inherit"], env }),
  );
  const lines = createInterface(child.stdout!)[Symbol.asyncIterator]();
  expect((await lines.next()).value).toBe("started");
  return {
    async asks(word: string): Promise<void> {
      child.stdin!.write(`${word}\n`);
      expect((await lines.next()).value).toBe(word);
    },
  };
}

function drop(machine: Machine, what: string): void {
  machine.run(`
    nft add table inet loss
    nft 'add chain inet loss arrival { type filter hook input priority 0; }'
    nft 'add rule inet loss arrival iifname lan ${what} drop'`);
}

/** The datagrams that a machine has sent over IPv4. */
function sentDatagrams(machine: Machine): number {
  const [program, ...words] = machine.prefix;
  const table = execFileSync(program!, [...words, "cat", "/proc/net/snmp"], { encoding: "utf8" });
  return Number(/^Udp: \d+ \d+ \d+ (\d+)/m.exec(table)![1]);
}

async function expectRepairs(machines: Machine[], ...callers: Awaited<ReturnType<typeof start>>[]): Promise<void> {
  for (const caller of callers) await caller.asks("before");
  for (const machine of machines) drop(machine, "meta l4proto tcp");
  // A quiet peer takes its next sample 250 ms after the last one.
  await sleep(300);
  for (const word of ["one", "two", "three"]) for (const caller of callers) await caller.asks(word);
}

function twoMachines(): [Machine, Machine] {
  const hub = Machine.switch();
  return [hub.plug("10.78.0.1", switchIp), hub.plug("10.78.0.2", switchIp)];
}

function doctor(machine: Machine) {
  const [program, ...words] = [...machine.prefix, process.execPath, "lib/cli/main.js", "doctor", "--json"];
  const env = { ...process.env, HEARSAY_SECRET: secret, HEARSAY_PEERS: contact };
  const { stdout } = spawnSync(program!, words, { env, encoding: "utf8" });
  const findings = stdout
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
  return findings.filter(({ check }) => check === "datagrams");
}

describe.skipIf(skipsNat())("while TCP loses every packet, datagrams carry requests and answers", () => {
  test.each([
    ["with a secret", {}],
    ["with insecure", { secret: undefined, insecure: true }],
  ])("%s", async (_, options) => {
    const [one, other] = twoMachines();
    const first = await start(one, options);
    await expectRepairs([one, other], await start(other, { ...options, peers: [contact] }), first);
  });

  test("from behind a NAT that picks other ports", async () => {
    const hub = Machine.switch();
    const router = hub.plugNat("10.78.0.101");
    router.run("nft insert rule ip nat out oifname lan meta l4proto udp masquerade to :20000-30000 random");
    const [open, hidden] = [hub.plug("10.78.0.1", switchIp), router.plug("192.168.1.2", "192.168.1.1")];
    const first = await start(open, {});
    await expectRepairs([open, hidden], await start(hidden, { peers: [contact] }), first);
  });

  test("over IPv6 with the smallest MTU, without a fragment", async () => {
    const machines = twoMachines();
    for (const [index, machine] of machines.entries()) {
      machine.run(`ip link set lan mtu 1280; ip addr add fd00::${index + 1}/64 dev lan nodad`);
      drop(machine, "exthdr frag exists");
      drop(machine, "meta nfproto ipv4");
    }
    const first = await start(machines[0], { advertise: "[fd00::1]:7946" });
    await expectRepairs(
      machines,
      await start(machines[1], { advertise: "[fd00::2]:7946", peers: ["[fd00::1]:7946"] }),
      first,
    );
  });

  test("over IPv4 with an MTU of 576", async () => {
    const machines = twoMachines();
    for (const machine of machines) machine.run("ip link set lan mtu 576");
    await start(machines[0], {});
    await expectRepairs(machines, await start(machines[1], { peers: [contact] }));
  });

  test("after a rotation of the secret", async () => {
    const machines = twoMachines();
    const secretFile = join(tempFolder(), "secret");
    const write = (...secrets: string[]) => writeFileSync(secretFile, secrets.join("\n"), { mode: 0o600 });
    const next = "the next secret for this test";
    write(secret);
    await start(machines[0], { secret: { file: secretFile } });
    const caller = await start(machines[1], { secret: { file: secretFile }, peers: [contact] });
    for (const secrets of [[secret, next], [next, secret], [next]]) {
      write(...secrets);
      // Peers read the file every five seconds.
      await sleep(12_000);
      await caller.asks("meanwhile");
    }
    await expectRepairs(machines, caller);
  });

  test.each(Object.entries(others))("on %s", async (_, runtime) => {
    const machines = twoMachines();
    const first = await start(machines[0], {}, runtime);
    await expectRepairs(machines, await start(machines[1], { peers: [contact] }, runtime), first);
  });
});

describe.skipIf(skipsNat())("peers work over TCP alone, without a warning, and doctor says why", () => {
  test("if a firewall drops UDP", async () => {
    const [one, other] = twoMachines();
    await start(one, {});
    expect(doctor(other)).toMatchObject([{ status: "ok" }]);
    drop(one, "meta l4proto udp");
    expect(doctor(other)).toMatchObject([{ status: "warning", cause: "udp-blocked", address: contact }]);
    const caller = await start(other, { peers: [contact] });
    for (const word of ["one", "two", "three"]) await caller.asks(word);
  });

  test.each([
    ["another program has the UDP port", async () => ({ takesUdpPort: true })],
    ...(process.env.CI || hasRelease(lastRelease)
      ? [
          [
            "the other peer runs the last release",
            async () => ({ library: await buildRelease(lastRelease, tempFolder()) }),
          ] as const,
        ]
      : []),
  ])("if %s", async (_, optionsOf) => {
    const [one, other] = twoMachines();
    const first = await start(one, await optionsOf());
    expect(doctor(other)).toMatchObject([{ status: "skipped", text: expect.stringContaining("takes no datagrams") }]);
    const second = await start(other, { peers: [contact] });
    for (const caller of [second, first]) await caller.asks("one");
    expect([one, other].map(sentDatagrams)).toEqual([0, 0]);
  });

  test.runIf(others.Deno)("if Deno may not send to the other peer", async () => {
    const [one, other] = twoMachines();
    const flags = ["--allow-read", "--allow-env", "--allow-sys", `--allow-net=${contact}`];
    await start(one, { listen: contact }, [others.Deno![0], "run", ...flags]);
    const caller = await start(other, { peers: [contact] });
    for (const word of ["one", "two", "three"]) await caller.asks(word);
    expect(sentDatagrams(one)).toBe(0);
  });

  test.each(["127.0.0.1", "10.78.0.1"])("if both are on one machine, at %s", async (ip) => {
    const [one] = twoMachines();
    await start(one, {});
    await (await start(one, { listen: "7947", peers: [`${ip}:7946`] })).asks("one");
    expect([sentDatagrams(one), doctor(one)]).toEqual([0, []]);
  });
});
