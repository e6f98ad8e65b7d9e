/** Requests on random histories, against a model that knows nothing of links or numbers. */
import * as fc from "fast-check";
import { expect } from "vitest";
import type { Answers } from "../../../../src/peer/api/outbound/unicast.ts";
import type { VirtualPeer } from "../../../../src/sim/virtual-peer.ts";
import { ApiWorld } from "../../../support/api/api-world.ts";
import { seededRuns } from "../../../support/seeded.ts";

const places = [0, 1, 2];
const weekMs = 7 * 86_400_000;
/** After this time without faults, a network is healthy again. */
const recoveryMs = 120_000;
const who = fc.nat(places.length - 1);
const ask = fc.record({
  do: fc.constant("ask"),
  who,
  to: who,
  payload: fc.uint8Array({ maxLength: 200 }),
  /** A slow responder returns at the next `finish`. */
  isSlow: fc.boolean(),
  size: fc.oneof(
    { weight: 20, arbitrary: fc.record({ count: fc.integer({ min: 1, max: 5 }), bytes: fc.nat(2_000) }) },
    // More than the queue of a link, and more than a window.
    { weight: 1, arbitrary: fc.constantFrom({ count: 24, bytes: 900_000 }, { count: 1_200, bytes: 0 }) },
  ),
});
const step = fc.oneof(
  { weight: 5, arbitrary: ask },
  { weight: 2, arbitrary: fc.record({ do: fc.constantFrom("restart", "finish", "wait"), who }) },
  {
    weight: 1,
    arbitrary: fc.record({
      do: fc.constantFrom("freeze", "split"),
      who,
      forMs: fc.constantFrom(2_000, 15_000, 60_000),
    }),
  },
  { weight: 1, arbitrary: fc.record({ do: fc.constantFrom("jump", "reset"), who }) },
);
type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never;

/** All that the model knows of a request. */
interface ReplyHandler {
  readonly ends: readonly [asker: VirtualPeer, responder: VirtualPeer];
  readonly question: Buffer;
  readonly bytes: number;
  readonly isSlow: boolean;
  /** Whether a fault has hit one of its ends while it was open. */
  mayFail: boolean;
  calls: number;
  outcome?: string;
}

function answerTo(question: Uint8Array, responder: VirtualPeer, bytes: number): Buffer {
  return Buffer.concat([Buffer.from(responder.peer.id), question, Buffer.alloc(bytes, question)]);
}

function judged({ answers, missing }: Answers, { question, ends, bytes }: ReplyHandler): string {
  if (answers[0] === undefined) return missing[0]!.reason;
  return answerTo(question, ends[1], bytes).equals(answers[0].payload) ? "right" : "wrong";
}

async function play(steps: readonly Step[], randomSeed: number): Promise<ReplyHandler[]> {
  const world = new ApiWorld({ randomSeed, isSigning: false });
  const model: ReplyHandler[] = [];
  const slow = new Map<() => void, VirtualPeer>();
  const serve = (one: VirtualPeer) =>
    one.peer.answer("q", async ({ payload }) => {
      const asked = model[Buffer.from(payload).readUInt32BE()]!;
      asked.calls++;
      if (asked.isSlow) await new Promise<void>((resolve) => slow.set(resolve, one));
      return answerTo(payload, one, asked.bytes);
    });
  const finish = () => {
    for (const [resolve, { process }] of slow) if (!process.frozen && slow.delete(resolve)) resolve();
  };
  const excuse = (...hit: VirtualPeer[]) => {
    for (const asked of model)
      asked.mayFail ||= asked.outcome === undefined && asked.ends.some((end) => hit.includes(end));
  };
  for (const place of places) serve(world.start(place, places));
  await world.run(3_000);
  for (const step of steps) {
    const one = world.members[step.who]!;
    switch (step.do) {
      case "ask":
        for (let i = 0; i < step.size.count; i++) {
          const question = Buffer.concat([Buffer.alloc(4), step.payload]);
          question.writeUInt32BE(model.length);
          const ends = [one, world.members[step.to]!] as const;
          const asked: ReplyHandler = {
            ends,
            question,
            bytes: step.size.bytes,
            isSlow: step.isSlow,
            mayFail: false,
            calls: 0,
          };
          model.push(asked);
          // Without a timeout, an answer that is lost in silence leaves its request open.
          void one.peer
            .ask("q", question, { to: ends[1].peer.id, timeoutMs: Number.POSITIVE_INFINITY })
            .then((result) => {
              asked.outcome = judged(result, asked);
            });
        }
        await world.run(50);
        break;
      case "finish":
        finish();
        await world.run(0);
        break;
      case "wait":
        await world.run(70_000);
        break;
      case "restart":
        excuse(one);
        serve(world.start(step.who));
        await world.run(500);
        break;
      case "reset":
        world.network.resetLinks(one.peer.address);
        await world.run(5_000);
        break;
      case "jump":
        excuse(...world.members);
        world.jump((1 + step.who) * weekMs);
        await world.run(recoveryMs);
        break;
      default:
        excuse(one);
        if (step.do === "freeze") one.process.freeze();
        else world.network.partition([[one.peer.address]]);
        await world.run(step.forMs / 4);
        finish();
        await world.run(step.forMs);
        one.process.thaw();
        world.network.heal();
        await world.run(recoveryMs);
    }
  }
  await world.run(5_000);
  finish();
  await world.run(10_000);
  return model;
}

seededRuns("each request gets its own answer, or fails after a fault at either end", 3, async (randomSeed) => {
  const property = fc.property(fc.array(step, { maxLength: 16, size: "max" }), async (steps) => {
    const wrong = (await play(steps, randomSeed)).flatMap(({ outcome = "open", mayFail, calls }, index) => {
      const allowed = mayFail ? ["right", "dead", "failed"] : ["right"];
      return allowed.includes(outcome) && calls <= 1 ? [] : [{ index, outcome, calls }];
    });
    expect(wrong.slice(0, 3)).toEqual([]);
  });
  await fc.assert(property, { seed: randomSeed, numRuns: 10 });
});
