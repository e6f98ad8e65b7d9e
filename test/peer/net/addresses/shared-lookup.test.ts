/** Dials to a name, with a resolver that answers only when the test says so. */
import { expect, onTestFinished, test, vi } from "vitest";
import { limitLookups } from "../../../../src/peer/net/addresses/lookup-lanes.ts";
import { lookupAll } from "../../../../src/peer/net/addresses/shared-lookup.ts";
import { probeAddress, resolveName } from "../../../../src/peer/net/diagnostics/address-probe.ts";
import type { Address } from "../../../../src/protocol/core/model/address.ts";
import { until } from "../../../support/patience.ts";
import { startToy } from "../native-toys.ts";

const asked = vi.hoisted(() => [] as { name: string; answer: (error: Error | null, all?: object[]) => void }[]);
vi.mock("node:dns", async (original) => ({
  ...(await original<typeof import("node:dns")>()),
  lookup: (name: string, _options: unknown, answer: () => void) => asked.push({ name, answer }),
}));

test("dials of all peers share the lookup of a name, and the next dial asks again", async () => {
  const [one, two, to] = [await startToy(), await startToy(), await startToy()];
  const dial = (from = one, name = "a.test") =>
    from.driver.call((core) => core.effects.dial(`${name}:${to.port}` as Address));
  const givenUp = dial();
  one.driver.call((core) => core.effects.close(givenUp));
  const [first, second, other] = [dial(), dial(two), dial(one, "b.test")];
  one.driver.call((core) => core.effects.meetings!.accept(`a.test:${to.port}` as Address, "0".repeat(32)));
  expect(asked.map(({ name }) => name)).toEqual(["a.test", "b.test"]);

  asked.shift()!.answer(null, [{ address: "127.0.0.1", family: 4 }]);
  await until(() => one.core.told.length + two.core.told.length === 2, "both are up");
  expect([one.core.told, two.core.told]).toEqual([[`up ${first} native`], [`up ${second} native`]]);
  asked.shift()!.answer(Object.assign(new Error("no answer"), { code: "EAI_AGAIN" }));
  await until(() => one.core.told.some((word) => word.startsWith(`down ${other}`)), "the dial has failed");

  dial();
  dial(one, "b.test");
  expect(asked.splice(0).map(({ name }) => name)).toEqual(["a.test", "b.test"]);
});

test("probes that time out leave one lookup behind", async () => {
  for (let round = 0; round < 3; round++) expect(await resolveName("c.test", 1)).toBe("ETIMEDOUT");
  for (let round = 0; round < 3; round++) await probeAddress("d.test:1" as Address, { timeoutMs: 1 } as never);
  expect(asked.splice(0).map(({ name }) => name)).toEqual(["c.test", "d.test"]);
});

test("the names of a long list are resolved one at a time, and one that was quick does not wait for the others", async () => {
  const clock = vi.spyOn(performance, "now").mockReturnValue(0);
  onTestFinished(() => clock.mockRestore());
  const names = Array.from({ length: 40 }, (_, index) => `row-${index}.test`);
  limitLookups(names.map((name) => `${name}:7946` as Address));
  const outcomes = names.map((name) =>
    lookupAll(name).then(
      () => "found",
      ({ code }) => code,
    ),
  );
  const pending = () => asked.map(({ name }) => name);
  expect(pending()).toEqual(["row-0.test"]);
  asked.shift()!.answer(null, []);
  await outcomes[0];
  const again = lookupAll("row-0.test");
  expect(pending()).toEqual(["row-1.test", "row-0.test"]);

  clock.mockReturnValue(10_000);
  for (const { answer } of asked.splice(0)) answer(null, []);
  await again;
  expect((await Promise.all(outcomes)).slice(2)).toEqual(names.slice(2).map(() => "EAI_AGAIN"));
  expect(pending()).toEqual([]);
});

test("a name that hangs is overtaken, but many slow names take only one thread", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const names = Array.from({ length: 40 }, (_, index) => `pod-${index}.test`);
  limitLookups(names.map((name) => `${name}:7946` as Address));
  for (const name of names.slice(0, 6)) void lookupAll(name);
  const pendingAfter = async (ms: number, ...answered: number[]) => {
    for (const index of answered) asked.splice(index, 1)[0]!.answer(null, []);
    await vi.advanceTimersByTimeAsync(ms);
    return asked.map(({ name }) => names.indexOf(name));
  };
  expect(await pendingAfter(500)).toEqual([0, 1]);
  expect(await pendingAfter(0, 1)).toEqual([0, 2]);
  expect(await pendingAfter(500)).toEqual([0, 2]);
  expect(await pendingAfter(500, 0)).toEqual([2]);
  for (const index of [3, 4, 5]) expect(await pendingAfter(600, 0)).toEqual([index]);
  expect(await pendingAfter(0, 0)).toEqual([]);
});

test("a list of six slow names is resolved two at a time for the join, and later one at a time", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const names = Array.from({ length: 6 }, (_, index) => `web-${index}.test`);
  const threadsPerStep = async (stepMs: number) => {
    limitLookups(names.map((name) => `${name}:7946` as Address));
    for (const name of names) lookupAll(name).catch(() => {});
    const threads: number[] = [];
    while (asked.length > 0) {
      await vi.advanceTimersByTimeAsync(stepMs);
      threads.push(asked.length);
      for (const { answer } of asked.splice(0)) answer(new Error("not found"));
      await vi.advanceTimersByTimeAsync(0);
    }
    return threads;
  };
  expect(await threadsPerStep(1_200)).toEqual([2, 2, 2]);
  expect(await threadsPerStep(400)).toEqual([1, 1, 1, 1, 1, 1]);
});

test("the names of a short list are resolved side by side", () => {
  const names = ["e.test", "f.test", "g.test"];
  limitLookups([...names, "10.0.0.1", "10.0.0.2"].map((host) => `${host}:7946` as Address));
  for (const name of names) void lookupAll(name);
  expect(asked.splice(0).map(({ name }) => name)).toEqual(names);
});
