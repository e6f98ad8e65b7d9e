/** The option `service`: what a data directory records, and what its replicas announce. */
import { existsSync, mkdirSync, readdirSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { memberOf, queuePrefix } from "../../src/durable/queue/group/members.ts";
import { openQueue } from "../../src/durable/queue/index.ts";
import { createPeer, createTestNetwork, type Peer } from "../../src/index.ts";
import { ProfileKeeper, readProfile } from "../../src/peer/storage/data-directory/profile.ts";
import { closedAtEnd, tempFolder } from "../support/cleanup.ts";
import { until } from "../support/patience.ts";

afterEach(() => void vi.unstubAllEnvs());

/** The age and the services of each replica of the queue "mail". */
function announced(peer: Peer) {
  const replicas = peer
    .presence(`${queuePrefix}mail`)
    .list()
    .flatMap((entry) => memberOf(entry)?.replica ?? []);
  return replicas.map(({ createdAt, services }) => ({ createdAt, services }));
}

const start = async (options: object) =>
  closedAtEnd(await createPeer({ logger: { warn() {}, info() {}, error() {}, debug() {} }, ...options }));

describe("a real data directory", () => {
  test("remembers its service and its age when the variable is missing", async () => {
    const dataDir = tempFolder();
    vi.stubEnv("HEARSAY_SERVICE", "billing");
    const first = await start({ dataDir });
    await (await openQueue(first, "mail")).add("ann");
    const before = announced(first);
    expect(before).toEqual([{ createdAt: expect.any(Number), services: ["billing"] }]);
    await first.close();
    vi.unstubAllEnvs();
    const second = await start({ dataDir });
    await (await openQueue(second, "mail")).add("bob");
    expect([first.service, second.service, announced(second)]).toEqual(["billing", "billing", before]);
  });

  test("starts without a name if the application uses the variable for something else", async () => {
    const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
    onTestFinished(() => warn.mockRestore());
    vi.stubEnv("HEARSAY_SERVICE", JSON.stringify({ token: "x".repeat(300) }));
    const peer = await start({ dataDir: tempFolder() });
    await (await openQueue(peer, "mail")).add("ann");
    expect([peer.service, announced(peer)[0]!.services]).toEqual([undefined, undefined]);
    expect(warn.mock.calls.map(([message]) => message)).toEqual([
      "the variable HEARSAY_SERVICE is ignored, because a service's name has at most 255 bytes",
    ]);
  });

  test("announces the name of a process that starts after the holder", async () => {
    const dataDir = tempFolder();
    const api = await start({ dataDir, service: "shop-api" });
    await (await openQueue(api, "mail")).add("ann");
    const worker = await start({ dataDir, service: "shop-worker" });
    await until(() => announced(api)[0]?.services?.length === 2, "both names");
    expect([api.service, worker.service]).toEqual(["shop-api", "shop-worker"]);
    expect(announced(api)[0]!.services).toEqual(["shop-api", "shop-worker"]);
  });

  test("records nothing for an observer", async () => {
    const dataDir = tempFolder();
    await start({ dataDir, service: "tool", observer: true });
    expect(existsSync(join(dataDir, "hearsay.profile"))).toBe(false);
  });

  test("without a record takes the age of its oldest file, once", async () => {
    const dataDir = tempFolder();
    const manifest = join(dataDir, "hearsay.json");
    await (await start({ dataDir })).close();
    rmSync(join(dataDir, "hearsay.profile"), { recursive: true });
    utimesSync(manifest, 1_000, 1_000);
    await (await start({ dataDir })).close();
    rmSync(manifest);
    await start({ dataDir });
    expect(readProfile(dataDir)).toEqual({ createdAt: 1_000_000, services: [] });
  });

  test("keeps the latest eight names, and that of a process that still runs", async () => {
    const dataDir = tempFolder();
    const running = new ProfileKeeper(dataDir, "api", true);
    for (let version = 1; version <= 12; version++) {
      await running.refresh();
      await new ProfileKeeper(dataDir, `v${version}`, true).refresh();
    }
    expect(readProfile(dataDir).services).toEqual(["v12", "api", "v11", "v10", "v9", "v8", "v7", "v6"]);
    expect(readdirSync(join(dataDir, "hearsay.profile"))).toHaveLength(10);
  });

  test("gets its profile back after a deletion, and replaces a damaged one", async () => {
    const dataDir = tempFolder();
    const keeper = new ProfileKeeper(dataDir, "billing", true);
    await keeper.refresh();
    const before = readProfile(dataDir);
    const folder = join(dataDir, "hearsay.profile");
    rmSync(folder, { recursive: true });
    mkdirSync(folder);
    writeFileSync(join(folder, "created"), "\0\0");
    await keeper.refresh();
    expect(readProfile(dataDir)).toEqual(before);
  });

  test("starts although it can't record, and says so", async () => {
    const dataDir = tempFolder();
    writeFileSync(join(dataDir, "hearsay.profile"), "");
    const peer = await start({ dataDir, service: "billing" });
    const reported = peer.once("storage");
    await (await openQueue(peer, "mail")).add("ann");
    expect(announced(peer)[0]!.services).toEqual(["billing"]);
    expect((await reported).message).toContain(`cannot record in`);
  });
});

test.each(["", "é".repeat(128), 7, null])(
  "the service %j is refused before a directory is created",
  async (service) => {
    const dataDir = join(tempFolder(), "data");
    const refusal = { code: "bad-option", message: "service must be a name with 1 to 255 bytes of UTF-8" };
    await expect(start({ dataDir, service })).rejects.toMatchObject(refusal);
    await expect(createTestNetwork({ service: service as string })).rejects.toMatchObject(refusal);
    expect(existsSync(dataDir)).toBe(false);
  },
);

test("a virtual directory records its age and its services in virtual time", async () => {
  await using network = await createTestNetwork({ dataDir: "a", peers: 0 });
  await network.advance(5_000);
  const createdAt = network.now;
  const api = network.addPeer({ service: "api" });
  await network.until(openQueue(api, "mail"));
  const others = [network.addPeer({ service: "worker" }), network.addPeer({ service: "tool", observer: true })];
  await network.advance(5_000);
  expect(announced(api)).toEqual([{ createdAt, services: ["api", "worker"] }]);
  for (const peer of [api, ...others]) network.crash(peer);
  const unnamed = network.addPeer();
  await network.until((await network.until(openQueue(unnamed, "mail"))).add("ann"));
  expect(announced(unnamed)).toEqual([{ createdAt, services: ["api", "worker"] }]);
});

test("a replica without a directory announces its peer's service, and no age", async () => {
  await using network = await createTestNetwork({ peers: 1, service: "shop" });
  const [peer] = network.peers as [Peer];
  await network.until((await network.until(openQueue(peer, "mail", { store: true, copies: 1 }))).add("ann"));
  expect([peer.service, announced(peer)]).toEqual(["shop", [{ createdAt: undefined, services: ["shop"] }]]);
});

test("an invalid age or name in an announcement is left out", () => {
  const traitsOf = (replica: object) => {
    const value = { member: { name: "x", replica: { rank: 1, hasFile: true, ...replica } } };
    const { createdAt, services } = memberOf({ map: "", peer: {}, json: () => value } as never)!.replica!;
    return { createdAt, services };
  };
  expect(traitsOf({ createdAt: "old", services: "shop" })).toEqual({});
  expect(traitsOf({ createdAt: 1, services: [1, "", "a"] })).toEqual({ createdAt: 1, services: ["a"] });
});
