import { expect, test } from "vitest";
import { listStores } from "../../../../src/durable/keys/index.ts";
import { databaseOf } from "../../../../src/durable/storage/memory-volume.ts";
import { seededRandom } from "../../../../src/protocol/core/random.ts";
import { threeMachines } from "../../keys/support.ts";
import { directoryOf, machines, type World } from "./support.ts";

const lone = { dataDir: "a", peers: 1 };
const valuesOf = (count: number) =>
  Object.fromEntries(Array.from({ length: count }, (_, n) => [`key ${n}`, `value ${n} `.repeat(n % 10 ? 10 : 700)]));

/** With `isLarge`, the log has been compacted. The last key is only in the log. */
async function stored(options: Parameters<typeof machines>[0], isLarge: boolean) {
  const world = await machines(options);
  const values = valuesOf(isLarge ? 600 : 20);
  const keys = await world.open(world.peers[0]!);
  for (const page of Object.values(Object.groupBy(Object.entries(values), (_, at) => at >> 5))) {
    await world.until(Promise.all(page!.map(([key, value]) => keys.set(key, value))));
    await world.network.advance(100);
  }
  const version = (await world.until(keys.set("last", "in the log")))!;
  return { ...world, values: { ...values, last: "in the log" } as Record<string, unknown>, version };
}

function stop({ network, running, disk }: World, dataDir = "a") {
  for (const peer of running()) if (directoryOf(peer)?.hooks.dataDirectory?.path === dataDir) network.crash(peer);
  disk(dataDir).losePower();
}

function edit({ disk }: World, pattern: RegExp, change: (bytes: Buffer) => unknown, dataDir = "a") {
  for (const name of disk(dataDir).replicaFiles.filter((one) => pattern.test(one))) {
    const bytes = disk(dataDir).readReplicaFile(name);
    change(bytes);
    disk(dataDir).writeReplicaFile(name, bytes);
  }
}

const flipIn = (text: string) => (bytes: Buffer) => {
  for (let at = bytes.indexOf(text); at >= 0; at = bytes.indexOf(text, at + 1)) bytes[at + 1]! ^= 1;
};

async function restart(world: World, store = "app") {
  const keys = await world.open(world.start("a"), store);
  return { keys, content: await world.contentOf(keys) };
}

test("a lone directory whose log is complete loses nothing with its database", async () => {
  const world = await stored(lone, false);
  stop(world);
  edit(world, /db$/, (bytes) => bytes.fill(7));
  expect((await restart(world)).content).toEqual(world.values);
  expect(world.messagesOf("file-damaged")).toEqual([expect.stringContaining("nothing is lost")]);
});

test("a lone directory loses only the damaged row, and lists the folder until it is deleted", async () => {
  const world = await stored(lone, true);
  stop(world);
  edit(world, /db$/, flipIn("value 17 "));
  const { keys, content } = await restart(world);
  const { "key 17": _, ...others } = world.values;
  expect(content).toEqual(others);
  expect(await world.until(keys.set("next", 1))).toBeGreaterThan(world.version);
  expect(world.messagesOf("file-damaged")).toEqual([expect.stringContaining("damaged rows: 1,")]);

  stop(world);
  await restart(world);
  const listed = async () => (await world.statusOf(world.running()[0]!)).replicas[0]!.damagedFiles;
  expect(await listed()).toEqual(["a/hearsay.aside/damaged-1"]);
  const { replicaFiles } = world.disk("a").volume;
  for (const name of replicaFiles.keys()) if (name.includes("/")) replicaFiles.delete(name);
  await world.network.advance(10_000);
  expect(await listed()).toBeUndefined();
});

test.each([
  ["the header and the schema of its database", /db$/, (bytes: Buffer) => bytes.fill(0, 0, 4_096)],
  ["the name of a column", /db$/, flipIn("token integer")],
  ["the headers of its log", /raft$/, (bytes: Buffer) => bytes.fill(0, 0, 40)],
])("a lone directory loses no key with %s", async (_what, pattern, change) => {
  const world = await stored(lone, true);
  stop(world);
  edit(world, pattern, change);
  expect((await restart(world)).content).toEqual(world.values);
});

/** Makes the page that has this text forget its last row, which no row's checksum shows. */
const hideLastRowBeside = (text: string) => (bytes: Buffer) => {
  for (let at = bytes.indexOf(text); at >= 0; at = bytes.indexOf(text, at + 1)) bytes[at - (at % 4_096) + 4]!--;
};

test("a lone directory reports a row that a damaged page header hides", async () => {
  const world = await stored(lone, true);
  stop(world);
  edit(world, /db$/, hideLastRowBeside("value 17 "));
  await restart(world);
  expect(world.messagesOf("file-damaged")).toEqual([expect.stringContaining("its pages don't fit together")]);
});

test("a leader passes no damaged page header on to a new voter", async () => {
  const world = await stored(threeMachines, true);
  await world.network.advance(2_000);
  const [follower, , leader] = world.peers.toSorted(
    (one, other) => Number(!!directoryOf(one).replica!.leadership) - Number(!!directoryOf(other).replica!.leadership),
  );
  const [lost, damaged] = [follower!, leader!].map((peer) => directoryOf(peer).hooks.dataDirectory!.path);
  const [, file] = world
    .disk(damaged!)
    .volume.replicaFiles.entries()
    .find(([name]) => name.endsWith("db"))!;
  const bytes = Buffer.from(databaseOf(file).serialize());
  hideLastRowBeside("value 17 ")(bytes);
  databaseOf(file).deserialize(bytes);
  stop(world, lost);
  world.start("d");
  await world.network.advance(30_000);
  world.start(lost!);
  await world.network.advance(30_000);
  expect(world.messagesOf("file-damaged")).toEqual([expect.stringContaining(`${damaged}/hearsay.aside/damaged-1`)]);
  expect(await world.contentOf(await world.open(world.running().at(-1)!))).toEqual(world.values);
});

test("the keys of a store whose name is lost are kept under another name", async () => {
  const world = await stored(lone, true);
  stop(world);
  edit(world, /db$/, flipIn("hearsay/keys/app"));
  expect((await restart(world, "lost+found/1")).content).toEqual(world.values);
  expect(world.messagesOf("file-damaged")[0]).toContain('"hearsay/keys/lost+found/1"');
});

test("after a lost entry, the writes of one store don't go to another", async () => {
  const world = await stored(lone, true);
  const [peer] = world.peers;
  for (const name of ["first", "second"]) await world.until((await world.open(peer!, name)).set("of", name));
  await world.until((await world.open(peer!)).set("later", 1));
  stop(world);
  edit(world, /raft$/, flipIn("hearsay/keys/first"));
  const { content } = await restart(world, "second");
  expect(content.of).not.toBe("first");
  expect(await world.contentOf(await world.open(world.running()[0]!))).toEqual({ ...world.values, later: 1 });
});

test("a crash during a salvage repeats it", async () => {
  const world = await stored(lone, true);
  stop(world);
  edit(world, /db$/, (bytes) => bytes.fill(0, 0, 100));
  const { volume } = world.disk("a");
  const peer = world.start("a");
  volume.beforeCall = async (call) => {
    if (call === "sync" && world.asidesOf("a")[0] === "damaged-1*") world.network.crash(peer);
  };
  await world.network.advance(5_000);
  volume.beforeCall = undefined;
  expect(world.asidesOf("a")).toEqual(["damaged-1*"]);
  world.disk("a").losePower();
  expect([(await restart(world)).content, world.asidesOf("a")]).toEqual([world.values, ["damaged-1"]]);
});

test("wherever bytes are flipped, a lone directory goes on, keeps nearly all keys, and serves no wrong value", async () => {
  const world = await stored(lone, true);
  stop(world);
  const backup = world.disk("a").backUp();
  const random = seededRandom(149);
  for (let round = 0; round < 30; round++) {
    world.disk("a").restore(backup);
    edit(world, round % 3 === 0 ? /raft$/ : /db$/, (bytes) => {
      for (let flips = 0; flips < 3; flips++) {
        // Most of the structure is at the start of a page.
        const at = random.below(bytes.length);
        bytes[round % 2 === 0 ? at : at - (at % 4_096) + random.below(16)]! ^= 1 << random.below(8);
      }
    });
    const reports = world.messagesOf("file-damaged").length;
    const { content } = await restart(world);
    Object.assign(content, await world.contentOf(await world.open(world.running()[0]!, "lost+found/1")));
    if (world.messagesOf("file-damaged").length === reports) expect(content, `round ${round}`).toEqual(world.values);
    expect(world.values, `round ${round}`).toMatchObject(content);
    expect(Object.keys(content).length, `round ${round}`).toBeGreaterThan(500);
    stop(world);
  }
  expect(world.messagesOf("file-damaged").length).toBeGreaterThan(15);
});

test("a voter with others is filled again under a new ID", async () => {
  const world = await stored(threeMachines, true);
  await world.network.advance(2_000);
  const { id } = directoryOf(world.peers[0]!).replica!;
  stop(world);
  edit(world, /db$/, (bytes) => bytes.fill(0, 0, 100));
  const { content } = await restart(world);
  await world.network.advance(10_000);
  const { voters } = (await world.statusOf(world.peers[1]!)).voting!;
  expect(content).toEqual(world.values);
  expect(voters.filter((voter) => voter.isPresent && voter.id !== id)).toHaveLength(3);
  expect(world.messagesOf("file-damaged")).toEqual([expect.stringContaining("The other voters fill it again")]);
});

test("a voter that can read nothing waits for the others, even among new machines and after a restart", async () => {
  const world = await stored(threeMachines, false);
  await world.network.advance(2_000);
  for (const dataDir of ["a", "b", "c"]) stop(world, dataDir);
  edit(world, /./, (bytes) => bytes.fill(7));
  await world.network.advance(20_000);
  world.start("a");
  await world.network.advance(5_000);
  stop(world);
  const [a] = ["a", "d", "e"].map((dataDir) => world.start(dataDir));
  const keys = await world.open(a!);
  await expect(world.until(keys.get("last", { waitMs: 60_000 }))).rejects.toMatchObject({ code: "timeout" });
  for (const dataDir of ["b", "c"]) world.start(dataDir);
  expect(await world.contentOf(keys)).toEqual(world.values);
  expect(await world.until(listStores(a!))).toHaveLength(1);
});
