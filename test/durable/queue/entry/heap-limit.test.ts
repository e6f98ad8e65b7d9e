import { expect, onTestFinished, test, vi } from "vitest";
import { heapLimitOf, memoryFacts } from "../../../../src/durable/queue/entry/heap-limit.ts";

const mebibyte = 2 ** 20;
const none = Number.POSITIVE_INFINITY;

test.each([
  ["node", 4_288, 0, none, 4_096],
  ["node", 259, 0, 256, 192],
  ["node", 524, 0, 1_024, 460],
  ["node", 4_144, 4_096, 512, 384],
  ["bun", 278, 0, 24_000, 4_096],
  ["bun", 278, 2_048, 24_000, 2_048],
  ["bun", 278, 0, 256, 128],
  ["bun", 278, 2_048, 256, 192],
  ["deno", 4_192, 0, none, 4_000],
  ["deno", 4_192, 0, 512, 384],
])(
  "%s that reports %d MiB, with a flag of %d and a container of %d, may use %d",
  (runtime, reported, given, container, heap) => {
    const [reportedBytes, givenBytes, containerBytes] = [reported, given, container].map((one) => one * mebibyte);
    expect(heapLimitOf({ runtime, reportedBytes, givenBytes, containerBytes, assumedBytes: containerBytes })).toBe(
      heap * mebibyte,
    );
  },
);

test.each([
  [0, none],
  [undefined, none],
  [mebibyte, mebibyte],
])("a constrained memory of %s is a container of %d bytes", (reported, bytes) => {
  const spy = vi.spyOn(process, "constrainedMemory").mockReturnValue(reported);
  onTestFinished(() => spy.mockRestore());
  expect(memoryFacts(() => "").containerBytes).toBe(bytes);
});

test.each([
  ["a reservation on cgroup v1 is not the limit", "4:memory:/", "memory/memory.limit_in_bytes", 2_048, 128, 2_048],
  ["a parent's limit counts", "0::/shop/api", "shop/memory.max", 512, none, 512],
  ["a lower limit that only the runtime knows counts", "0::/", "memory.max", 2_048, 512, 512],
])("%s", (_name, membership, file, limit, assumed, container) => {
  const spy = vi.spyOn(process, "constrainedMemory").mockReturnValue(assumed * mebibyte);
  onTestFinished(() => spy.mockRestore());
  const files = { "/proc/self/cgroup": membership, [`/sys/fs/cgroup/${file}`]: `${limit * mebibyte}\n` };
  expect(memoryFacts((path) => files[path] ?? "").containerBytes).toBe(container * mebibyte);
});

test("if Node.js has sized its heap by a cgroup's reservation, the young generation is estimated from that reservation", () => {
  const [reportedBytes, containerBytes, assumedBytes] = [259, 2_048, 128].map((one) => one * mebibyte);
  expect(heapLimitOf({ runtime: "node", reportedBytes, givenBytes: 0, containerBytes, assumedBytes })).toBe(
    251 * mebibyte,
  );
});
