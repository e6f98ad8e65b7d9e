/** The delivery guarantees on real sockets. The system tests check small networks, and the nightly search large ones. */
import { expect } from "vitest";
import type { Report } from "../actor.ts";
import { Actors, type Kind, type Played } from "../actors.ts";
import { lackingOf, started, untilAll } from "../played.ts";
import { type PartitionScene, playPartition } from "./partition.ts";
import { playStoppedPeer, type StopScene, toldOf } from "./stopped-peer.ts";

/** Half of the peers are killed in the middle of a stream, and the others miss nothing. */
export async function checkMassKill(kind: Kind, peers: number, rate: number): Promise<void> {
  const played = await started(new Actors(kind), peers);
  const [source, ...others] = played as [Played, ...Played[]];
  const streaming = source.stream({ rate, forMs: 4_000, payloadBytes: 256 });
  await untilAll([source], ({ heard }) => heard >= 2 * rate, "half of the stream is published");
  await Promise.all(others.filter((_one, index) => index % 2 === 0).map((one) => one.kill()));
  const survivors = [source, ...others.filter((_one, index) => index % 2 === 1)];
  const { published, failed } = await streaming;
  expect({ published, failed }).toEqual({ published: 4 * rate, failed: {} });
  const due = new Map([[source.id, published]]);
  const reports = await untilAll(survivors, (report) => lackingOf(report, due) === 0, "all of it has come");
  for (const { faults, gaps } of reports) expect({ faults, gaps }).toEqual({ faults: [], gaps: [] });
}

/** While one peer is stopped, the others lose nothing. It then gets each message, or a gap for it. */
export async function checkStoppedPeer(kind: Kind, scene: StopScene): Promise<void> {
  const { failed, resumed, running } = await playStoppedPeer(kind, scene);
  expect(failed).toEqual([{}, {}]);
  expect(resumed.missed).toBe(toldOf(resumed));
  for (const { faults, gaps } of running) expect({ faults, gaps }).toEqual({ faults: [], gaps: [] });
}

/** After a partition, every peer has every message. */
export async function checkPartition(kind: Kind, scene: PartitionScene): Promise<void> {
  const { lackingAtPublishers, crossed, reports } = await playPartition(kind, scene);
  expect(lackingAtPublishers).toBe(0);
  expect(crossed, "the partition holds").toEqual([]);
  for (const { faults, gaps } of reports) expect({ faults, gaps }).toEqual({ faults: [], gaps: [] });
}

/** A slow subscriber learns how many messages it has lost, and can replay them from the history. */
export async function checkSlowSubscribers(kind: Kind): Promise<void> {
  const actors = new Actors(kind);
  const bufferMax = 100;
  const subscribers = [
    { overflow: "error", bufferMax },
    { overflow: "drop-oldest", bufferMax },
    { overflow: "drop-newest", bufferMax },
  ] as const;
  const source = await actors.start([]);
  const slow = await Promise.all(
    subscribers.map((subscribe) => actors.start([source.address], { subscribe, readMs: 5 })),
  );
  await source.join();
  for (const one of slow) await one.join();
  const count = 1_000;
  expect(await source.stream({ rate: 1_000, forMs: count, payloadBytes: 100 })).toEqual({
    published: count,
    failed: {},
  });
  const lostBy = ({ overflows }: Report) => overflows.reduce((sum, dropped) => sum + dropped, 0);
  const reports = await untilAll(
    slow,
    (report) => (report.end === undefined ? report.heard + lostBy(report) === count : lostBy(report) > 0),
    "what was heard and what was lost are all there is",
  );
  for (const report of reports) expect(report.gaps).toEqual([]);
  const [failed, ...goingOn] = reports as [Report, Report, Report];
  // The error counts only the losses up to the end of the subscription, and not the later messages.
  expect(failed.end).toContain(`overflow`);
  expect(failed.end).toContain(`${lostBy(failed)} messages`);
  expect(failed.faults).toEqual([]);
  for (const report of goingOn) {
    expect(report.end).toBeUndefined();
    expect(lostBy(report)).toBeGreaterThan(0);
  }
  for (const one of slow) expect(await one.readAgain()).toBe(count);
}
