import { describe, expect, test } from "vitest";
import type { ValueRecord } from "../../../src/durable/queue/model/key-records.ts";
import { ServedStore } from "./served-store.ts";

const [ann, bob, eve] = ["ann-1-1", "bob-1-1", "eve-1-1"] as const;
const keysOf = ({ records = [] }: { records?: readonly object[] | undefined }) =>
  (records as ValueRecord[]).map(({ key }) => key);

describe("keys", () => {
  test("a read writes nothing, and an idle store without TTLs or locks has no timer", async () => {
    const store = await ServedStore.open();
    store.set("a", "1");
    store.set("b", "2", { ttlMs: 100 });
    store.send("releaseLock", { name: "report", claim: `${ann}/1` });
    store.take("report", ann);
    store.take("report", bob, { waits: true });
    store.send("releaseLock", { name: "report", claim: `${ann}/1` });
    store.advance(20_000);
    const entries = store.log.length;
    expect(keysOf(store.send("getKey", { key: "a" }))).toEqual(["a"]);
    expect(keysOf(store.send("listKeys", { prefix: "", after: undefined }))).toEqual(["a"]);
    expect(keysOf(store.send("exportKeys", { cursor: undefined }))).toEqual(["a"]);
    expect([store.log.length, store.timers.size]).toEqual([entries, 0]);
  });

  test.each(["getKey", "listKeys"] as const)(
    "a key that %s has found gone stays gone under a leader whose clock is behind",
    async (name) => {
      const store = await ServedStore.open();
      const read = () => store.send(name, { key: "a", prefix: "", after: undefined });
      store.set("a", "1", { ttlMs: 100 });
      store.advance(100);
      store.isCommitting = false;
      const answer = read();
      expect(answer.ok).toBeUndefined();
      store.isCommitting = true;
      store.settle();
      expect([answer.ok, keysOf(answer)]).toEqual([true, []]);
      store.now -= 100;
      store.elect();
      expect(keysOf(read())).toEqual([]);
    },
  );

  test("a read does not find a key gone that an earlier write is about to keep", async () => {
    const store = await ServedStore.open();
    const { value: version } = store.set("a", "1", { ttlMs: 100 });
    store.isCommitting = false;
    const write = store.set("a", "2", { ifVersion: version! });
    store.advance(100);
    const read = store.send("getKey", { key: "a" });
    store.isCommitting = true;
    store.settle();
    expect(read.records).toMatchObject([{ value: "2", version: write.value }]);
  });

  test("expired keys are deleted in steps, also by a leader that has not written them", async () => {
    const store = await ServedStore.open();
    store.fill("a", 1_500, 1_000);
    store.elect();
    const entries = store.log.length;
    store.advance(2_000);
    expect([store.status.keys, store.status.bytes, store.timers.size]).toEqual([0, 0, 0]);
    expect(store.log.length - entries).toBe(3);
  });

  test("a write that needs the space of many expired keys is put off, and not refused", async () => {
    const store = await ServedStore.open(200_000);
    store.fill("a", 1_200, 1_000);
    const large = JSON.stringify("x".repeat(150_000));
    expect(store.set("large", large)).toMatchObject({ refusal: "busy", reason: /maxBytes is 200000/ });
    store.advance(1_000);
    expect(store.set("large", large)).toEqual({ ok: true });
    expect(store.set("large", large).value).toBeGreaterThan(0);
  });

  test("a change is refused while copies are missing, and answered only once they have it", async () => {
    const store = await ServedStore.open();
    store.missingCopies = 1;
    expect(store.set("a", "1")).toMatchObject({ ok: false, reason: "it needs 2 copies, and lacks 1" });
    expect(store.status.keys).toBe(0);
    [store.missingCopies, store.uncopied] = [0, []];
    const answer = store.set("a", "1");
    expect(answer.ok).toBeUndefined();
    store.uncopied[0]!();
    expect(answer.value).toBeGreaterThan(0);
  });

  test("a replica that does not lead answers only its status, and an export that says what it may lack", async () => {
    const store = await ServedStore.open();
    store.set("a", "1", { ttlMs: 60_000 });
    store.take("report", ann);
    store.elect(false);
    expect([store.status.keys, store.status.locks, store.timers.size]).toEqual([1, 1, 0]);
    const refused = [store.set("b", "1"), store.send("getKey", { key: "a" }), store.send("exportKeys", {} as never)];
    expect(refused.map(({ ok }) => ok)).toEqual([false, false, false]);
    const page = store.send("exportKeys", { cursor: undefined }, { lane: "status" });
    expect([keysOf(page), page.value!.gap]).toEqual([["a"], { running: 0, known: 0 }]);
  });

  test("an export shows one moment, and no other leader continues it", async () => {
    const store = await ServedStore.open();
    store.fill("k", 4, 0, JSON.stringify("x".repeat(100_000)));
    const { cursor } = store.send("exportKeys", { cursor: undefined }).value!;
    store.send("deleteKey", { key: "k2" });
    store.set("k3", "1");
    store.set("k4", "1");
    const rest = store.send("exportKeys", { cursor }).records as ValueRecord[];
    expect(rest.map(({ key, value }) => `${key} ${value.length}`)).toEqual(["k2 100002", "k3 100002"]);
    store.elect();
    expect(store.send("exportKeys", { cursor }).refusal).toBe("failed");
    store.replica.save();
    expect(store.replica.storage.sql.prepare("select key from temp.viewed_keys").all()).toEqual([]);
  });

  test("a malformed request is refused", async () => {
    const { server } = await ServedStore.open();
    const replies: string[] = [];
    server.respond(Buffer.from("nonsense"), ann, (bytes) => replies.push(Buffer.from(bytes).toString()));
    expect(replies).toEqual([expect.stringContaining('"ok":false')]);
  });
});

describe("locks", () => {
  test("renewals and the polls of waiters write nothing", async () => {
    const store = await ServedStore.open();
    const token = store.take("report", ann)!;
    const entries = store.log.length;
    for (let second = 0; second < 30; second++) {
      store.advance(1_000);
      expect(store.send("renewLock", { name: "report", token }).value).toBe(true);
      expect(store.take("report", bob, { waits: true })).toBeUndefined();
    }
    expect(store.log.length).toBe(entries);
  });

  test.each([300, 1_500, 5_000])("leaders that last %i ms each do not keep a silent holder's lock", async (termMs) => {
    const store = await ServedStore.open();
    store.take("report", ann);
    let ledMs = 0;
    for (; store.status.locks > 0 && ledMs < 60_000; ledMs += termMs) {
      store.advance(termMs);
      store.elect();
    }
    expect(ledMs).toBeGreaterThanOrEqual(8_000);
    expect(ledMs).toBeLessThanOrEqual(2 * 8_000 + termMs);
  });

  test("neither do leaders that end as soon as they have refused one caller", async () => {
    const store = await ServedStore.open();
    store.take("report", ann, { ttlMs: 1_000 });
    const refusals = Array.from({ length: 12 }, () => {
      store.elect();
      store.advance(100);
      return store.take("report", bob, { ttlMs: 60_000 }) === undefined;
    });
    expect(refusals.indexOf(false)).toBe(9);
  });

  test.each(["renewLock", "takeLock"] as const)(
    "a holder that is heard again by %s has a whole lease under the next leader",
    async (name) => {
      const store = await ServedStore.open();
      const token = store.take("report", ann)!;
      store.advance(7_000);
      store.isCommitting = false;
      const answer = store.send(name, { name: "report", token, claim: `${ann}/1`, ttlMs: 8_000, waits: false });
      expect(answer.ok).toBeUndefined();
      store.isCommitting = true;
      store.settle();
      expect(answer.value).toEqual(name === "renewLock" ? true : { token });
      store.elect();
      store.advance(7_999);
      expect(store.take("report", bob)).toBeUndefined();
      store.advance(1);
      expect(store.take("report", bob)).toBeGreaterThan(token);
    },
  );

  test("a lease whose end is on its way is not renewed", async () => {
    const store = await ServedStore.open();
    const token = store.take("report", ann)!;
    store.isCommitting = false;
    store.advance(8_000);
    expect(store.send("renewLock", { name: "report", token }).value).toBe(false);
  });

  test("a jump of the deployment's clock ends no lock", async () => {
    const store = await ServedStore.open();
    store.take("report", ann);
    store.now += 86_400_000;
    store.server.changed();
    expect(store.take("report", bob)).toBeUndefined();
  });

  test.each([
    ["exited", 0],
    ["left", 0],
    ["silent", 1],
  ] as const)("after its holder is found %s, the store has %i locks", async (status, locks) => {
    const store = await ServedStore.open();
    store.take("report", ann);
    store.statuses.set(ann, status);
    store.server.changed();
    store.settle();
    expect(store.status.locks).toBe(locks);
  });

  test("only a caller with the same data directory can report that a silent holder has exited", async () => {
    const store = await ServedStore.open();
    const args = { name: "report", claim: `${bob}/1`, ttlMs: 8_000, waits: false };
    store.take("report", ann, { directory: "d1" });
    expect(store.take("report", bob, { directory: "d1", exited: "ann-1" })).toBeUndefined();
    store.statuses.set(ann, "silent");
    expect(store.send("takeLock", { ...args, directory: "d2", exited: "ann-1" }).value).toEqual({});
    expect(store.send("takeLock", { ...args, directory: "d1" }).value).toEqual({ silentHolder: "ann-1" });
    expect(store.take("report", bob, { directory: "d1", exited: "ann-1" })).toBeGreaterThan(0);
  });

  test("a handover wakes only the first waiter of that lock, whom no later caller overtakes", async () => {
    const store = await ServedStore.open();
    for (const name of ["report", "other"])
      for (const member of [ann, bob, eve]) store.take(name, member, { waits: true });
    store.send("releaseLock", { name: "report", claim: `${ann}/1` });
    expect(store.calls).toEqual([{ name: bob, op: "wake", lock: "report" }]);
    expect([store.take("report", eve), store.take("report", ann)]).toEqual([undefined, undefined]);
    expect(store.take("report", bob)).toBeGreaterThan(0);
  });

  test("a full store grants locks", async () => {
    const store = await ServedStore.open(1);
    expect(store.set("a", "1").refusal).toBe("busy");
    expect(store.take("report", ann)).toBeGreaterThan(0);
  });
});
