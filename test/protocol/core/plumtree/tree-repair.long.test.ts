/** How trees repair themselves while neighbors change, without any message to show where they are broken. */
import { expect, test } from "vitest";
import { Trees } from "../../../../src/protocol/core/plumtree/trees.ts";
import { seededRandom } from "../../../../src/protocol/core/random.ts";
import { Timers } from "../../../../src/protocol/core/timing/timers.ts";
import { neighborOf, spreadIdOf } from "../../../support/numbered.ts";
import { seededRuns } from "../../../support/seeded.ts";

const root = spreadIdOf(0);
const degreeMax = 5;
/** Five times what a start takes on average. A count to infinity takes far more. */
const framesMax = 10_000;

/** Peers that have only trees. Links keep their order, and their delays vary as on a saturated machine. */
class Overlay {
  now = 0;
  frames = 0;
  peers = [];
  #events = [];
  #random;
  #delayMaxMs;

  constructor(random, delayMaxMs) {
    this.#random = random;
    this.#delayMaxMs = delayMaxMs;
  }

  add() {
    const timers = new Timers();
    const neighbors = [];
    const send = (end, message) => this.#send(end, () => this.#receive(end.far, message));
    const trees = new Trees(spreadIdOf(this.peers.length), { timers, load: timers.load, neighbors, send });
    this.peers.push({ timers, neighbors, trees, ends: [] });
    return this.peers.at(-1);
  }

  connect(one, other, rttMs) {
    const near = { peer: one, freeAt: 0, rttMs };
    near.far = { peer: other, freeAt: 0, rttMs, far: near };
    one.ends.push(near);
    other.ends.push(near.far);
    this.#send(near, () => this.#up(near.far));
    this.#up(near);
  }

  disconnect(end) {
    for (const one of [end, end.far]) one.peer.ends.splice(one.peer.ends.indexOf(one), 1);
    this.#send(end, () => this.#down(end.far));
    this.#down(end);
  }

  run(forMs) {
    const until = this.now + forMs;
    for (;;) {
      const timersAt = Math.min(...this.peers.map(({ timers }) => timers.next));
      this.now = Math.min(until, timersAt, this.#events[0]?.at ?? until);
      if (this.now === until) return;
      if (this.now < timersAt) this.#events.shift().happen();
      else for (const { timers } of this.peers) if (timers.next === timersAt) timers.run(this.now);
    }
  }

  /** The peers that the root reaches over these links. */
  reached(isUsable = () => true) {
    const reached = new Set([this.peers[0]]);
    for (const { ends } of reached) for (const end of ends) if (isUsable(end)) reached.add(end.far.peer);
    return reached;
  }

  #send(end, happen) {
    end.freeAt = Math.max(end.freeAt, this.now + 1 + this.#random.below(this.#delayMaxMs));
    this.#events.splice(this.#events.findLastIndex(({ at }) => at <= end.freeAt) + 1, 0, { at: end.freeAt, happen });
  }

  #up(end) {
    if (end.isDown) return;
    const { neighbors, trees } = end.peer;
    const slot = (neighbors.at(-1)?.slot ?? -1) + 1;
    end.neighbor = { ...neighborOf(0, 0), slot, link: end, since: this.now };
    end.neighbor.rttMs = end.rttMs ?? 2 ** this.#random.below(11);
    neighbors.push(end.neighbor);
    trees.neighborUp(end.neighbor);
  }

  #down(end) {
    const { neighbors, trees } = end.peer;
    end.isDown = true;
    if (end.neighbor === undefined) return;
    neighbors.splice(neighbors.indexOf(end.neighbor), 1);
    trees.neighborDown(this.now, end.neighbor);
  }

  #receive({ peer: { trees }, neighbor, isDown }, { type, tree, beacons }) {
    const { now } = this;
    if (++this.frames > framesMax) throw new Error("beacons and grafts do not end");
    if (isDown) return;
    if (type === "beacons") trees.onBeacons(now, neighbor, beacons);
    else if (type === "prune") trees.onPrune(now, neighbor, tree);
    else if (tree === undefined) trees.onGraftAll(now, neighbor);
    else trees.onGraft(now, [trees.use(now, tree)], neighbor);
  }
}

/** Each newcomer joins through one of three contacts, which drops another neighbor for it. */
function massStart(randomSeed, delayMaxMs) {
  const random = seededRandom(randomSeed);
  const overlay = new Overlay(random, delayMaxMs);
  const pick = (all) => all[random.below(all.length)];
  const isStranger = (peer, other) => other !== peer && peer.ends.every(({ far }) => far.peer !== other);
  const search = (peer) => {
    const free = overlay.peers.filter((other) => other.ends.length < degreeMax && isStranger(peer, other));
    if (peer.ends.length < degreeMax && free.length > 0) overlay.connect(peer, pick(free));
  };
  overlay.add();
  for (let size = 1; size < 64; size++) {
    const contact = pick(overlay.peers.slice(0, 3));
    if (contact.ends.length >= degreeMax) overlay.disconnect(pick(contact.ends));
    overlay.connect(contact, overlay.add());
    for (let turn = 0; turn < 3; turn++) search(pick(overlay.peers));
    if (size === 13) overlay.peers[0].trees.plant(overlay.now, 1, () => true);
    overlay.run(random.below(400));
  }
  for (let turn = 0; turn < 3; turn++) overlay.peers.forEach(search);
  overlay.run(30_000);
  return overlay;
}

const isEager = ({ peer, neighbor }) => peer.trees.isEager(root, neighbor);
const isTwoWay = (end) => isEager(end) && isEager(end.far);

const treeOf = ({ trees }) => [...trees.all()][0];

/** A root with two children, and a grandchild below the near one. */
function grown() {
  const overlay = new Overlay(seededRandom(1), 2);
  const [top, near, far, leaf] = Array.from({ length: 4 }, () => overlay.add());
  overlay.connect(top, near, 2);
  overlay.connect(top, far, 200);
  overlay.connect(near, leaf, 2);
  top.trees.plant(0, 1, () => true);
  overlay.run(5_000);
  return { overlay, near, far };
}

test("a peer that has lost its parent accepts a longer path", () => {
  const { overlay, near, far } = grown();
  overlay.disconnect(near.ends[0]);
  overlay.run(5_000);
  overlay.connect(near, far, 400);
  overlay.run(5_000);
  expect(treeOf(near).distance).toBe(300);
  expect(overlay.reached(isTwoWay).size).toBe(4);
});

test("a peer rejects a longer path on a tree that has carried a message", () => {
  const { overlay, near, far } = grown();
  near.trees.onGossip(overlay.now, treeOf(near), treeOf(near).parent);
  overlay.disconnect(near.ends[0]);
  overlay.run(5_000);
  overlay.connect(near, far, 400);
  overlay.run(5_000);
  expect(treeOf(near).parent).toBeUndefined();
});

test("a prune that has crossed a graft does not cut the tree, however late it is", () => {
  const { overlay, near } = grown();
  near.trees.onPrune(overlay.now, treeOf(near).parent, root);
  overlay.run(5_000);
  expect(overlay.reached(isTwoWay).size).toBe(4);
});

// Stale distances can still form a loop that cuts peers off. The first missing message repairs that.
test("a tree is still connected after three of four mass starts", () => {
  const overlays = Array.from({ length: 100 }, (_, index) => massStart(index + 1, 300));
  const connected = overlays.filter((overlay) => overlay.reached(isTwoWay).size === overlay.reached().size);
  expect(connected.length).toBeGreaterThanOrEqual(75);
});

for (const delayMaxMs of [2, 300]) {
  seededRuns(
    `the search for parents ends when the root is gone, at delays of up to ${delayMaxMs} ms`,
    30,
    (randomSeed) => {
      const overlay = massStart(randomSeed, delayMaxMs);
      for (const end of [...overlay.peers[0].ends]) overlay.disconnect(end);
      overlay.run(90_000);
      const { frames } = overlay;
      overlay.run(30_000);
      expect(overlay.frames).toBe(frames);
    },
  );
}
