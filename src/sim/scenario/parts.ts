/**
 * The defaults of a scenario, and the functions that make its steps. Nothing here checks its arguments, so a web page
 * with fixed scenarios can describe them without loading the checks.
 */
import type { Bandwidth, Fault, LatencyModel, Misdeed, NetworkModel, Scenario, Step, Who, Workload } from "./model.ts";

/** Defaults of a scenario. */
export const scenarioDefaults: Scenario = {
  name: "scenario",
  randomSeed: 1,
  peers: 10,
  seeds: 3,
  joinEveryMs: 50,
  forMs: 60_000,
  calmMs: 20_000,
  network: { latency: { kind: "uniform", minMs: 10, maxMs: 50 }, lossRate: 0 },
  workload: { everyMs: 1_000, bytes: 64, from: "random" },
  config: {},
  steps: [],
};

/** A scenario with optional fields, also within the network and the workload. */
export type ScenarioParts = Partial<Omit<Scenario, "network" | "workload">> & {
  /** Changes to the default network. */
  readonly network?: Partial<NetworkModel>;
  /** Changes to the default workload. */
  readonly workload?: Partial<Workload>;
};

/** Fills in the defaults. Unlike `scenario`, it neither checks the result nor sorts its steps. */
export function withDefaults(parts: ScenarioParts): Scenario {
  const steps = [...(parts.steps ?? [])];
  const network = { ...scenarioDefaults.network, ...parts.network };
  const workload = { ...scenarioDefaults.workload, ...parts.workload };
  return { ...scenarioDefaults, ...parts, network, workload, steps };
}

/** Makes a step that carries out a fault or another action at this time. */
export function at(atMs: number, fault: Fault): Step {
  return { ...fault, atMs };
}

/** Selects this number of random peers. */
export function count(number: number): Who {
  return { count: number };
}

/** Selects a random share of the peers, 0 to 1. */
export function share(part: number): Who {
  return { share: part };
}

/** Selects the peers with these numbers, which count from 1 in the order of starting. */
export function these(...peers: readonly number[]): Who {
  return { peers };
}

/** Processes end at once. {@link Fault} describes all actions below in detail. */
export function crash(who: Who): Fault {
  return { do: "crash", who };
}

/** Ended peers start again. By default, they keep their identity and address. They have lost their history. */
export function restart(
  number: number,
  how: Partial<Omit<Extract<Fault, { do: "restart" }>, "do" | "count">> = {},
): Fault {
  return { do: "restart", count: number, identity: "same", address: "same", clockBackMs: 0, ...how };
}

/** Processes stop for some time. */
export function freeze(who: Who, forMs: number): Fault {
  return { do: "freeze", who, forMs };
}

/** Machines stop for some time, and continue with their memory. */
export function suspend(who: Who, forMs: number): Fault {
  return { do: "suspend", who, forMs };
}

/** Slows processes down for some time, so that each input takes `msPerInput`. */
export function slow(who: Who, msPerInput: number, forMs: number): Fault {
  return { do: "slow", who, msPerInput, forMs };
}

/**
 * Runs competing CPU-bound programs on the machines of these peers, or of all peers. The scenario needs `processors`.
 */
export function overload(programs: number, forMs: number, who?: Who): Fault {
  return who === undefined ? { do: "overload", programs, forMs } : { do: "overload", who, programs, forMs };
}

/** The clocks of processes jump ahead. */
export function jump(who: Who, byMs: number): Fault {
  return { do: "jump", who, byMs };
}

/** These peers and the others are cut off from each other, for some time or until `heal`. */
export function partition(who: Who, forMs?: number): Fault {
  return forMs === undefined ? { do: "partition", who } : { do: "partition", who, forMs };
}

/** Cuts paths in one direction. */
export function cut(from: Who, to: Who): Fault {
  return { do: "cut", from, to };
}

/** Opens all paths. */
export function heal(): Fault {
  return { do: "heal" };
}

/**
 * Paths hold their packets back for some time: all paths to and from these peers, or only those from `who` to `to`.
 * That time is at most two minutes.
 */
export function clog(who: Who, forMs: number, to?: Who): Fault {
  return to === undefined ? { do: "clog", who, forMs } : { do: "clog", who, to, forMs };
}

/** Limits the upload of these peers, or of all, for some time. */
export function bandwidth(limits: Bandwidth, forMs: number, who?: Who): Fault {
  return who === undefined ? { do: "bandwidth", forMs, ...limits } : { do: "bandwidth", who, forMs, ...limits };
}

/** Changes the latency for some time. */
export function latency(model: LatencyModel, forMs: number): Fault {
  return { do: "latency", latency: model, forMs };
}

/** All links of these peers break. */
export function reset(who: Who): Fault {
  return { do: "reset", who };
}

/** Peers dial their neighbors again. */
export function redial(who: Who): Fault {
  return { do: "redial", who };
}

/** Peers publish this number of messages at once. `bytes` is the size of each. */
export function publish(who: Who, messages: number, bytes: number): Fault {
  return { do: "publish", who, messages, bytes };
}

/** Peers change their tags. */
export function tag(who: Who): Fault {
  return { do: "tag", who };
}

/** Packets are lost for some time, everywhere or on their way to some peers. */
export function loss(rate: number, forMs: number, to?: Who): Fault {
  return to === undefined ? { do: "loss", rate, forMs } : { do: "loss", rate, forMs, to };
}

/** New peers join. */
export function join(number: number): Fault {
  return { do: "join", count: number };
}

/** Peers leave gracefully. */
export function leave(who: Who): Fault {
  return { do: "leave", who };
}

/** Peers become hostile. */
export function corrupt(who: Who, misdeed: Misdeed): Fault {
  return { do: "corrupt", who, misdeed };
}
