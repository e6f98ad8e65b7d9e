/**
 * The first laptop runs the seed. Its peer reaches it on loopback, and still listens on all interfaces, as an original
 * program may. The second laptop names the first one's IP.
 */
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { type Running, until, Workshop } from "../operate/cli/running.ts";
import { Machine, switchIp } from "../peer/net/namespaces/machines.ts";
import { skipsNat } from "../peer/net/nat.ts";

const [firstIp, secondIp] = ["10.78.0.1", "10.78.0.2"];

async function laptops(firstHost = "0.0.0.0") {
  const lan = Machine.switch();
  const [first, second] = [lan.plug(firstIp, switchIp), lan.plug(secondIp, switchIp)];
  const workshop = new Workshop();
  const start = async (machine: Machine, input: string, ready: string, ...args: string[]) => {
    const running = workshop.run(args, input, {}, machine.prefix);
    await until(() => running.stdout().includes(ready), `${args} prints ${ready}`, running);
    return running;
  };
  const peer = ["peer", "--dialect", "classic", "--every", "300ms", "--messages", "1000", "--liveness", "2s"];
  const seed = await start(first, "5001\n", "listening", "seed", "--host", "0.0.0.0");
  // Both follow the README, so they have the same port.
  const local = await start(first, "6001\n", "Joined", ...peer, "--seed", "127.0.0.1:5001", "--host", firstHost);
  const remote = await start(second, "6001\n", "listening", ...peer, "--seed", `${firstIp}:5001`);
  return { seed, local, remote };
}

const prints = (running: Running, text: string) =>
  until(() => (running.stdout() + running.stderr()).includes(text), `${text} is printed`, running);

test.skipIf(skipsNat())("gossip flows both ways, nobody is reported, and a real death reaches the seed", async () => {
  const { seed, local, remote } = await laptops();
  await prints(local, `${secondIp}:6001:GOSSIP25\n`);
  await prints(remote, "127.0.0.1:6001:GOSSIP25\n");
  expect(remote.stdout()).toContain(`First from -- ${firstIp} `);
  expect(remote.stdout().match(/^Linked -- \S+/gm)).toEqual([`Linked -- ${firstIp}:6001`]);
  expect(local.stdout() + remote.stdout()).not.toContain("Dead Node");
  for (const { stderr } of [seed, local, remote]) expect(stderr()).toMatch(/^warning: everybody who can reach.*\n$/);

  local.child.kill("SIGKILL");
  await prints(seed, "Removed -- 127.0.0.1:6001 (1 report; it refuses connections)");
});

test.skipIf(skipsNat())("a peer that the second laptop can't reach is explained on both", async () => {
  const { seed, remote } = await laptops("127.0.0.1");
  await prints(remote, `warning: ${firstIp}:6001 has reached this peer, but has never answered it`);
  await prints(seed, `warning: 127.0.0.1:6001 answers here, but another machine gets no answer at ${firstIp}:6001`);
  for (const { stderr } of [seed, remote]) expect(stderr()).toMatch(/not only on loopback, and that its firewall/);
});

/** A seed and a peer on the first laptop, started as in the README with this list, and a peer on the second. */
async function withList(list: string) {
  const lan = Machine.switch();
  const [first, second] = [lan.plug(firstIp, switchIp), lan.plug(secondIp, switchIp)];
  const workshop = new Workshop();
  writeFileSync(join(workshop.folder, "config.txt"), list);
  const peer = ["peer", "--dialect", "classic", "--every", "300ms", "--messages", "1000"];
  const seed = workshop.run(["seed"], "5001\n", {}, first.prefix);
  await prints(seed, "listening");
  const local = workshop.run(peer, "6001\n", {}, first.prefix);
  await prints(local, "Joined");
  const remote = workshop.run([...peer, "--seed", `${firstIp}:5001`], "6002\n", {}, second.prefix);
  return {
    seed,
    local,
    remote,
    ports: String(execFileSync(first.prefix[0]!, [...first.prefix.slice(1), "ss", "-Hltn"])),
  };
}

test.skipIf(skipsNat())("programs whose list names only loopback keep other machines out, and say so", async () => {
  const { seed, local, remote, ports } = await withList("127.0.0.1:5001\n");
  await prints(remote, `${firstIp}:5001 refuses connections`);
  expect(ports.match(/\S+:[56]001/g)?.sort()).toEqual(["127.0.0.1:5001", "127.0.0.1:6001"]);
  for (const { stderr } of [seed, local])
    expect(stderr()).toMatch(/^Only this machine can reach it, because its seed list/);
});

test.skipIf(skipsNat())("programs whose list names their machine's IP gossip with other machines", async () => {
  const { local, remote } = await withList(`${firstIp}:5001\n`);
  await prints(local, `${secondIp}:6002:GOSSIP5\n`);
  await prints(remote, `${firstIp}:6001:GOSSIP9\n`);
});

test.skipIf(skipsNat())("a machine with two IPs is still one machine, whose peers may listen on loopback", async () => {
  const machine = Machine.switch().plug(firstIp, switchIp);
  machine.run(`ip addr add ${secondIp}/24 dev lan`);
  const workshop = new Workshop();
  const start = (...args: string[]) => workshop.run(args, "", {}, machine.prefix);
  const peer = ["peer", "--dialect", "classic", "--every", "300ms", "--messages", "1000"];
  await prints(start("seed", "5001", "--host", "0.0.0.0"), "listening");
  const inner = start(...peer, "6001", "--seed", "127.0.0.1:5001", "--host", "127.0.0.1");
  await prints(inner, "Joined");
  await prints(
    start(...peer, "6002", "--seed", `${firstIp}:5001`, "--advertise", secondIp),
    "Linked -- 127.0.0.1:6001",
  );
  await prints(inner, `${secondIp}:6002:GOSSIP3`);
});
