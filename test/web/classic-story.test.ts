/** The texts of the tutorial's classic steps make claims about a simulated run. */
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { MessageList } from "../../src/protocol/classic/message-list.ts";
import { joinAddress } from "../../src/protocol/core/model/address.ts";
import { classicPlaceOf } from "../../web/playground/story/address.ts";
import { framesOf } from "../../web/playground/story/classic/frames.ts";
import { ClassicRun } from "../../web/playground/story/classic/run.ts";
import { classicSteps } from "../../web/playground/story/classic/steps.ts";

const [joining, gossiping, dying] = classicSteps.map(framesOf);

test("the tutorial begins with the seeds, and the numbered steps keep their addresses", () => {
  for (const fragment of ["", "#9", "#D.1"])
    expect(classicPlaceOf(fragment)).toEqual({ step: classicSteps[0], frame: 0 });
  expect(classicPlaceOf("#B.2")).toEqual({ step: classicSteps[1], frame: 2 });
  expect(["#1", "#4.15", "#8"].map(classicPlaceOf)).toEqual([undefined, undefined, undefined]);
});

test("the new peer registers with two seeds, whose lists name all others, and gets two neighbors", () => {
  const { seeds, peers } = joining!.at(-1)!;
  const lists = seeds.map(({ list }) => list).filter((list) => list.includes("5"));
  expect([lists.length, new Set(lists.flat()).size]).toEqual([2, 5]);
  expect(peers[4]!.neighbors).toHaveLength(2);
  expect(joining!.map(({ arrows }) => arrows.length)).toEqual([0, 2, 2, 2]);
});

test("the message reaches each peer once, in more than one hop, and all other copies are dropped", () => {
  const arrived = gossiping!.map(({ arrows }) => arrows.filter(({ outcome }) => outcome === "arrived").length);
  expect(arrived).toEqual([0, 2, 2, 0]);
  expect(gossiping!.at(-1)!.peers.map(({ messageList }) => messageList)).toEqual(Array(5).fill(["GOSSIP1"]));
});

test("the killed peer misses three replies, is reported to all seeds, and only then leaves their lists", () => {
  const outcomes = dying!.map(({ arrows }) => arrows.map(({ outcome }) => outcome).join());
  expect(outcomes.slice(1)).toEqual(["missed", "missed", "missed", "arrived,arrived,arrived", ""]);
  expect(dying![4]!.text).toMatch(/^Dead Node:10\.0\.0\.5:/);
  const listings = dying!.map(({ seeds }) => seeds.filter(({ list }) => list.includes("5")).length);
  expect(listings).toEqual([2, 2, 2, 2, 2, 0]);
});

describe("without its cause, no step has its effect", () => {
  test("if the seeds are out of reach, a new peer finds no neighbor", () => {
    const { network } = new ClassicRun(4);
    network.virtual.partition([[1, 2, 3].map((number) => joinAddress(`10.0.1.${number}`, 5000)!)]);
    network.startPeer();
    network.virtual.run(30_000);
    expect(network.knowledge().peers[4]!.neighbors).toEqual([]);
  });

  test("without the Message List, the copies multiply with each hop", () => {
    const run = new ClassicRun(5);
    const forgetful = vi.spyOn(MessageList.prototype, "add").mockReturnValue(true);
    onTestFinished(() => forgetful.mockRestore());
    run.network.publish("5", "GOSSIP1");
    const copies = [1, 2, 3, 4].map(() => run.next(({ message }) => message.type === "gossip").length);
    expect(copies).toEqual(copies.toSorted((a, b) => a - b));
    expect(copies.at(-1)).toBeGreaterThan(gossiping!.flatMap(({ arrows }) => arrows).length);
  });

  test("without the kill, no reply is missed, and nobody is reported", () => {
    const run = new ClassicRun(5);
    expect(run.next(({ message }) => message.type === "death-report")).toEqual([]);
    expect(run.events.filter(({ type }) => type === "silent")).toEqual([]);
  });
});
