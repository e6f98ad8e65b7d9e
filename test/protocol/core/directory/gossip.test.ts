import { expect, test } from "vitest";
import { DirectoryGossip } from "../../../../src/protocol/core/directory/gossip.ts";
import type { DirectoryTable } from "../../../../src/protocol/core/directory/table.ts";
import type { Neighbor } from "../../../../src/protocol/core/model/identity.ts";
import type { Accusation, PeerRecord } from "../../../../src/protocol/core/model/record.ts";
import { partIo } from "../../../support/component/context.ts";

const record = { id: "a", address: "10.0.0.1:5000", tags: {}, secrets: [] } as unknown as PeerRecord;
const table = { present: 64, get: () => record, isPresent: () => true } as unknown as DirectoryTable;
const accusation = (evidence: string) => ({ subject: "a", accuser: "b", evidence }) as unknown as Accusation;

test.each<[string, number, (news: DirectoryGossip) => void]>([
  ["a record", 0, (news) => news.spreadRecord(0, record)],
  ["an accusation of silence", 0, (news) => news.spreadAccusation(0, accusation("silent"))],
  ["a refused connection", 3, (news) => news.spreadAccusation(0, accusation("refused"))],
  ["a refutation", 3, (news) => news.spreadRecord(0, record, undefined, "refutation")],
])("after a burst of news, %s is sent at once %i more times", (_name, count, tell) => {
  const { io, neighbors, sent, run } = partIo<never>();
  neighbors.push({ link: 1 } as Neighbor);
  const news = new DirectoryGossip(50, table, io);
  const repeat = (step: () => void) => {
    for (let left = 10; left > 0; left--) {
      step();
      run(0);
    }
    return sent.splice(0).length;
  };
  expect(repeat(() => news.spreadRecord(0, record))).toBe(3);
  expect(repeat(() => tell(news))).toBe(count);
  run(1_000);
  expect(sent).toHaveLength(1);
});

test.each<[string, number, (news: DirectoryGossip) => void]>([
  ["a join", 10_240, (news) => news.spreadRecord(10_000, record, undefined, "join")],
  ["another record", 10_000, (news) => news.spreadRecord(10_000, record)],
  ["an accusation", 10_000, (news) => news.spreadAccusation(10_000, accusation("silent"))],
])("after 10 s of overload, %s is sent at %i ms", (_name, at, tell) => {
  const { io, neighbors } = partIo<never>();
  neighbors.push({ link: 1 } as Neighbor);
  for (let now = 0; now <= 10_000; now += 1_000) io.load.penalize(now);
  io.timers.run(10_000);
  tell(new DirectoryGossip(50, table, io));
  expect(io.timers.next).toBe(at);
});

test("two refused connections are sent at once, and further ones share a frame", () => {
  const { io, neighbors, sent, run } = partIo<never>();
  neighbors.push({ link: 1 } as Neighbor);
  const news = new DirectoryGossip(50, table, io);
  const all = [];
  for (const accuser of "bcdefghi") {
    all.push({ ...accusation("refused"), accuser });
    news.spreadAccusation(0, all.at(-1), undefined, all);
    run(0);
  }
  expect(sent.splice(0)).toHaveLength(2);
  run(news.holdMs);
  expect(sent).toMatchObject([[1, { accusations: all.slice(2) }]]);
});
