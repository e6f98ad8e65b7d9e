/** What `hearsay doctor` says about durable queues. */
import { expect, test } from "vitest";
import { openKeys } from "../../../src/durable/keys/index.ts";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { startTestPeer } from "../../support/api/loopback.ts";
import { tempFolder } from "../../support/cleanup.ts";
import { Workshop } from "./running.ts";

test("doctor names each queue in trouble with its remedy, and counts the healthy ones", async () => {
  const peer = await startTestPeer({ listen: { host: "127.0.0.1" } });
  const open = (name: string, more = {}) => openQueue(peer, name, { store: true, copies: 1, ...more });
  await open("healthy");
  await open("alone", { copies: 2 });
  await (await open("full", { maxJobs: 1 })).add("later", { delayMs: 3_600_000 });
  await (await open("on hold")).pause();
  await (await open("slip")).add("due");
  peer.work("slip", () => {});
  const doctor = new Workshop().run(["doctor", "--json", "--timeout", "30s", "--peer", peer.address]);
  expect(await doctor.exit()).toBe(1);
  expect(doctor.events().filter(({ check }) => check === "queues")).toMatchObject([
    { status: "problem", cause: "missing-copies", text: expect.stringContaining('"alone" has only 1 of the 2') },
    { status: "warning", cause: "nearly-full", text: expect.stringContaining('"full" is full') },
    { status: "warning", cause: "paused", remedy: expect.stringContaining("hearsay queue resume 'on hold'") },
    { status: "problem", cause: "no-worker", remedy: expect.stringContaining("instead of peer.work()") },
    { status: "ok", text: "1 of 5 queues can accept and run jobs" },
  ]);
});

test("doctor and list report a missing voter once for all queues and stores of its deployment", async () => {
  const settings = { listen: { host: "127.0.0.1" }, insecure: true };
  const first = await startTestPeer({ ...settings, dataDir: tempFolder() });
  const others = await Promise.all(
    [1, 2].map(() => startTestPeer({ ...settings, dataDir: tempFolder(), peers: [first.address] })),
  );
  await Promise.all([first, ...others].map((peer) => openKeys(peer, "app")));
  const [mail] = await Promise.all(["mail", "sms", "push"].map((name) => openQueue(first, name)));
  const voters = async () => (await mail!.status()).voting?.voters.filter(({ isPresent }) => isPresent).length;
  await expect.poll(voters).toBe(3);
  await others[1]!.close();
  await expect.poll(voters).toBe(2);
  const workshop = new Workshop();
  const contacts = ["--timeout", "30s", "--peer", first.address, "--insecure"];
  const doctor = workshop.run(["doctor", "--json", ...contacts]);
  const list = workshop.run(["queue", "list", ...contacts]);
  expect([await doctor.exit(), await list.exit()]).toEqual([0, 0]);
  expect(doctor.events().filter(({ check }) => check === "queues")).toMatchObject([
    { cause: "missing-voter", text: expect.stringContaining("the deployment of 3 queues and 1 store runs without 1") },
  ]);
  expect(list.stderr().match(/the .* runs without/g)).toEqual(["the deployment of 3 queues runs without"]);
});
