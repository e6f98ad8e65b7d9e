/** Checks a scenario, and names the first value that is out of its range. */
import type { JsonLimits } from "../../peer/api/options/json-limits.ts";
import { checkProcessors } from "../processors/model.ts";
import type { Fault, LatencyModel, Scenario, Who } from "./model.ts";
import { checkFields } from "./unknown-fields.ts";

/** Maximum number of peers at the start, or in one step. */
export const peersMax = 1_000_000;
/** Largest random seed, because the random generator takes 32 bits. */
export const randomSeedMax = 2 ** 32 - 1;
/** Maximum number of seeds in a scenario. */
export const seedsMax = 50;
/** Upper limit for every duration: thirty days. */
export const longestMs = 30 * 86_400_000;
/** Longest clog. A real kernel would give up its links after this time. */
export const clogMaxMs = 120_000;
/** Longest time that an input of a slow process takes, in milliseconds. */
export const inputCostMaxMs = 10_000;
/** Maximum number of competing programs on a machine. */
export const programsMax = 1_000_000;
/** Largest payload of a message in a scenario. */
export const messageMaxBytes = 1_048_576;
/** Maximum number of messages in one step. */
export const burstMax = 1_000_000;
/** Largest scenario in a file or a URL. */
export const scenarioMaxBytes = 16_777_216;
/** Limits for the JSON of a scenario. Its fields are six levels deep, and this many values hold over 100,000 steps. */
export const scenarioJsonLimits: JsonLimits = { depthMax: 64, valuesMax: 1_000_000, fieldsMax: 1_000 };

/** Throws a RangeError for the first value out of its range. It names a step by its index. */
export function checkScenario(scenario: Scenario): void {
  const { randomSeed, peers, seeds, joinEveryMs, forMs, calmMs, network, workload, steps } = scenario;
  checkFields(scenario);
  whole("randomSeed", randomSeed, 0, randomSeedMax);
  whole("peers", peers, 1, peersMax);
  whole("seeds", seeds, 0, seedsMax);
  whole("joinEveryMs", joinEveryMs, 0, longestMs);
  whole("forMs", forMs, 0, longestMs);
  whole("calmMs", calmMs, 0, longestMs);
  within("network.lossRate", network.lossRate, 0, 1);
  within("network.undialableShare", network.undialableShare ?? 0, 0, 0.9);
  checkLatency("network.latency", network.latency);
  checkBandwidth("network.bandwidth", network.bandwidth);
  if (scenario.processors !== undefined) checkProcessors(scenario.processors);
  whole("workload.everyMs", workload.everyMs, 0, longestMs);
  whole("workload.bytes", workload.bytes, 0, messageMaxBytes);
  if (workload.atOnceMax !== undefined) whole("workload.atOnceMax", workload.atOnceMax, 1, burstMax);
  if (workload.messagesMax !== undefined) whole("workload.messagesMax", workload.messagesMax, 0, burstMax);
  if (workload.shareEveryMs !== undefined) whole("workload.shareEveryMs", workload.shareEveryMs, 0, longestMs);
  whole("workload.unretainedEveryMs", workload.unretainedEveryMs ?? 0, 0, longestMs);
  for (const [index, step] of steps.entries()) {
    const place = `steps[${index}] (${step.do})`;
    whole(`${place}.atMs`, step.atMs, 0, longestMs);
    if (step.atMs > forMs) throw new RangeError(`${place}.atMs is after the end, forMs: ${forMs}`);
    if (step.do === "overload" && scenario.processors === undefined) {
      throw new RangeError(`${place} needs processors: without them, peers compute in no time`);
    }
    checkFault(place, step);
  }
}

function checkFault(place: string, fault: Fault): void {
  for (const name of ["who", "from", "to"] as const) {
    const who = (fault as { readonly [key in typeof name]?: Who })[name];
    if (who !== undefined) checkWho(`${place}.${name}`, who);
  }
  if ("forMs" in fault && fault.forMs !== undefined)
    whole(`${place}.forMs`, fault.forMs, 0, fault.do === "clog" ? clogMaxMs : longestMs);
  switch (fault.do) {
    case "restart":
      whole(`${place}.count`, fault.count, 0, peersMax);
      whole(`${place}.clockBackMs`, fault.clockBackMs, 0, longestMs);
      break;
    case "join":
      whole(`${place}.count`, fault.count, 0, peersMax);
      break;
    case "jump":
      whole(`${place}.byMs`, fault.byMs, 0, longestMs);
      break;
    case "slow":
      within(`${place}.msPerInput`, fault.msPerInput, 0, inputCostMaxMs);
      break;
    case "overload":
      whole(`${place}.programs`, fault.programs, 0, programsMax);
      break;
    case "loss":
      within(`${place}.rate`, fault.rate, 0, 1);
      break;
    case "latency":
      checkLatency(`${place}.latency`, fault.latency);
      break;
    case "bandwidth":
      checkBandwidth(place, fault);
      break;
    case "publish":
      whole(`${place}.messages`, fault.messages, 0, burstMax);
      whole(`${place}.bytes`, fault.bytes, 0, messageMaxBytes);
      break;
  }
}

function checkWho(place: string, who: Who): void {
  if ("count" in who) whole(`${place}.count`, who.count, 0, peersMax);
  else if ("share" in who) within(`${place}.share`, who.share, 0, 1);
  else for (const number of who.peers) whole(`${place}.peers`, number, 1, Number.MAX_SAFE_INTEGER);
}

function checkBandwidth(place: string, bandwidth: { linkBytesPerS?: unknown; peerBytesPerS?: unknown } = {}): void {
  for (const name of ["linkBytesPerS", "peerBytesPerS"] as const) {
    const value = bandwidth[name];
    if (value !== undefined) within(`${place}.${name}`, value as number, 1, Number.MAX_SAFE_INTEGER);
  }
}

function checkLatency(place: string, model: LatencyModel): void {
  switch (model.kind) {
    case "constant":
      within(`${place}.ms`, model.ms, 1, longestMs);
      break;
    case "uniform":
      whole(`${place}.minMs`, model.minMs, 1, longestMs);
      whole(`${place}.maxMs`, model.maxMs, model.minMs, longestMs);
      break;
    case "normal":
      within(`${place}.meanMs`, model.meanMs, 1, longestMs);
      within(`${place}.deviationMs`, model.deviationMs, 0, longestMs);
      break;
    case "log-normal":
      within(`${place}.medianMs`, model.medianMs, 1, longestMs);
      within(`${place}.sigma`, model.sigma, 0, 3);
      break;
    case "regions": {
      const { ms } = model;
      if (ms.length === 0 || ms.some((row) => row.length !== ms.length)) {
        throw new RangeError(`${place}.ms: the latencies between regions must be a square matrix`);
      }
      for (const row of ms) for (const value of row) within(`${place}.ms`, value, 0, longestMs);
    }
  }
}

function whole(place: string, value: number, min: number, max: number): void {
  if (Number.isInteger(value)) within(place, value, min, max);
  else throw new RangeError(`${place} must be a whole number, not ${value}`);
}

function within(place: string, value: number, min: number, max: number): void {
  if (!(value >= min && value <= max)) throw new RangeError(`${place} must be from ${min} to ${max}, not ${value}`);
}
