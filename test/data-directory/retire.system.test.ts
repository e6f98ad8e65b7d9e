/** `hearsay queue retire`, in real processes under load. */
import { expect, test } from "vitest";
import { reinstateDirectory, retireDirectory } from "../../src/durable/queue/index.ts";
import { createPeer } from "../../src/index.ts";
import { Workshop } from "../operate/cli/running.ts";
import { closedAtEnd, tempFolder } from "../support/cleanup.ts";
import { Fleet } from "./fleet.ts";

test("three machines retire at once, and are then killed without the loss of a job", async () => {
  const fleet = await Fleet.create({ usesBullmq: true });
  await fleet.start("abc");
  await fleet.settles(3);
  const refusal = { error: "failed", message: expect.stringContaining("has no machine that can take") };
  expect(await fleet.commandThatExits(1, "a", "retire")).toMatchObject([refusal]);
  expect(await fleet.command("a", "retire", "--undo")).toMatchObject([{ isRetiring: false, wasRetiring: false }]);

  await fleet.start("def");
  await fleet.settles(3);
  for (const lines of await Promise.all([..."abc"].map((machine) => fleet.command(machine, "retire"))))
    expect(lines).toMatchObject([{ isRetiring: true, queues: [{ name: "bull:mail" }, { name: "mail" }] }]);
  const [{ replicas }] = await fleet.command("d", "status", "mail");
  expect(replicas.filter(({ isRetiring }) => isRetiring)).toHaveLength(3);
  await fleet.end("abc", "kill");
  await fleet.settles(3);
  await fleet.expectNoLoss("d");
  expect(await fleet.command("a", "retire", "--undo")).toMatchObject([{ isRetiring: false, wasRetiring: true }]);
});

test("a process warns at its start for as long as its directory is retiring", async () => {
  const warnings: string[] = [];
  const logger = { debug() {}, info() {}, error() {}, warn: (...parts) => void warnings.push(JSON.stringify(parts)) };
  const options = { dataDir: tempFolder(), logger };
  for (const call of [retireDirectory, reinstateDirectory, () => {}]) {
    const peer = closedAtEnd(await createPeer(options));
    await call(peer);
    await peer.close();
  }
  expect(warnings).toEqual([expect.stringMatching(/is retiring.*hearsay queue retire --undo/)]);
});

test("the command needs a data directory", async () => {
  const workshop = new Workshop();
  for (const [words, message] of [
    [["--peer", "127.0.0.1:1"], "no data directory is given"],
    [["--data-dir", "missing"], "there is no data directory"],
    [["--data-dir", "."], "is not a data directory"],
  ] as const) {
    const running = workshop.run(["queue", "retire", ...words]);
    expect([await running.exit(), running.stderr()]).toEqual([2, expect.stringContaining(message)]);
  }
});
