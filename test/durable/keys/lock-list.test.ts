import { expect, test } from "vitest";
import { openStore } from "../../../src/durable/keys/internal.ts";
import { ServedStore } from "./served-store.ts";
import { deployment, threeMachines } from "./support.ts";

test("a lock is listed with its holder, its age and the calls that wait for it", async () => {
  const { peers, open, until, network } = await deployment(threeMachines);
  const [holder, waiter, operator] = [peers[0]!, peers[1]!, peers[2]!];
  const { token } = await until((await open(holder)).lock("report", { ttlMs: 9_000 }));
  await network.advance(20_000);
  const [keys, stop] = [await open(waiter), new AbortController()];
  const waits = Promise.allSettled([1, 2, 3].map(() => keys.lock("report", { signal: stop.signal })));
  await network.advance(5_000);
  const store = await until(openStore(operator, "app", {}, "visitor"));
  expect(await until(Array.fromAsync(store.locks()))).toEqual([
    {
      name: "report",
      token,
      holder: { id: holder.id, address: holder.address },
      ageMs: expect.closeTo(25_000, -3),
      ttlMs: 9_000,
      leftMs: expect.closeTo(8_400, -3.2),
      waiting: 3,
      waiters: [{ id: waiter.id, address: waiter.address, callers: 3, waitedMs: expect.closeTo(5_000, -3) }],
    },
  ]);
  stop.abort();
  await until(waits);
  await network.advance(100);
  expect(await until(Array.fromAsync(store.locks()))).toMatchObject([{ waiting: 0, waiters: [] }]);
});

test("a lock keeps its age under a new leader, and ages even if its token is ahead of the clock", async () => {
  const store = await ServedStore.open();
  const ages = () => store.send("listLocks", { after: undefined }).value!.locks.map(({ ageMs }) => ageMs);
  store.take("a", "ann-1-1");
  store.advance(1_000);
  store.elect();
  store.send("importKeys", { floor: 2_000 * store.now, overwrites: false }, { records: [] });
  store.take("b", "ann-1-1");
  store.advance(2_000);
  expect(ages()).toEqual([3_000, 2_000]);
});

test("many locks are listed in pages, and a long line is cut short", async () => {
  const store = await ServedStore.open();
  const names = Array.from({ length: 300 }, (_none, at) => `${at}`.padStart(1_000, "0"));
  for (const name of names) store.take(name, "ann-1-1");
  for (let at = 0; at < 12; at++) store.take(names[0]!, `bob${at}-1-1`, { waits: true });
  const first = store.send("listLocks", { after: undefined }).value!;
  const second = store.send("listLocks", { after: first.after }).value!;
  expect([...first.locks, ...second.locks].map(({ name }) => name)).toEqual(names);
  expect([first.locks[0]!.waiting, first.locks[0]!.waiters.length, second.after]).toEqual([12, 10, undefined]);
});
