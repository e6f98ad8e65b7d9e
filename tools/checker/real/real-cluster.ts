/** Real processes on loopback as a back end of the checker. */

import { type ChildProcess, fork } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { freePorts } from "../../../test/support/ports.ts";
import { clockAheadMsOf } from "../common/clocks.ts";
import type { Cluster } from "../common/cluster.ts";
import { History } from "../common/history.ts";
import type { Entry } from "../common/lines.ts";
import { keepsAddress, type Outage, type Plan, type Step } from "../common/plan.ts";
import { type CheckReport, peerChecks, runPlan } from "../common/run.ts";
import { diskFaultsOf } from "../queues/disk.ts";
import { queueChecks } from "../queues/phases.ts";
import { mountsDirectory } from "../queues/volumes.ts";
import type { Tally } from "../report.ts";
import { publicIpOf } from "./firewall.ts";
import { HistoryFile, monotonicMs } from "./history-file.ts";
import type { Instruction, ProcessSettings } from "./process.ts";
import { RealDisk } from "./real-disk.ts";

const host = "127.0.0.1";
/** What the checks assume of loopback. All processes share a few cores, and encrypt what they send. */
const loopbackBytesPerS = 12_500_000;
const firewallFaults: readonly Step["do"][] = ["partition", "cut", "reset"];

/** What the processes run. */
export interface Programs {
  /** The bundle of `process.ts`, in a project that has the package installed. */
  readonly script: string;
  /** Every second process runs this release. */
  readonly release?: { readonly version: string; readonly library: string };
}

/** Runs a plan in real processes, with a secret. Without a queue, a machine that is cut off is frozen instead. */
export async function runInProcesses(plan: Plan, programs: Programs): Promise<CheckReport & Tally> {
  const onLoopback = (step: Step): Step[] => {
    if (!("forMs" in step)) return [step];
    if (plan.queue !== undefined && [...firewallFaults, "full-disk", "clock", "skip"].includes(step.do)) return [step];
    // The checks treat an outage with `others` as a network fault, during which the process keeps running.
    const { others: _others, ...rest } = { others: undefined, ...step };
    return ["freeze", "suspend", "partition"].includes(step.do) ? [{ ...rest, do: "freeze" }] : [];
  };
  const slots = plan.slots.map((slot) => ({ ...slot, isBehindNat: false }));
  const ports = await freePorts(slots.length + plan.seeds);
  const steps = plan.steps.flatMap(onLoopback);
  const cluster = new RealCluster({ ...plan, bytesPerS: loopbackBytesPerS, slots, steps }, programs, ports);
  // A stopped process would not notice that its parent has gone.
  process.on("exit", cluster.close);
  try {
    await cluster.startSeeds();
    return await runPlan<Tally>(cluster, cluster.history.plan.queue === undefined ? peerChecks : queueChecks);
  } finally {
    process.off("exit", cluster.close);
    cluster.close();
  }
}

class RealCluster implements Cluster {
  readonly history: History;
  readonly diskFaults = diskFaultsOf((volume) => this.#diskOf(volume));
  readonly #programs: Programs;
  /** One for each slot, then one for each seed. */
  readonly #addresses: readonly string[];
  readonly #hasFirewalls: boolean;
  readonly #folder: string;
  readonly #file: HistoryFile;
  readonly #startedAt = monotonicMs();
  readonly #shared = { network: `check-${randomBytes(6).toString("hex")}`, secret: randomBytes(24).toString("hex") };
  readonly #peers: ChildProcess[] = [];
  #seeds: ChildProcess[] = [];
  #outages: readonly Outage[] = [];

  constructor(plan: Plan, programs: Programs, ports: readonly number[]) {
    this.history = new History(plan);
    this.#programs = programs;
    this.#hasFirewalls =
      plan.steps.some((step) => firewallFaults.includes(step.do)) ||
      plan.slots.some(({ bytesPerS }) => bytesPerS !== undefined);
    const ipOf = (index: number): string =>
      this.#hasFirewalls && index < plan.slots.length ? publicIpOf(index) : host;
    this.#addresses = ports.map((port, index) => `${ipOf(index)}:${port}`);
    this.#folder = mkdtempSync(join(dirname(programs.script), "run-"));
    this.#file = new HistoryFile(join(this.#folder, "history"), this.#startedAt);
  }

  get now(): number {
    return monotonicMs() - this.#startedAt;
  }

  async startSeeds(): Promise<void> {
    const addresses = this.#addresses.slice(this.history.plan.slots.length);
    this.#seeds = addresses.map((address) =>
      this.#fork(0, { library: "hearsay", seed: { ...this.#shared, listen: listenOn(address) } }),
    );
    await Promise.all(this.#seeds.map((seed) => Promise.race([once(seed, "message"), once(seed, "close")])));
  }

  record(process: number, entry: Entry): void {
    this.#file.append(process, entry);
    this.#read();
  }

  spawn(slot: number, volume: number): void {
    const { plan } = this.history;
    const { isForeign, keepsIdentity, maxPauseMs, zone, peers, aloneUntilMs = 0 } = plan.slots[slot]!;
    const number = this.#peers.length + 1;
    const release = (number + plan.randomSeed) % 2 === 0 ? this.#programs.release : undefined;
    const peer = {
      ...this.#shared,
      listen: keepsAddress(plan, slot) ? listenOn(this.#addresses[slot]!) : { host },
      peers: this.#addresses.slice(0, plan.contacts),
      seeds: this.#addresses.slice(plan.slots.length),
      ...(peers && { peers: peers.flatMap((other) => (other === slot ? [] : this.#addresses[other]!)), seeds: [] }),
      ...(this.now < aloneUntilMs && { listen: { host }, peers: [], seeds: [] }),
      ...(mountsDirectory(plan.slots[slot]!) && { dataDir: this.#diskOf(volume).path }),
      ...(isForeign && { network: `${this.#shared.network}-staging`, peers: [], seeds: [] }),
      tags: { slot: `${slot}` },
      ...(maxPauseMs !== undefined && { maxPauseMs }),
      ...(zone !== undefined && { zone }),
      ...(keepsIdentity && { identity: join(this.#folder, `identity-${slot}.pem`) }),
    };
    const [library, history] = [release?.library ?? "hearsay", join(this.#folder, "history")];
    this.record(number, { event: "spawned", slot, release: release?.version, volume });
    this.#peers.push(
      this.#fork(number, {
        library,
        peer,
        number,
        release: release?.version,
        slot,
        plan: {
          slots: plan.slots,
          ...(plan.queue && { queue: plan.queue }),
          ...(plan.features && { features: plan.features }),
        },
        clockAheadMs: clockAheadMsOf(this.history, slot, this.#outages),
        hasFirewall: this.#hasFirewalls,
        history,
        startedAt: this.#startedAt,
      }),
    );
  }

  sendCommand(process: number, command: Instruction): void {
    // Sending fails if the process has just ended, which is recorded elsewhere.
    this.#peers[process - 1]!.send(command, () => {});
  }

  kill(process: number): void {
    this.#peers[process - 1]!.kill("SIGKILL");
  }

  setOutages(outages: readonly Outage[]): void {
    this.#outages = outages;
    for (const slot of this.history.plan.slots.keys())
      this.#diskOf(slot).setFull(outages.some((one) => one.do === "full-disk" && one.slot === slot));
    for (const { number, spawned } of this.history.processes) {
      const isFrozen = outages.some((one) => one.do === "freeze" && one.slot === spawned.slot);
      this.sendCommand(number, {
        do: "outages",
        outages,
        clockAheadMs: clockAheadMsOf(this.history, spawned.slot, outages),
      });
      this.#peers[number - 1]!.kill(isFrozen ? "SIGSTOP" : "SIGCONT");
    }
  }

  async advance(forMs: number): Promise<void> {
    await sleep(forMs);
    this.#read();
  }

  readonly close = (): void => {
    for (const child of [...this.#peers, ...this.#seeds]) child.removeAllListeners("close").kill("SIGKILL");
    this.#file.close();
  };

  #diskOf(volume: number): RealDisk {
    return new RealDisk(join(this.#folder, `data-${volume}`));
  }

  #read(): void {
    for (const line of this.#file.read()) this.history.add(line);
  }

  /** @param number - 0 for a seed */
  #fork(number: number, settings: ProcessSettings): ChildProcess {
    const child = fork(this.#programs.script, [JSON.stringify(settings)], {
      execArgv: [],
      env: {},
      stdio: ["ignore", "ignore", "pipe", "ipc"],
    });
    let errors = "";
    child.stderr!.on("data", (text) => {
      errors = (errors + text).slice(-2_000);
    });
    child.on("close", (code, signal) => {
      this.#read();
      const { killed, closed } = this.history.processes[number - 1] ?? {};
      const isExpected = (killed && signal === "SIGKILL") || (closed && code === 0);
      this.record(
        number,
        isExpected
          ? { event: "exited" }
          : { event: "failure", text: `a process ended with ${signal ?? code}: ${errors}` },
      );
    });
    return child;
  }
}

function listenOn(address: string): { host: string; port: number } {
  return { host, port: Number(address.split(":")[1]) };
}
