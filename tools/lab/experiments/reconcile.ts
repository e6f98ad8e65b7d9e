/**
 * Measures the bytes that two peers need to find and repair missing messages. All frames in both directions count.
 *
 * The peers have only histories and reconciliation, on a link with 20 ms latency.
 */
import { type Batch, NewBatch } from "../../../src/protocol/core/model/batch.ts";
import { parsePeerId } from "../../../src/protocol/core/model/identity.ts";
import { type Random, sample, seededRandom } from "../../../src/protocol/core/random.ts";
import { encodeNative } from "../../../src/protocol/wire/native.ts";
import type { Values } from "./broadcast.ts";
import { ReconcileWorld } from "./reconcile-world.ts";
import type { Goal } from "./rows.ts";

const latencyMs = 20;
const payloadBytes = 256;
const historyMax = 10_000;
/** Allowed bytes of the search for each doubling of the history: three parts of a digest. */
const bytesPerDoubling = 32;

/** The goals of the figures. */
export function reconcileGoalOf(figure: string): Goal {
  return { goal: figure === "reconcile-equal-bytes" ? 64 : 1.5 };
}

/** Compares equal histories, and histories that differ in some messages, with one origin and with 5,000. */
export function reconcileRun(randomSeed: number): Values {
  const values: Record<string, number> = {};
  for (const origins of [1, 5_000]) {
    for (const missing of [0, 1, 10, 100, 1_000]) {
      const { bytes, repairBytes } = compare(randomSeed, origins, missing);
      if (missing === 0) values["reconcile-equal-bytes"] = Math.max(values["reconcile-equal-bytes"] ?? 0, bytes);
      else {
        const search = bytesPerDoubling * Math.log2(historyMax);
        values[`reconcile-ratio-${missing}-of-${origins}-origins`] = (bytes - search) / repairBytes;
      }
    }
  }
  return values;
}

/** Compares two peers, one of which lacks some random messages, until their histories are equal. */
function compare(randomSeed: number, origins: number, missing: number): { bytes: number; repairBytes: number } {
  const random = seededRandom(randomSeed);
  const batches = published(random, origins);
  // Lost messages are spread over the history. An absence leaves a continuous gap.
  const isAbsence = missing >= 1_000;
  const lacking = new Set(isAbsence ? batches.slice(-missing) : sample(random, batches, missing));
  const world = new ReconcileWorld(randomSeed, latencyMs);
  const [whole, other] = [world.start(), world.start()];
  for (const batch of batches) {
    whole.take(world.now, batch);
    if (!lacking.has(batch)) other.take(world.now, batch);
  }
  const repairBytes = [...lacking]
    .map((batch) => encodeNative({ type: "repair", ageMs: 1_000, round: 2, batch }).length)
    .reduce((sum, length) => sum + length, 0);
  // Peers wait before they ask for a recent message, because it may still arrive by itself. So the messages are made
  // older.
  world.now += 10_000;
  world.connect(whole, other);
  world.run(1_400);
  if (other.history.size !== batches.length) throw new Error("the histories are not the same in the end");
  return { bytes: world.bytes, repairBytes };
}

function published(random: Random, origins: number): Batch[] {
  const batches: Batch[] = [];
  for (let origin = 0; origin < origins; origin++) {
    const digits = Array.from({ length: 8 }, () => random.below(0x1_0000).toString(16).padStart(4, "0")).join("");
    const id = parsePeerId(digits)!;
    for (let seq = 1; seq <= historyMax / origins; seq++) {
      const address = "10.0.0.1:5000" as Batch["address"];
      const head = { origin: id, epoch: 1_704_067_200_000, seq, publishedAt: 1_704_067_200_000, address };
      batches.push(new NewBatch(head, [{ topic: "t", payload: new Uint8Array(payloadBytes) }]));
    }
  }
  return batches;
}
