/** `hearsay queue recover`, which covers a whole deployment. */
import { join } from "node:path";
import { beforeEach, expect, test, vi } from "vitest";
import { openKeys } from "../../../src/durable/keys/index.ts";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { createPeer } from "../../../src/index.ts";
import { closedAtEnd } from "../../support/cleanup.ts";
import { freePorts } from "../../support/ports.ts";
import { Workshop } from "./running.ts";

beforeEach(() => {
  vi.stubEnv("HEARSAY_NETWORK", "shop");
});

test("recover refuses while the missing voters answer, needs --yes, and then covers all queues and stores", async () => {
  const workshop = new Workshop();
  const peers = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const start = async (
    at: number,
    options = { peers, listen: peers[at], secret: "a secret that all these peers share" },
  ) => {
    const peer = closedAtEnd(await createPeer({ dataDir: join(workshop.folder, `${at}`), ...options }));
    for (const type of ["storage", "queue-trouble"]) peer.on(type, () => {});
    return { peer, keys: await openKeys(peer, "app"), mail: await openQueue(peer, "mail", { copies: 3 }) };
  };
  const recover = async (...flags: string[]) => {
    const running = workshop.run(["queue", "recover", "--data-dir", join(workshop.folder, "2"), ...flags]);
    return { exitCode: await running.exit(), stdout: running.stdout(), stderr: running.stderr() };
  };
  const machines = await Promise.all([0, 1, 2].map((at) => start(at)));
  await machines[2].keys.set("balance", 1);
  // With three copies, the third machine has all that comes before this job too.
  await machines[2].mail.add("hello");
  await machines[2].peer.close();

  expect(await recover("--yes")).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining("accepted a connection"),
  });
  await Promise.all(machines.map(({ peer }) => peer.close()));
  const refused = await recover();
  expect(refused).toMatchObject({ exitCode: 1, stderr: expect.stringContaining("pass --yes") });
  expect(refused.stderr.match(/recovering .* gives up/g)).toEqual([
    "recovering the deployment of 1 queue and 1 store gives up",
  ]);
  const { exitCode, stdout } = await recover("--yes", "--copies", "1");
  expect([exitCode, stdout.trim().split("\n").sort()]).toEqual([
    0,
    ["Recovered mail with 1 voter and copies: 1", "Recovered the store app with 1 voter and copies: 1"],
  ]);

  const { keys, mail } = await start(2, {});
  await mail.add("again");
  expect([await keys.increment("balance"), (await mail.counts()).waiting]).toEqual([2, 2]);
});
