/** Sessions on random histories, against a model of two lists that knows nothing of links, numbers or routes. */
import { afterEach, expect, test, vi } from "vitest";
import { seededRandom } from "../../../../src/protocol/core/random.ts";
import { BroadcastSender } from "../../../../src/protocol/core/session/broadcast-sender.ts";
import { LaneQueue } from "../../../../src/protocol/core/session/lane.ts";
import { ReliableReceiver } from "../../../../src/protocol/core/session/reliable-receiver.ts";
import { RemoteProcess } from "../../../../src/protocol/core/session/remote-process.ts";
import { ApiWorld } from "../../../support/api/api-world.ts";
import { seededRuns } from "../../../support/seeded.ts";

const places = [0, 1, 2];

/** What one process has given its session with another, and what came out there. */
class Pipe {
  /** Messages to that process: `open`, `acked` or `failed`. Only a fault at one of the ends excuses a failure. */
  sent = [];
  received = [];
  /** Unretained broadcasts. */
  published = 0;
  read = [];
  toldLost = 0;
  /** Whether both processes were there from the start, so that the reader counts from the first broadcast. */
  isWhole = false;

  *violations() {
    for (const [lane, numbers] of Object.entries({ reliable: this.received, broadcast: this.read }))
      if (numbers.some((number, index) => number <= numbers[index - 1])) yield `${lane}: twice or out of order`;
    for (const [number, { state, isExcused }] of this.sent.entries()) {
      if (state === "acked" && !this.received.includes(number)) yield "acknowledged, but not delivered";
      if (state !== "acked" && !isExcused) yield `${state} without a fault at its ends`;
    }
    if (this.isWhole && this.read.length + this.toldLost !== this.published) yield "a loss was not told exactly";
  }
}

/** @returns what the model objects to */
async function play(randomSeed: number): Promise<string[]> {
  const random = seededRandom(randomSeed);
  const world = new ApiWorld({ randomSeed, latencyMs: [1, 40] });
  const { network, members } = world;
  const pipes = new Map();
  const nameOf = ({ process }) => `${process.core.self.contact.id}/${process.core.self.epoch}`;
  const pipe = (from: string, to: string): Pipe =>
    pipes.get(`${from} ${to}`) ?? pipes.set(`${from} ${to}`, new Pipe()).get(`${from} ${to}`);
  const pipesOf = (member) => [...pipes].filter(([key]) => key.includes(nameOf(member))).map(([, one]) => one);
  const excuse = (member) => {
    for (const { sent } of pipesOf(member)) for (const one of sent) one.isExcused ||= one.state === "open";
  };
  const start = (place: number) => {
    const member = world.start(place, places);
    const from = ({ origin, epoch }) => pipe(`${origin}/${epoch}`, nameOf(member));
    member.peer.listen("one", (message) => from(message).received.push(Number(message.text())));
    member.peer.listen("all", (message) => from(message).read.push(Number(message.text())));
    member.peer.on("gap", (gap) => {
      from(gap).toldLost += gap.count;
    });
  };
  const broadcasts = new Map();
  const publish = (from) => {
    broadcasts.set(from, (broadcasts.get(from) ?? 0) + 1);
    const count = () => {
      for (const to of members) pipe(nameOf(from), nameOf(to)).published++;
    };
    // A peer that is alone refuses to publish. A message that has timed out is published all the same.
    from.peer
      .publish("all", `${broadcasts.get(from)}`, { retain: false, ack: false })
      .then(count, ({ code }) => code === "timeout" && count());
  };
  const traffic = async (forMs: number, faulty?) => {
    for (const end = network.now + forMs; network.now < end; await world.run(random.below(forMs / 8))) {
      const [from, to] = [members[random.below(3)], members[random.below(3)]];
      if (from === to || from.process.frozen) continue;
      const { sent } = pipe(nameOf(from), nameOf(to));
      const one = { state: "open", isExcused: from === faulty || to === faulty };
      // Spaces make some frames so large that they fill the window.
      const text = `${sent.push(one) - 1}`.padEnd(random.below(12) === 0 ? 500_000 : 0);
      from.peer.send(to.peer.id, "one", text).then(
        () => Object.assign(one, { state: "acked" }),
        () => Object.assign(one, { state: "failed" }),
      );
      publish(from);
    }
  };

  for (const place of places) start(place);
  await world.run(3_000);
  for (const from of members) for (const to of members) pipe(nameOf(from), nameOf(to)).isWhole = from !== to;
  for (let step = 0; step < 8; step++) {
    const place = random.below(3);
    const [one, other] = [members[place], members[(place + 1) % 3]];
    const fault = ["reset", "reset", "cut", "cut", "freeze", "split", "restart"][random.below(7)];
    await traffic(80);
    if (fault === "reset") network.resetLinks(one.peer.address);
    else if (fault === "cut") {
      // What hangs on the cut link arrives after the copies that a neighbor has relayed.
      world.separate(one.peer, other.peer);
      await traffic(random.below(4) === 0 ? 40_000 : 8_000);
      network.heal();
      await traffic(2_000);
    } else {
      excuse(one);
      if (fault === "restart") {
        for (const each of pipesOf(one)) each.isWhole = false;
        start(place);
      } else {
        if (fault === "freeze") one.process.freeze();
        else network.partition([[one.peer.address]]);
        await traffic(random.below(2) === 0 ? 1_500 : 12_000, one);
        one.process.thaw();
        network.heal();
      }
      await world.run(30_000);
    }
  }
  await world.run(45_000);
  return [...new Set([...pipes.values()].flatMap((one) => [...one.violations()]))];
}

seededRuns("both lanes deliver once and in order, and every loss is reported", 6, async (randomSeed) => {
  expect(await play(randomSeed)).toEqual([]);
});

afterEach(() => vi.restoreAllMocks());

const { receive } = ReliableReceiver.prototype;

test.each([
  [
    "a new route gets only new frames",
    () => vi.spyOn(LaneQueue.prototype, "rewind").mockReturnValue(),
    /without a fault|loss/,
  ],
  ["no neighbor relays", () => vi.spyOn(RemoteProcess.prototype, "reroute").mockReturnValue(false), /without a fault/],
  ["a drop is kept secret", () => vi.spyOn(BroadcastSender.prototype, "lose").mockReturnValue(), /loss/],
  [
    "a second copy is delivered",
    () =>
      vi.spyOn(ReliableReceiver.prototype, "receive").mockImplementation(function (...input) {
        // Only slices have notes here.
        return receive.apply(this, input) ?? (input[2].batch.notes === undefined ? input[2] : undefined);
      }),
    /twice/,
  ],
])("the model fails if %s", async (_name, plant, objection) => {
  plant();
  let isFound = false;
  for (let randomSeed = 1; randomSeed <= 18 && !isFound; randomSeed++)
    isFound = objection.test((await play(randomSeed)).join());
  expect(isFound).toBe(true);
});
