/** Reads a scenario from a JSON file, and explains what is invalid. */

import * as z from "zod";
import { HearsayError } from "../../../../peer/api/errors.ts";
import { jsonExcess } from "../../../../peer/api/options/json-limits.ts";
import { readTextFileSync } from "../../../../peer/net/platform/text-file.ts";
import { peerConfig } from "../../../../protocol/core/config.ts";
import {
  messageMaxBytes,
  randomSeedMax,
  scenarioJsonLimits,
  scenarioMaxBytes,
} from "../../../../sim/scenario/checks.ts";
import { misdeeds } from "../../../../sim/scenario/model.ts";
import { type Scenario, type ScenarioParts, scenario } from "../../../../sim/scenario/scenario.ts";
import { orUsageFailure, usageFailure } from "../../failure.ts";

/** An array whose check ends at the first invalid item. `z.array` describes all of them, which can exhaust the heap. */
function listOf(item: z.ZodType, lengthMin = 0): z.ZodType<unknown[]> {
  return z
    .array(z.unknown())
    .min(lengthMin)
    .transform((values, context) => {
      for (const [index, input] of values.entries()) {
        const { data, error } = item.safeParse(input);
        values[index] = data;
        if (error === undefined) continue;
        const { message, path } = error.issues[0]!;
        context.issues.push({ code: "custom", message, path: [index, ...path], input, continue: true });
        break;
      }
      return values;
    });
}

const ms = z.number().int().min(0);
const rate = z.number().min(0).max(1);
const count = z.number().int().min(0).max(1_000_000);
const bytes = z.number().int().min(0).max(messageMaxBytes);
const who = z.union([
  z.strictObject({ count }),
  z.strictObject({ share: rate }),
  z.strictObject({ peers: listOf(z.number().int().min(1)) }),
]);
const latency = z.discriminatedUnion("kind", [
  z.strictObject({ kind: z.literal("constant"), ms: z.number().min(1) }),
  z.strictObject({ kind: z.literal("uniform"), minMs: z.number().int().min(1), maxMs: z.number().int().min(1) }),
  z.strictObject({ kind: z.literal("normal"), meanMs: z.number().min(1), deviationMs: z.number().min(0) }),
  z.strictObject({ kind: z.literal("log-normal"), medianMs: z.number().min(1), sigma: z.number().min(0).max(3) }),
  z.strictObject({ kind: z.literal("regions"), ms: listOf(listOf(z.number().min(0)), 1) }),
]);
const bytesPerS = z.number().min(1);
const limits = { linkBytesPerS: bytesPerS.optional(), peerBytesPerS: bytesPerS.optional() };
const atMs = ms;
const step = z.discriminatedUnion("do", [
  z.strictObject({ do: z.literal("crash"), who, atMs }),
  z.strictObject({
    do: z.literal("restart"),
    count,
    identity: z.enum(["same", "new"]).default("same"),
    address: z.enum(["same", "new"]).default("same"),
    clockBackMs: ms.default(0),
    atMs,
  }),
  z.strictObject({ do: z.literal("freeze"), who, forMs: ms, atMs }),
  z.strictObject({ do: z.literal("suspend"), who, forMs: ms, atMs }),
  z.strictObject({ do: z.literal("slow"), who, msPerInput: z.number().min(0), forMs: ms, atMs }),
  z.strictObject({ do: z.literal("overload"), who: who.optional(), programs: count, forMs: ms, atMs }),
  z.strictObject({ do: z.literal("jump"), who, byMs: ms, atMs }),
  z.strictObject({ do: z.literal("partition"), who, forMs: ms.optional(), atMs }),
  z.strictObject({ do: z.literal("cut"), from: who, to: who, atMs }),
  z.strictObject({ do: z.literal("heal"), atMs }),
  z.strictObject({ do: z.literal("clog"), who, to: who.optional(), forMs: ms, atMs }),
  z.strictObject({ do: z.literal("loss"), rate, to: who.optional(), forMs: ms, atMs }),
  z.strictObject({ do: z.literal("latency"), latency, forMs: ms, atMs }),
  z.strictObject({ do: z.literal("bandwidth"), who: who.optional(), ...limits, forMs: ms, atMs }),
  z.strictObject({ do: z.literal("reset"), who, atMs }),
  z.strictObject({ do: z.literal("redial"), who, atMs }),
  z.strictObject({ do: z.literal("join"), count, atMs }),
  z.strictObject({ do: z.literal("leave"), who, atMs }),
  z.strictObject({ do: z.literal("publish"), who, messages: count, bytes, atMs }),
  z.strictObject({ do: z.literal("tag"), who, atMs }),
  z.strictObject({
    do: z.literal("corrupt"),
    who,
    misdeed: z.enum(misdeeds),
    atMs,
  }),
]);

const file = z.strictObject({
  name: z.string().optional(),
  randomSeed: z.number().int().min(0).max(randomSeedMax).optional(),
  peers: z.number().int().min(1).max(1_000_000).optional(),
  seeds: z.number().int().min(0).max(50).optional(),
  joinEveryMs: ms.optional(),
  forMs: ms.optional(),
  calmMs: ms.optional(),
  network: z
    .strictObject({ latency, lossRate: rate, bandwidth: z.strictObject(limits), undialableShare: rate })
    .partial()
    .optional(),
  processors: z
    .strictObject({ cores: z.union([count, z.literal("each")]), costs: z.record(z.string(), z.number()).optional() })
    .optional(),
  workload: z
    .strictObject({
      everyMs: ms,
      bytes,
      from: z.enum(["random", "one"]),
      messagesMax: count,
      atOnceMax: count,
      shareEveryMs: ms,
      unretainedEveryMs: ms,
    })
    .partial()
    .optional(),
  config: z.record(z.string(), z.unknown()).optional(),
  steps: listOf(step).optional(),
});

/**
 * Reads the scenario of a file. Missing fields have defaults.
 *
 * @param randomSeed - replaces the number in the file
 * @throws {@link Failure} that says where the file is invalid, and why
 */
export function readScenario(path: string, randomSeed?: number): Scenario {
  const text = orUsageFailure(`cannot read the scenario ${path}`, () => readTextFileSync(path, scenarioMaxBytes));
  const excess = jsonExcess(text, scenarioJsonLimits);
  if (excess !== undefined) throw usageFailure(`the scenario ${path} ${excess}`);
  const content: unknown = orUsageFailure(`the scenario ${path} is not JSON`, () => JSON.parse(text));
  const read = file.safeParse(content);
  if (read.success) {
    const parts = read.data as ScenarioParts;
    return rangeChecked(() => {
      const whole = scenario(randomSeed === undefined ? parts : { ...parts, randomSeed });
      peerConfig(whole.config);
      return whole;
    }, `the scenario ${path}: `);
  }
  const [issue] = read.error.issues;
  const place = issue?.path.join(".") ?? "";
  throw usageFailure(
    `the scenario ${path}${place === "" ? "" : `, at ${place}`}: ${issue?.message ?? "it is not a scenario"}`,
  );
}

/** Turns a RangeError or an unknown option into a usage failure, whose message begins with `place`. */
export function rangeChecked<Result>(make: () => Result, place = ""): Result {
  try {
    return make();
  } catch (error) {
    const isWrongUse = error instanceof RangeError || (error instanceof HearsayError && error.code === "bad-option");
    throw isWrongUse ? usageFailure(place + error.message) : error;
  }
}
