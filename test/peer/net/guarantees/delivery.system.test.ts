/** What arrives on real sockets. test/protocol/core/history/ has the deadlines in virtual time, and `bench recovery` in real time. */
import { test } from "vitest";
import { Actors, type Kind } from "../actors.ts";
import { checkMassKill, checkPartition, checkSlowSubscribers, checkStoppedPeer } from "./checks.ts";
import { playLateJoiner } from "./late-joiner.ts";
import type { PartitionScene } from "./partition.ts";
import { shortStop } from "./stopped-peer.ts";

test("half of 8 processes are killed during a stream, and the others miss nothing", () =>
  checkMassKill("as processes", 8, 200));

test("a stopped peer gets each message or a gap, and the others lose nothing", () =>
  checkStoppedPeer("in one process", shortStop));

test.each<PartitionScene>([
  { peers: 8, partMs: 5_000, links: "silent" },
  { peers: 8, partMs: 3_000, links: "broken" },
])("$peers peers have every message after a partition with $links links", (scene) =>
  checkPartition("in one process", scene),
);

test("a late joiner among 20 peers receives all retained messages", () =>
  playLateJoiner(new Actors("in one process"), 1_000));

test.each<Kind>(["in one process", "as processes"])(
  "slow subscribers %s learn what they have lost, and can replay it",
  checkSlowSubscribers,
);
