/** The site's first page makes claims about a running classic network. */
import { expect, test } from "vitest";
import { captionOf } from "../../web/playground/home/caption.ts";
import { LiveNetwork } from "../../web/playground/home/live-network.ts";

const names = ["1", "2", "3", "4", "5", "6", "7", "8"];

/** Returns the captions that a reader sees meanwhile, with X for the peer that tests another. */
function watch(network: LiveNetwork, forMs: number): string[] {
  const captions = new Set<string>();
  for (let ms = 0; ms < forMs; ms += 100) {
    captions.add(captionOf(network.moment()).replace(/\d(?= (tests|reports|has reported))/, "X"));
    network.advance(100);
  }
  return [...captions];
}

/** The peers that a new message reaches. */
function reached(network: LiveNetwork): string[] {
  network.isGossiping = false;
  network.gossip();
  network.advance(3_000);
  return [...network.moment().tellers.keys()].sort();
}

test("each message reaches all peers, and its flights end before the next begins", () => {
  const network = new LiveNetwork(0);
  for (const _origin of names) {
    expect(reached(network)).toEqual(names);
    network.advance(600);
    expect(network.moment().flights).toEqual([]);
  }
});

test.each(names)("peer %s is reported and removed after its kill, and rejoins after its restart", (name) => {
  const network = new LiveNetwork(0);
  network.toggle(name);
  expect(watch(network, 8_000)).toEqual([
    `Peer ${name} is dead, but nobody knows yet.`,
    `Peer X tests peer ${name}, and has missed 1 of 3 replies.`,
    `Peer X tests peer ${name}, and has missed 2 of 3 replies.`,
    "After three missed replies, peer X reports a Dead Node to the seeds.",
    `Peer X has reported a Dead Node, and the seeds have removed peer ${name}.`,
  ]);
  expect(network.moment().subject?.text).toContain(`Dead Node:10.0.0.${name}:6000:`);
  expect(reached(network)).toEqual(names.filter((other) => other !== name));

  network.toggle(name);
  expect(watch(network, 5_000).at(-1)).toBe(`Peer ${name} is back, and has neighbors again.`);
  expect(reached(network)).toEqual(names);
});

test("the network returns after a reader has killed every peer", () => {
  const network = new LiveNetwork(0);
  for (const name of names) network.toggle(name);
  network.advance(120_000);
  expect(watch(network, 100)).toEqual(["No seed lists peer 8 any more."]);
  for (const name of names) network.toggle(name);
  network.advance(20_000);
  expect(reached(network)).toEqual(names);
});
