/** Parses the faults of `hearsay sim`: `50%@10s`, `3@20s`, `2@30s+5s`. */
import { InvalidArgumentError } from "commander";
import { clogMaxMs, inputCostMaxMs, peersMax, programsMax } from "../../../../sim/scenario/checks.ts";
import { misdeeds } from "../../../../sim/scenario/model.ts";
import {
  at,
  clog,
  corrupt,
  crash,
  type Fault,
  freeze,
  join,
  leave,
  loss,
  overload,
  partition,
  redial,
  reset,
  restart,
  type Step,
  slow,
  suspend,
  type Who,
} from "../../../../sim/scenario/scenario.ts";
import { swarmNames } from "../../../../sim/scenario/swarm.ts";
import { countValue, durationValue } from "../../options/values.ts";

/** A parsed fault: which peers it hits, when it starts, and how long it lasts. */
interface Timed {
  readonly who: Who;
  readonly atMs: number;
  readonly forMs: number | undefined;
}

const pattern = /^(\d+(?:\.\d+)?%|\d+)@([\d.]+ *[a-z]+)(?:\+([\d.]+ *[a-z]+))?$/i;
const duration = durationValue(0, 30 * 86_400_000);

/** Parses a share from 0 to 1: `5%` or `0.05`. */
export function rateValue(text: string): number {
  const match = /^(\d+(?:\.\d+)?)(%?)$/.exec(text);
  const rate = match === null ? Number.NaN : Number(match[1]) / (match[2] === "%" ? 100 : 1);
  if (!(rate >= 0 && rate <= 1)) throw new InvalidArgumentError("Expected a percentage from 0% to 100%.");
  return rate;
}

function timed(text: string): Timed {
  const match = pattern.exec(text);
  if (match === null)
    throw new InvalidArgumentError("Expected an amount and a time, such as 3@10s, 50%@10s or 2@10s+5s.");
  const [, amount, time, length] = match as unknown as [string, string, string, string | undefined];
  const who = amount.endsWith("%") ? { share: rateValue(amount) } : { count: countValue(0, peersMax)(amount) };
  return { who, atMs: duration(time), forMs: length === undefined ? undefined : duration(length) };
}

function wholeCount({ who }: Timed): number {
  if ("count" in who) return who.count;
  throw new InvalidArgumentError("Expected a number of peers, not a percentage.");
}

/** Parser of an option that can be repeated. Each value adds a step. */
type StepsParser = (text: string, before?: readonly Step[]) => readonly Step[];

function simple(fault: (one: Timed) => Fault): StepsParser {
  return (text, before = []) => {
    const one = timed(text);
    return [...before, at(one.atMs, fault(one))];
  };
}

/** Parser of a fault without a duration. */
function momentary(fault: (one: Timed) => Fault): StepsParser {
  return simple((one) => fault(atOnce(one)));
}

function atOnce(one: Timed): Timed {
  if (one.forMs === undefined) return one;
  throw new InvalidArgumentError("This fault has no duration: expected an amount and a time, such as 3@10s.");
}

/** The parsers of the fault options. Faults at the same time happen in this order. */
export const faultValues = {
  kill: momentary(({ who }) => crash(who)),
  freeze: simple(({ who, forMs = 5_000 }) => freeze(who, forMs)),
  restart: momentary((one) => restart(wholeCount(one))),
  join: momentary((one) => join(wholeCount(one))),
  leave: momentary(({ who }) => leave(who)),
  partition: simple(({ who, forMs }) => partition(who, forMs)),
  deafen: simple(({ who, forMs = 20_000 }) => loss(1, forMs, who)),
  suspend: simple(({ who, forMs = 20_000 }) => suspend(who, forMs)),
  clog: simple(({ who, forMs = 5_000 }) => {
    if (forMs > clogMaxMs) throw new InvalidArgumentError("This fault can last 120s at most.");
    return clog(who, forMs);
  }),
  slow: slowValue,
  overload: overloadValue,
  redial: momentary(({ who }) => redial(who)),
  reset: momentary(({ who }) => reset(who)),
  corrupt: corruptValue,
} as const;

/** Parses `--slow`: `20ms:2@10s+10s`. */
function slowValue(text: string, before: readonly Step[] = []): readonly Step[] {
  const [cost, rest] = text.split(":", 2) as [string, string | undefined];
  const match = /^(\d+(?:\.\d+)?)ms$/.exec(cost);
  if (match === null || rest === undefined || Number(match[1]) > inputCostMaxMs) {
    throw new InvalidArgumentError("Expected a delay, a colon, an amount and a time, such as 20ms:2@10s+5s.");
  }
  const { who, atMs, forMs = 10_000 } = timed(rest);
  return [...before, at(atMs, slow(who, Number(match[1]), forMs))];
}

/** Parses `--overload`: `64:100%@10s+10s`. */
function overloadValue(text: string, before: readonly Step[] = []): readonly Step[] {
  const [programs, rest] = text.split(":", 2) as [string, string | undefined];
  if (rest === undefined) {
    throw new InvalidArgumentError(
      "Expected a number of programs, a colon, an amount and a time, such as 64:100%@10s+5s.",
    );
  }
  const { who, atMs, forMs = 10_000 } = timed(rest);
  return [...before, at(atMs, overload(countValue(0, programsMax)(programs), forMs, who))];
}

const byteUnits: Readonly<Record<string, number>> = {
  B: 1,
  kB: 1e3,
  MB: 1e6,
  GB: 1e9,
  kbit: 125,
  Mbit: 125_000,
  Gbit: 125_000_000,
};

/** Parses `--bandwidth`: `100kB/s` or `10Mbit/s`. Returns bytes a second. */
export function bandwidthValue(text: string): number {
  const match = /^(\d+(?:\.\d+)?) *([kMG]?B|[kMG]bit)\/s$/.exec(text);
  const bytesPerS = match === null ? 0 : Number(match[1]) * byteUnits[match[2]!]!;
  if (bytesPerS < 1 || bytesPerS > Number.MAX_SAFE_INTEGER)
    throw new InvalidArgumentError("Expected bytes or bits per second, such as 100kB/s or 10Mbit/s.");
  return bytesPerS;
}

/** Parses `--corrupt`: `false-accuser:1@5s`. */
function corruptValue(text: string, before: readonly Step[] = []): readonly Step[] {
  const [kind, rest] = text.split(":", 2) as [string, string | undefined];
  const misdeed = misdeeds.find((one) => one === kind);
  if (misdeed === undefined || rest === undefined) {
    throw new InvalidArgumentError(
      `Expected one of ${misdeeds.join(", ")}, a colon, an amount and a time, such as flooder:1@5s.`,
    );
  }
  const { who, atMs } = atOnce(timed(rest));
  return [...before, at(atMs, corrupt(who, misdeed))];
}

/** Parses `--without`: the name of a fault that random scenarios use. */
export function withoutValue(text: string, others: readonly string[] = []): readonly string[] {
  if (!(swarmNames as readonly string[]).includes(text))
    throw new InvalidArgumentError(`Expected one of ${swarmNames.join(", ")}.`);
  return [...others, text];
}

/** The steps that the fault options have given, by the name of the option. */
export type FaultOptions = { readonly [Name in keyof typeof faultValues]?: readonly Step[] };
