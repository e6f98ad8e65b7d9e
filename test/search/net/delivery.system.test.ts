import { describe, test } from "vitest";
import { Actors, type Kind } from "../../peer/net/actors.ts";
import { checkMassKill, checkPartition, checkStoppedPeer } from "../../peer/net/guarantees/checks.ts";
import { playLateJoiner } from "../../peer/net/guarantees/late-joiner.ts";
import { longPartitions } from "../../peer/net/guarantees/partition.ts";
import { shortStop } from "../../peer/net/guarantees/stopped-peer.ts";

describe.each<Kind>(["in one process", "as processes"])("peers %s", (kind) => {
  test("half of 20 peers are killed during a stream, and the others miss nothing", () => checkMassKill(kind, 20, 500));

  test("one of 32 peers, stopped for longer than messages are retained, gets each message or a gap", () =>
    checkStoppedPeer(kind, { ...shortStop, peers: 32, stopMs: 45_000 }));

  test.each(longPartitions)("$peers peers have every message after a partition with $links links", (scene) =>
    checkPartition(kind, scene),
  );

  test("a late joiner among 20 peers receives 9,000 retained messages", () => playLateJoiner(new Actors(kind), 3_000));
});
