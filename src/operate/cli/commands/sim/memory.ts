/** Checks before a simulation whether it fits into memory. Otherwise it could fail after an hour. */
import { totalmem } from "node:os";
import { getHeapStatistics } from "node:v8";
import type { Scenario } from "../../../../sim/scenario/scenario.ts";
import { usageFailure } from "../../failure.ts";

/** Memory of a virtual peer without its member list, in bytes. Measured with 1,000 to 100,000 peers, and rounded up. */
const peerBytes = 60_000;
/** Memory of a member list entry, in bytes. Measured with 10,000 peers that have just joined. */
const entryBytes = 100;

/** Factor for the suggested memory limit, because garbage collection needs free memory. */
const reserve = 1.2;

const gigabyte = 1e9;

type Sized = Pick<Scenario, "peers" | "steps" | "config">;

/** Throws a usage failure if a scenario needs more memory than Node.js allows or the machine has. */
export function checkMemory(
  chosen: Sized,
  limits = { node: getHeapStatistics().heap_size_limit, machine: totalmem() },
): void {
  const peers = peersOf(chosen);
  const isFull = chosen.config.directory?.directory !== "neighbors";
  const bytes = peers * (peerBytes + (isFull ? peers * entryBytes : 0));
  if (bytes <= limits.node) return;
  const what = `${peers.toLocaleString("en")} peers need some ${Math.ceil(bytes / gigabyte).toLocaleString("en")} GB of memory`;
  if (bytes > limits.machine) {
    const help = isFull
      ? "use fewer peers, or --directory neighbors (config.directory.directory in a scenario)"
      : "use fewer peers";
    throw usageFailure(`${what}, and this machine has ${Math.floor(limits.machine / gigabyte)} GB: ${help}`);
  }
  const flag = `--max-old-space-size=${Math.ceil((bytes * reserve) / 2 ** 30) * 1_024}`;
  throw usageFailure(`${what}, more than the limit of Node.js: set NODE_OPTIONS=${flag}`);
}

/** The peers at the start and those that join later. */
function peersOf({ peers, steps }: Sized): number {
  return steps.reduce((count, step) => (step.do === "join" ? count + step.count : count), peers);
}
