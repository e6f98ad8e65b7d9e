/** Carries out the steps of a plan, and restarts processes as systemd or Kubernetes would. */
import type { Cluster } from "./cluster.ts";
import type { ProcessRecord } from "./history.ts";
import { type DiskFault, type Ending, keepsAddress, type Outage, type Step } from "./plan.ts";

/** The delay before the restart of a process that its own handler has crashed. */
const restartMs = 300;
/** How often the supervisor looks for processes that have exited. */
const pollMs = 50;

/** Starts and ends the processes of one run, and begins and ends its outages. */
export class Supervisor {
  readonly #cluster: Cluster;
  readonly #steps: Step[];
  /** The newest process of each slot. */
  readonly #current = new Map<number, ProcessRecord>();
  /** When slots get their next process. */
  readonly #starts: Map<number, number>;
  /** When the outages that are in effect end. */
  readonly #outages = new Map<Outage, number>();
  /** Outages that will recur during their recovery, and when they ended. */
  readonly #remissions = new Map<Outage, number>();
  /** The volume that each slot's next process mounts. */
  readonly #volumes: number[];

  constructor(cluster: Cluster) {
    const { steps, slots } = cluster.history.plan;
    this.#cluster = cluster;
    this.#steps = steps.toSorted((one, other) => one.atMs - other.atMs);
    this.#starts = new Map(slots.map(({ startMs = 0 }, slot) => [slot, startMs]));
    this.#volumes = slots.map(({ volume }, slot) => volume ?? slot);
  }

  /** Whether no slot waits for a process. */
  get isSteady(): boolean {
    return this.#starts.size === 0;
  }

  /** Runs until all steps are done, and all outages are over. */
  async play(): Promise<void> {
    while (this.#steps.length + this.#outages.size + this.#remissions.size > 0 && !this.#hasFailed)
      await this.advance(pollMs);
  }

  async advance(forMs: number): Promise<void> {
    const cluster = this.#cluster;
    const endMs = cluster.now + forMs;
    for (this.#doDue(); cluster.now < endMs && !this.#hasFailed; this.#doDue()) {
      const dueMs = Math.min(endMs, this.#steps[0]?.atMs ?? endMs, ...this.#outages.values());
      // A relapse must come before the first frames of the recovery have arrived.
      const stepMs = this.#remissions.size > 0 ? 1 : Math.min(pollMs, dueMs - cluster.now);
      await cluster.advance(Math.max(1, stepMs));
    }
  }

  /** Drains all processes at once, and starts no more. */
  shutDown(): void {
    for (const process of this.#current.values()) this.#end(process, "drain");
    this.#current.clear();
  }

  get #hasFailed(): boolean {
    return this.#cluster.history.failures.length > 0;
  }

  #doDue(): void {
    const { now, history } = this.#cluster;
    while (this.#steps.length > 0 && this.#steps[0]!.atMs <= now) this.#do(this.#steps.shift()!);
    this.#updateOutages();
    for (const [slot, { ending }] of this.#current)
      if (ending && !this.#starts.has(slot)) this.#starts.set(slot, now + restartMs);
    for (const [slot, atMs] of this.#starts) {
      const before = this.#current.get(slot);
      const isBlocked =
        before &&
        !before.exited &&
        (keepsAddress(history.plan, slot) || before.slot.keepsIdentity || before.slot.store === "directory");
      if (atMs <= now && !isBlocked && !this.#awaitsVolume(slot)) this.#start(slot);
    }
  }

  /**
   * Whether a slot must wait until its volume is unused. That applies to a swapped volume, and to one from another
   * network.
   */
  #awaitsVolume(slot: number): boolean {
    const { plan, processes } = this.#cluster.history;
    const volume = this.#volumes[slot]!;
    const isSwapped = (this.#current.get(slot)?.spawned.volume ?? volume) !== volume;
    return (
      (isSwapped || plan.slots[volume]!.isForeign === true) &&
      processes.some(({ spawned, exited }) => spawned.volume === volume && !exited)
    );
  }

  #start(slot: number): void {
    const cluster = this.#cluster;
    const [before, volume] = [this.#current.get(slot), this.#volumes[slot]!];
    this.#starts.delete(slot);
    if (before?.ending?.disk !== undefined)
      cluster.diskFaults?.inject(before.ending.disk, slot, volume, cluster.history.plan.randomSeed + before.number);
    cluster.spawn(slot, volume);
    this.#current.set(slot, cluster.history.processes.at(-1)!);
    this.#applyOutages();
  }

  #retire(slot: number): void {
    // On a busy machine, the step may come due before the slot's first process has started.
    if (!this.#current.has(slot) && this.#starts.has(slot)) this.#start(slot);
    const process = this.#current.get(slot);
    if (process !== undefined && process.ending === undefined) this.#end(process, "drain");
    this.#current.delete(slot);
    this.#starts.delete(slot);
  }

  #updateOutages(): void {
    const { now, history } = this.#cluster;
    for (const [outage, endMs] of this.#outages) {
      if (endMs > now) continue;
      this.#outages.delete(outage);
      this.#applyOutages();
      if (outage.relapses) this.#remissions.set(outage, now);
    }
    for (const [outage, sinceMs] of this.#remissions) {
      const isBack = history.survivors.some(({ memberEvents }) =>
        memberEvents.some(({ event, at }) => event === "alive" && at >= sinceMs),
      );
      // A short outage causes no suspicion, and so no `alive` event. Wait for it only as long as the outage lasted.
      if (!isBack && now < sinceMs + outage.forMs) continue;
      this.#remissions.delete(outage);
      this.#do({ ...outage, atMs: now, relapses: outage.relapses! - 1 });
    }
  }

  #do(step: Step): void {
    const cluster = this.#cluster;
    if ("forMs" in step) {
      cluster.record(0, { event: "outage", outage: step });
      this.#outages.set(step, cluster.now + step.forMs);
      this.#applyOutages();
      return;
    }
    if (step.do === "retire") {
      this.#retire(step.slot);
      return;
    }
    const process = this.#current.get(step.slot);
    if (process === undefined || process.ending !== undefined) return;
    if (step.do === "calls") cluster.sendCommand(process.number, step);
    else if (step.do === "backup") cluster.diskFaults?.backUp(step.slot, this.#volumes[step.slot]!);
    else if (step.do === "swap") this.#swap(step.slot, step.other);
    else {
      this.#end(process, step.do, step.disk);
      this.#starts.set(step.slot, cluster.now + step.downMs);
    }
  }

  #swap(one: number, other: number): void {
    const volumes = this.#volumes;
    [volumes[one], volumes[other]] = [volumes[other]!, volumes[one]!];
    for (const slot of [one, other]) this.#do({ atMs: this.#cluster.now, slot, do: "drain", downMs: 0 });
  }

  #end({ number }: ProcessRecord, how: Ending, disk?: DiskFault): void {
    this.#cluster.record(number, { event: "ending", how, ...(disk && { disk }) });
    if (how === "crash") this.#cluster.kill(number);
    else this.#cluster.sendCommand(number, { do: how });
  }

  #applyOutages(): void {
    this.#cluster.setOutages([...this.#outages.keys()]);
  }
}
