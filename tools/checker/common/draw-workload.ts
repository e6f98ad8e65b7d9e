/** Generates calls of all kinds, in bursts and sequences. */
import { smallNetworkMax } from "../../../src/protocol/core/model/members.ts";
import type { Dice } from "./dice.ts";
import {
  type Call,
  type CallKind,
  messageKinds,
  type Plan,
  requestKinds,
  type Script,
  type Step,
  writeKinds,
} from "./plan.ts";

const payloadMaxBytes = 1_048_576;

/** Draws the calls for a plan that has only faults. Half of them are placed close to a fault, where races happen. */
export function drawWorkload(dice: Dice, plan: Plan, mayCrash: boolean): Step[] {
  const [slots, faults] = [plan.slots.length, plan.steps];
  const calls = new CallGenerator(dice, slots, mayCrash);
  const edges = faults.flatMap((fault) => [fault.atMs, fault.atMs + ("forMs" in fault ? fault.forMs : 0)]);
  const endMs = Math.max(10_000, ...edges) + 3_000;
  const group = (): Step[] => {
    const spreadMs = dice.pick([10, 200, 2_000]);
    const isAtFault = edges.length > 0 && dice.oneIn(2);
    const startMs = isAtFault ? dice.pick(edges) + dice.between(-spreadMs, spreadMs) : dice.between(0, endMs);
    const slot = dice.between(0, slots - 1);
    const stages = dice.oneIn(2) ? [[calls.next()]] : dice.repeat(1, 2, () => dice.repeat(1, 2, () => calls.next()));
    // The same calls again, while the first ones are still in transit.
    const everyMs = dice.between(1, dice.pick([8 * plan.latencyMaxMs, 8 * plan.latencyMaxMs, 100]));
    return dice.repeat(dice.between(1, 2), dice.pick([2, 2, 4]), (index) => ({
      atMs: startMs + index * everyMs,
      slot,
      do: "calls",
      stages,
    }));
  };
  // Steady traffic that runs through a fault, to or from the affected process.
  const flow = (): Step[] => {
    const { atMs, slot: affected } = faults.length > 0 ? dice.pick(faults) : { atMs: dice.between(0, endMs), slot: 0 };
    const slot = dice.between(0, slots - 1);
    const call = calls.next();
    const isHeavy =
      call.kind === "poll" ||
      (call.bytes ?? 0) + (call.resultBytes ?? 0) > 100_000 ||
      (call.waitMs ?? 0) > 2_000 ||
      call.crashes;
    const [count, everyMs] = [isHeavy ? 3 : dice.between(8, 30), dice.pick([2, 20, 100, 500])];
    const stages = [[{ ...call, times: 1, ...("to" in call && slot !== affected && { to: affected }) }]];
    const startMs = Math.max(0, atMs - everyMs * dice.between(1, count));
    return dice.repeat(count, count, (index) => ({ atMs: startMs + index * everyMs, slot, do: "calls", stages }));
  };
  const isOverloaded = dice.oneIn(slots > smallNetworkMax ? 2 : 10);
  return [
    ...dice.repeat(calls.isFocused ? 2 : 12, 30, group),
    ...dice.repeat(2, 6, flow),
    isOverloaded ? overload(dice, slots, dice.pick([3_000, ...edges])) : [],
    dice.oneIn(20) ? missingService(slots, dice.between(0, endMs)) : [],
  ].flat();
}

/** Every process computes so much that its timers run late, while one publishes and one makes slow requests. */
function overload(dice: Dice, slots: number, startMs: number): Step[] {
  const calls: readonly Call[] = [
    { kind: "publish", computeMs: 150, allowAlone: true },
    { kind: "request", times: 3, waitMs: 1_000 },
  ];
  return calls.flatMap((call) => {
    const slot = dice.between(0, slots - 1);
    return dice.repeat(20, 40, (index): Step => ({ atMs: startMs + 160 * index, slot, do: "calls", stages: [[call]] }));
  });
}

/** All processes download at once, also from one whose uplink is slow. */
export function parallelDownloads(dice: Dice, slots: number): Step[] {
  const [atMs, slow] = [dice.between(3_000, 10_000), dice.between(0, slots - 1)];
  const bytesPerS = dice.pick([16_000, 32_000]);
  const stages = [[{ kind: "ask", resultBytes: Math.floor((15 * bytesPerS) / slots), timeoutMs: 30_000 }]] as const;
  return [
    { atMs, slot: slow, do: "bandwidth", bytesPerS, forMs: 20_000 },
    ...Array.from({ length: slots }, (_none, slot): Step => ({ atMs: atMs + 100, slot, do: "calls", stages })),
  ];
}

/** A process has a backlog of quick messages when slow requests arrive from another sender. */
export function competingBacklogs(dice: Dice, slots: number): Step[] {
  const [atMs, slot] = [dice.between(3_000, 10_000), dice.between(0, slots - 1)];
  const messages: Call = { kind: "send", to: (slot + 1) % slots, times: 100, computeMs: 3 };
  const questions: Call = { kind: "ask", times: 60, computeMs: 30, timeoutMs: 30_000 };
  return [
    { atMs, slot, do: "calls", stages: [[messages]] },
    { atMs: atMs + 100, slot: (slot + 2) % slots, do: "calls", stages: [[questions]] },
  ];
}

/** A job crashes each worker as soon as it starts, while the results of other jobs take several round trips. */
export function poisonAfterLargeResults(dice: Dice, slot: number): Step[] {
  const atMs = dice.between(1_000, 10_000);
  const large: Call = { kind: "job", resultBytes: 300_000, attempts: 2, times: 4 };
  return [{ atMs, slot, do: "calls", stages: [[large, { kind: "job", crashes: true, attempts: 4 }]] }];
}

/** All replicas keep requesting a service that does not exist. */
function missingService(slots: number, atMs: number): Step[] {
  const stages = [[{ kind: "poll", key: "request", waitMs: 6_000 }]] as const;
  return Array.from({ length: slots }, (_none, slot) => ({ atMs, slot, do: "calls", stages }));
}

class CallGenerator {
  readonly isFocused: boolean;
  readonly #dice: Dice;
  readonly #slots: number;
  readonly #kinds: readonly CallKind[];
  readonly #has: Readonly<Record<"large" | "compute" | "throw" | "crash" | "timeout", boolean>>;

  constructor(dice: Dice, slots: number, mayCrash: boolean) {
    this.#dice = dice;
    this.#slots = slots;
    const main = [...messageKinds, ...requestKinds];
    const weighted = main.flatMap((kind) => dice.repeat(1, dice.pick([2, 2, 12]), () => kind));
    // Other traffic often hides the effects of a bug, so some runs have only one or two kinds of calls.
    this.isFocused = dice.oneIn(2);
    this.#kinds = this.isFocused
      ? dice.repeat(1, 2, () => dice.pick([...main, "live", "stream", "job", "track"]))
      : [...weighted, ...writeKinds, "poll", "reload"];
    this.#has = {
      large: dice.oneIn(2),
      compute: !dice.oneIn(4),
      throw: dice.oneIn(2),
      crash: dice.oneIn(6) && mayCrash,
      timeout: dice.oneIn(3),
    };
  }

  next(): Call {
    const dice = this.#dice;
    const kind = dice.pick(this.#kinds);
    switch (kind) {
      case "poll":
        return { kind, waitMs: dice.pick([20, 20, 20, 4_000]) };
      case "reload":
        return { kind };
      case "set":
      case "delete":
      case "track":
      case "untrack":
        return { kind, key: this.#key(), bytes: dice.pick([1, 1, 16_384]) };
      case "request":
      case "ask":
      case "job":
      case "stream":
        return this.#request(kind);
      default:
        return this.#message(kind);
    }
  }

  #message(kind: CallKind): Call {
    const dice = this.#dice;
    const bytes = this.#bytes();
    const times = bytes <= 1_000 && dice.oneIn(4) ? dice.between(2, 30) : 1;
    return {
      kind,
      bytes,
      times,
      ...this.#script(),
      ...(kind === "send" || kind === "enqueue-to"
        ? { to: dice.between(0, this.#slots - 1) }
        : { allowAlone: !dice.oneIn(3) }),
      ...(bytes === payloadMaxBytes && dice.oneIn(3) && { inParts: true }),
    };
  }

  #request(kind: CallKind): Call {
    const dice = this.#dice;
    const [bytes, resultBytes] = [this.#bytes(), this.#bytes()];
    const isSmall = bytes + resultBytes <= 2_000;
    const call: Call = {
      kind,
      bytes,
      resultBytes,
      ...this.#script(),
      ...(this.#has.throw && dice.oneIn(12) && { refuses: true }),
      ...(this.#has.timeout && dice.oneIn(5) && { timeoutMs: dice.pick([5, 100, 1_000]) }),
    };
    if (kind === "stream") {
      const length = dice.between(1, isSmall ? 30 : 3);
      return {
        ...call,
        readMs: dice.pick([0, 20, 500, 1_500]),
        ...(dice.oneIn(2) ? { pieces: length } : { reads: length }),
      };
    }
    const isLong = kind === "job" && dice.oneIn(12);
    const crashes = kind !== "ask" && this.#has.crash && dice.oneIn(12);
    return {
      ...call,
      ...(isLong && { waitMs: dice.pick([7_000, 7_000, 30_000]), throws: 0 }),
      ...(crashes && { crashes }),
      ...(isSmall && !isLong && !crashes && dice.oneIn(5) && { times: dice.between(2, 10) }),
      ...(dice.oneIn(8) && { sendsFirst: dice.between(1, 6) }),
      ...(kind === "job" && { attempts: dice.between(1, 5) }),
      ...(kind === "request" && dice.oneIn(3) && { retry: true }),
      ...(kind === "request" && dice.oneIn(4) && { key: this.#key() }),
    };
  }

  #script(): Script {
    const dice = this.#dice;
    return {
      ...(this.#has.compute && dice.oneIn(3) && { computeMs: dice.pick([1, 5, 20, 50]) }),
      ...(dice.oneIn(3) && { waitMs: dice.between(1, dice.pick([20, 200, 2_000])) }),
      ...(this.#has.throw && dice.oneIn(6) && { throws: dice.between(1, 3) }),
    };
  }

  #bytes(): number {
    const dice = this.#dice;
    if (this.#has.large && dice.oneIn(this.isFocused ? 2 : 4))
      return dice.pick([16_385, 70_000, 300_000, payloadMaxBytes]);
    return dice.pick([0, 1, 1, 1_000]);
  }

  #key(): string {
    return this.#dice.pick(["a", "b", "c"]);
  }
}
