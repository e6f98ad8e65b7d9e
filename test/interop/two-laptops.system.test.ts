/** The first laptop runs the seed and keeps the sample `config.txt`. The second names the first one's IP. */
import { expect, test } from "vitest";
import { type Running, until, Workshop } from "../cli/running.js";
import { Machine, switchIp } from "../net/namespaces/machines.js";
import { skipsNat } from "../net/nat.js";

const [firstIp, secondIp] = ["10.78.0.1", "10.78.0.2"];

async function laptops(...firstPeerOptions: string[]) {
  const lan = Machine.switch();
  const [first, second] = [lan.plug(firstIp, switchIp), lan.plug(secondIp, switchIp)];
  const workshop = new Workshop();
  const start = async (machine: Machine, input: string, ready: string, ...args: string[]) => {
    const running = workshop.run(args, input, {}, machine.prefix);
    await until(() => running.stdout().includes(ready), `${args} prints ${ready}`, running);
    return running;
  };
  const peer = ["peer", "--dialect", "classic", "--every", "300ms", "--messages", "1000", "--liveness", "2s"];
  const seed = await start(first, "5001\n", "listening", "seed");
  // Both follow the README, so they have the same port.
  const local = await start(first, "6001\n", "Joined", ...peer, "--seed", "127.0.0.1:5001", ...firstPeerOptions);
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
  const { seed, remote } = await laptops("--host", "127.0.0.1");
  await prints(remote, `warning: ${firstIp}:6001 has reached this peer, but has never answered it`);
  await prints(seed, `warning: 127.0.0.1:6001 answers here, but another machine gets no answer at ${firstIp}:6001`);
  for (const { stderr } of [seed, remote]) expect(stderr()).toMatch(/not only on loopback, and that its firewall/);
});

test.skipIf(skipsNat())("a machine with two IPs is still one machine, whose peers may listen on loopback", async () => {
  const machine = Machine.switch().plug(firstIp, switchIp);
  machine.run(`ip addr add ${secondIp}/24 dev lan`);
  const workshop = new Workshop();
  const start = (...args: string[]) => workshop.run(args, "", {}, machine.prefix);
  const peer = ["peer", "--dialect", "classic", "--every", "300ms", "--messages", "1000"];
  await prints(start("seed", "5001"), "listening");
  const inner = start(...peer, "6001", "--seed", "127.0.0.1:5001", "--host", "127.0.0.1");
  await prints(inner, "Joined");
  await prints(
    start(...peer, "6002", "--seed", `${firstIp}:5001`, "--advertise", secondIp),
    "Linked -- 127.0.0.1:6001",
  );
  await prints(inner, `${secondIp}:6002:GOSSIP3`);
});
