/** Others trust a process's first page of topics, so it must have what the application sets up at once. */
import { randomUUID } from "node:crypto";
import { expect, onTestFinished, test, vi } from "vitest";
import { TopicTable } from "../../../src/protocol/core/topics/topic-table.ts";
import { createPeer } from "../../../src/runtime/create-peer.ts";

const preempt = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 60);

test.each([[["news", "more"]], [[]]])("the first page of a preempted process lists %j", async (topics) => {
  const append = vi.spyOn(TopicTable.prototype, "append");
  onTestFinished(() => append.mockRestore());
  const peer = await createPeer({ network: randomUUID(), listen: { host: "127.0.0.1", port: 0 }, peers: [] });
  onTestFinished(() => peer.close());
  preempt();
  peer.peers();
  for (const topic of topics) {
    peer.listen(topic, () => {});
    preempt();
  }
  const [page] = await vi.waitUntil(() => append.mock.calls.find(([{ id }]) => id === peer.id), 10_000);
  expect(page.entries.map(({ topic }) => topic).sort()).toEqual(topics.toSorted());
});
