/** Turns a simulated run into a sequence of records. Two builds behave alike if their records are equal. */

type Sources = typeof import("../../../src/sim/index.ts") &
  typeof import("../common/draw-plan.ts") &
  typeof import("../queues/draw-plan.ts") &
  typeof import("../simulate.ts") &
  typeof import("../../../src/protocol/wire/native.ts") &
  typeof import("../../../src/protocol/wire/native/messages.ts");

/** What a build must export to be recorded. */
export const simulatorExports = [
  "runScenario",
  "swarmScenario",
  "simulate",
  "drawPlan",
  "drawQueuePlan",
  "FrameWriter",
  "codecs",
] as const;

/** The loaded bundle of one build. */
export type Simulator = Pick<Sources, (typeof simulatorExports)[number]>;

/** The swarm's scenarios exercise the core. The checker's plans add the API (`peers`) and durable queues (`queues`). */
export const recordedWorkloads = ["swarm", "peers", "queues"] as const;

/** Identifies one deterministic run. */
export interface Run {
  readonly workload: (typeof recordedWorkloads)[number];
  readonly randomSeed: number;
}

/** Performs a run, and passes each record to `write`. */
export async function record(simulator: Simulator, run: Run, write: (record: string) => void): Promise<void> {
  if (run.workload === "swarm") return recordScenario(simulator, run.randomSeed, write);
  const draw = run.workload === "peers" ? simulator.drawPlan : simulator.drawQueuePlan;
  const { hash, history, violations } = await simulator.simulate(draw(run.randomSeed));
  for (const line of history.lines) write(toJson(line));
  write(`hash of all inputs ${hash}, ${violations.length} violations`);
}

function recordScenario(simulator: Simulator, randomSeed: number, write: (record: string) => void): void {
  const writer = new simulator.FrameWriter();
  const encode = (message: { readonly type: string }): string => {
    // Both dialects have a message type `gossip`. Only the native one has a batch.
    const isNative = message.type in simulator.codecs && (message.type !== "gossip" || "batch" in message);
    if (!isNative) return toJson(message);
    writer.add(message as Parameters<typeof writer.add>[0]);
    return [writer.take()].flat().map(toHex).join("");
  };
  const { hash, violations } = simulator.runScenario(simulator.swarmScenario(randomSeed), {
    trace: (line) => write(toJson(line)),
    departed: ({ sentAt, from, to, message }) => write(`${sentAt} ${from} > ${to} ${message.type} ${encode(message)}`),
  });
  write(`hash of all inputs ${hash}, ${violations.length} violations`);
}

function toJson(value: unknown): string {
  return JSON.stringify(value, (_key, field) => (field instanceof Uint8Array ? toHex(field) : field));
}

function toHex(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("hex");
}
