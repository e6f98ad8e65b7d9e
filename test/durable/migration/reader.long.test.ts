/** The migration's reader, compared with that of release 2.0. */
import { globSync, readFileSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import * as fc from "fast-check";
import { test as anyTest, expect } from "vitest";
import { Contents } from "../../../src/durable/migration/contents.ts";
import { seededRandom } from "../../../src/protocol/core/random.ts";
import { propertyRuns } from "../../support/seeded.ts";
import { release } from "./release-2.0.ts";

const { asFileBytes, createTestNetwork, diskOf, load, openKeys, openQueue, readHead, Store } = release ?? {};
const test = anyTest.skipIf(release === undefined);

const byName = (one, other) => (one.name < other.name ? -1 : 1);
const byKey = (one, other) => (one.key < other.key ? -1 : 1);
const withoutType = ({ type: _type, ...value }) => value;

async function asWritten(bytes: Buffer) {
  const file = asFileBytes(bytes);
  const head = await readHead(file);
  const store = new Store();
  const { condition, skewMs = 0 } = await load(file, head, store);
  if (condition === "damaged") store.markIncomplete();
  return {
    name: head.name,
    content: {
      condition,
      skewMs,
      network: head.network,
      jobs: store.jobs().map(({ record, state, attributes, turn }) => ({
        record,
        state,
        attributes: attributes?.records() ?? [],
        turn,
      })),
      entries: store.entries
        .records()
        .filter(({ expiresAt }) => expiresAt === 0)
        .sort(byName),
      isPaused: store.pause.isPaused,
      keys: store.keys.index.copy().flat().map(withoutType).sort(byKey),
      highestVersion: store.keys.head.highest,
      history: store.history,
      voters: store.voters,
      copyId: condition === "damaged" ? "" : (store.vote.copyId ?? ""),
      replicaCount: store.replicaCount,
      isCleared: store.isCleared,
    },
    // Release 2.0 frees a window once a later entry shows that it has expired.
    windows: store.entries.records().filter(({ expiresAt }) => expiresAt !== 0),
  };
}

async function expectSame(bytes: Buffer, title: string) {
  const { name = "unknown", content, windows } = await asWritten(bytes);
  const source = { size: bytes.length, read: (at, length) => Buffer.from(bytes.subarray(at, at + length)), close() {} };
  const reading = Contents.read(source, name);
  let step = reading.next();
  while (!step.done) step = reading.next();
  const read = step.value;
  const { condition, skewMs, network, highestVersion, history, voters, copyId, replicaCount, isCleared } = read;
  const found = {
    ...{ condition, skewMs, network, highestVersion, history, voters, copyId, replicaCount, isCleared },
    jobs: Array.from(read.jobs(), ({ record, state, attributes = [], turn }) => ({ record, state, attributes, turn })),
    entries: [...read.entries.values()].filter(({ expiresAt }) => expiresAt === 0).sort(byName),
    isPaused: read.pause.isPaused,
    keys: Array.from(read.keys.values(), withoutType).sort(byKey),
  };
  // `toEqual` takes ten times as long, and is needed only to show a difference.
  if (!isDeepStrictEqual(found, content)) expect(found, title).toEqual(content);
  for (const window of windows) expect(read.entries.get(window.name), title).toEqual(window);
  return read;
}

const paths = globSync(["test/released/**/*.{queue,keys,backup}", "test/durable/migration/*.queue"]).sort();

test("every stored file has the content that release 2.0 finds in it", async () => {
  expect(paths.length).toBeGreaterThan(170);
  for (const path of paths) await expectSame(readFileSync(path), path);
});

test("a file that is cut short, overwritten in part or missing a part has the content that release 2.0 finds in it", async () => {
  const share = fc.oneof(fc.constant(0), fc.double({ min: 0, max: 1, noNaN: true }));
  const damage = fc.record({
    kind: fc.constantFrom("cut", "zero", "flip", "drop"),
    share,
    length: fc.constantFrom(1, 20, 600, 4_096),
  });
  const conditions = new Set<string>();
  await fc.assert(
    fc.asyncProperty(
      fc.constantFrom(...paths),
      fc.array(damage, { minLength: 1, maxLength: 2 }),
      async (path, damages) => {
        let bytes = readFileSync(path);
        for (const { kind, share, length } of damages) {
          const start = Math.floor(share * bytes.length);
          const end = Math.min(bytes.length, start + length);
          if (kind === "cut") bytes = bytes.subarray(0, Math.max(0, bytes.length - length));
          else if (kind === "zero") bytes.fill(0, start, end);
          else if (kind === "drop") bytes = Buffer.concat([bytes.subarray(0, start), bytes.subarray(end)]);
          else if (start < bytes.length) bytes[start] ^= 0x10;
        }
        conditions.add((await expectSame(bytes, path)).condition);
      },
    ),
    { numRuns: propertyRuns(400) },
  );
  expect([...conditions]).toEqual(expect.arrayContaining(["torn", "damaged"]));
});

test.each([1])(
  "the files of machines that crash, drain and are cut off have the content that release 2.0 finds in them (seed %i)",
  async (seed) => {
    const random = seededRandom(seed);
    const names = [..."abcde"];
    const network = await createTestNetwork({ dataDir: names, latencyMs: [1, 20] });
    const running = new Map<string, object>();
    const start = async (name: string, peer) => {
      for (const type of ["storage", "queue-trouble", "handler-error"]) peer.on(type, () => {});
      const [queue, keys] = await network.until(Promise.all([openQueue(peer, "mail"), openKeys(peer, "app")]));
      queue.work(async (job) => {
        await job.log?.("a line");
        if (job.text().length % 2 === 0) throw new Error("failed");
      });
      running.set(name, { peer, queue, keys });
    };
    for (const [at, name] of names.entries()) await start(name, network.peers[at]);
    const seen = new Map<string, number>();
    const kinds = new Set<string>();
    for (let round = 0; round < 24; round++) {
      const name = names[random.below(names.length)]!;
      const { peer, queue, keys } = running.get(name) ?? {};
      if (peer === undefined) await start(name, network.addPeer({ dataDir: name }));
      else if (round % 4 === 3 && running.size > 3) {
        running.delete(name);
        if (random.below(2) === 0) await network.until(peer.drain().catch(() => {}));
        else network.crash(peer);
      } else {
        const calls = Array.from({ length: 6 }, (_, at) => [
          queue.add("x".repeat(random.below(9_000)), {
            key: `k${random.below(30)}`,
            attempts: 2,
            delayMs: at % 2 === 0 ? 0 : 60_000,
          }),
          queue.remove(`k${random.below(30)}`),
          keys.set(`k${random.below(40)}`, "v".repeat(random.below(9_000)), at % 3 === 0 ? { ttlMs: 5_000 } : {}),
          keys.delete(`k${random.below(40)}`),
        ]);
        void Promise.allSettled(calls.flat());
      }
      // Short steps catch removals that are not confirmed yet, and copies that are being filled.
      for (const stepMs of [15, 30, 60, 1_500]) {
        await network.advance(stepMs);
        for (const disk of names)
          for (const file of diskOf(network, disk).files) {
            const bytes = diskOf(network, disk).read(file);
            if (seen.get(disk + file) === bytes.length) continue;
            seen.set(disk + file, bytes.length);
            const { isCleared, keys } = await expectSame(bytes, `${file} of ${disk} in round ${round}`);
            kinds.add(isCleared ? "standby" : keys.size > 0 ? "store" : "queue");
          }
      }
    }
    expect([...kinds].sort()).toEqual(["queue", "standby", "store"]);
  },
);
