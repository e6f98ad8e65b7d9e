/** The machines of one run, and an operator's means to change them. Time passes only while one of its methods waits. */

import type { Queue } from "../../../src/durable/queue/types.ts";
import { type Guarantee, type Violation, violation } from "../common/checks/violation.ts";
import type { Reach } from "../common/databases.ts";
import { Dice } from "../common/dice.ts";
import type { LineOf } from "../common/history.ts";
import { rejectionOf } from "../common/host.ts";
import type { Call } from "../common/plan.ts";
import { MachineCluster } from "./cluster.ts";
import { type Excused, Excuses } from "./excuses.ts";
import { Leaders } from "./leaders.ts";
import type { MachineLibrary } from "./library.ts";
import type { Load } from "./load.ts";
import type { Machine, MachineKind } from "./machine.ts";
import type { MachinePlan, Role } from "./plan.ts";
import { jobSoftware, type Launch, type Software } from "./software.ts";

/** As in the other workloads, a wait fails after three minutes. */
export const stallMs = 180_000;
const pollMs = 250;

const isOpening = ({ kind, process }: Machine): boolean => kind !== "neighbor" && !process!.queue;

/** Ends a run that can't continue. Its violation or failure has been recorded. */
export class Stalled extends Error {}

/** Starts and stops machines under load. */
export class Deployment {
  readonly cluster: MachineCluster;
  readonly dice: Dice;
  readonly load: Load;
  readonly leaders: Leaders;
  readonly excuses: Excuses = new Excuses();
  readonly violations: Violation[] = [];
  /** The machines that should run. Each start gets their addresses as `peers`, unless there is only one. */
  machines: Machine[] = [];
  /** The machines of another service. Each start gets their addresses too. */
  neighbors: Machine[] = [];
  /** The machines without a data directory. They make calls too, but no start gets their addresses. */
  clients: Machine[] = [];
  /** The machines that are being removed. The last one that stays still has their addresses. */
  leaving: readonly Machine[] = [];
  /** The voters that were removed gracefully and still have their disks, and when the last of them began to stop. */
  retired: { readonly machines: readonly Machine[]; readonly atMs: number } = { machines: [], atMs: 0 };
  /** Whether a third machine has been missing for so long that a drain passes its vote to the one that stays. */
  hasShrunk = false;
  /** The code of the next start. */
  library: MachineLibrary;
  /** How many voters the queue had to have when it was last healthy, and when that was. */
  healthy = { voters: 0, atMs: 0 };
  hasLoad = true;
  /** When a new machine was first started without the addresses of the old ones. Alone, it can confirm no call. */
  secondStartMs: number | undefined;
  /** The damage to the disk of the only machine, since its last report of a loss. */
  readonly unreportedDamage: Reach[] = [];
  #lossReports = 0;
  readonly #syncMaxMs: number;
  #nextCallMs = 0;
  /** The calls that follow each other within milliseconds, so that some are under way during a change. */
  #burst = 0;

  constructor(plan: MachinePlan, library: MachineLibrary, software: Software = jobSoftware) {
    this.cluster = new MachineCluster(plan, software);
    this.dice = new Dice(plan.randomSeed + 1);
    this.load = software.loadOf(this.dice);
    this.leaders = new Leaders(this.cluster);
    this.library = library;
    this.#syncMaxMs = plan.syncMaxMs;
  }

  note(text: string): void {
    this.cluster.record(0, { event: "note", text });
  }

  excuse(what: Excused, why: string, fromMs: number = this.cluster.now, toMs?: number): void {
    if (this.excuses.isOpen(what)) return;
    this.note(`excused from now on: ${what}, because ${why}`);
    this.excuses.begin(what, fromMs, toMs);
  }

  report(guarantee: Guarantee, message: string): void {
    const { lines, last } = this.cluster.history;
    const cause = lines.findLast(({ event, peer }) => event === "note" && peer === 0) ?? last;
    this.violations.push(violation(guarantee, message, cause, last));
  }

  /** Adds machines with empty disks, without starting them. */
  add(count: number, kind: MachineKind = "application"): Machine[] {
    const { cluster, dice } = this;
    const added = Array.from({ length: count }, () => cluster.addMachine(dice.between(1, this.#syncMaxMs), kind));
    if (kind === "neighbor") this.neighbors = [...this.neighbors, ...added];
    else if (kind === "client") this.clients = [...this.clients, ...added];
    else this.machines = [...this.machines, ...added];
    return added;
  }

  /** Takes machines off the list, without stopping them. */
  remove(machines: readonly Machine[]): void {
    this.machines = this.machines.filter((one) => !machines.includes(one));
  }

  /** A machine with this role, or any if none has it. */
  find(role: Role, among: readonly Machine[] = this.machines): Machine {
    const { latest, voters, lists } = this.leaders;
    const isVoter = (one: Machine): boolean => voters.includes(one);
    const wasVoter = (one: Machine): boolean => lists[0]?.includes(one) ?? false;
    const fitting = {
      leader: among.filter((one) => one === latest),
      follower: among.filter((one) => one !== latest && isVoter(one) && wasVoter(one)),
      spare: among.filter((one) => !isVoter(one)),
      newest: among.filter((one) => isVoter(one) && !wasVoter(one)),
      previous: [],
    }[role];
    return this.dice.pick(fitting.length > 0 ? fitting : among);
  }

  start(machine: Machine, launch: Partial<Launch> = {}): void {
    const all = [...this.machines, ...(this.machines.length > 1 ? [] : this.leaving), ...this.neighbors];
    const peers = launch.peers ?? (all.length > 1 || machine.kind === "client" ? all : []);
    machine.process = this.cluster.launch(machine, { library: this.library, ...launch, peers });
    const { number } = machine.process.host;
    this.note(`machine ${machine.slot} starts as peer ${number}, and knows [${peers.map(({ slot }) => slot)}]`);
  }

  /** Starts machines in turn, and waits until each has opened the queue. */
  async boot(machines: readonly Machine[], gapMs = 0, launch: Partial<Launch> = {}): Promise<void> {
    for (const [index, machine] of machines.entries()) {
      if (index > 0) await this.wait(gapMs);
      this.start(machine, launch);
    }
    await this.opened(machines);
  }

  opened(machines: readonly Machine[]): Promise<void> {
    return this.expect("calls settle", () => machines.some(isOpening) && "openQueue hangs");
  }

  /** Begins to stop a machine. */
  signal(machine: Machine, how: "power-loss" | "drain"): void {
    if (machine.isDown || (how === "drain" && !machine.isUp)) return;
    this.note(`machine ${machine.slot} ${how === "drain" ? "drains" : "loses power"}`);
    this.cluster.end(machine.process!, how === "drain" ? how : "crash");
    if (how === "drain") return;
    this.excuse("repeats", "of a power loss");
    machine.losePower(this.dice);
  }

  /** Stops machines at once, in the middle of some calls, and waits for their exits. */
  async stop(machines: readonly Machine[], how: "power-loss" | "drain"): Promise<void> {
    this.burst();
    await this.wait(this.dice.between(0, 40));
    for (const machine of machines) this.signal(machine, how);
    await this.expect("calls settle", () => machines.some((one) => !one.isDown) && "a drain hangs");
  }

  /** Stops machines as BullMQ's usual shutdown does: each offers its votes, and then exits without a drain. */
  async offerAndExit(machines: readonly Machine[]): Promise<void> {
    this.burst();
    await this.wait(this.dice.between(0, 40));
    this.excuse("repeats", "of an exit without a drain");
    for (const { slot, process } of machines.filter(({ isUp }) => isUp)) {
      const { host, library } = process!;
      this.note(`machine ${slot} offers its votes, and exits`);
      void host
        .sleep(0)
        .then(() => library.DirectoryStorage.of(host.virtual.peer)?.offerVote?.())
        .then(() => this.cluster.end(process!, "crash"));
    }
    await this.expect("calls settle", () => machines.some((one) => !one.isDown) && "an offer hangs");
  }

  /** Lets time pass without load, which costs little CPU. */
  async idle(forMs: number): Promise<void> {
    this.hasLoad = false;
    await this.wait(forMs);
    this.hasLoad = true;
  }

  burst(): void {
    this.#burst = 6;
    this.#nextCallMs = this.cluster.now;
  }

  send({ process }: Machine, calls: readonly Call[]): void {
    this.cluster.sendCommand(process!.host.number, { do: "calls", stages: [calls] });
  }

  /** Runs code in a machine's application. Resolves with undefined, and leaves a note, if it rejects. */
  async ask<Value>({ process }: Machine, code: (queue: Queue) => Promise<Value>): Promise<Value | undefined> {
    const results: (Value | undefined)[] = [];
    void process!.host
      .sleep(0)
      .then(() => code(process!.queue!))
      .catch((error) => void this.note(`the operator's call has failed: ${rejectionOf(error).text}`))
      .then((value) => results.push(value));
    await this.expect("calls settle", () => results.length === 0 && "the operator's call hangs");
    return results[0];
  }

  /** Lets time pass. `isDone` is asked after every event, so it ends the wait within the same millisecond. */
  async wait(forMs: number, isDone?: () => boolean): Promise<void> {
    const { cluster, dice } = this;
    for (const endMs = cluster.now + forMs; cluster.now < endMs && !isDone?.();) {
      if (cluster.now >= this.#nextCallMs) {
        const callers = [...this.machines, ...this.clients, ...this.neighbors].filter(
          ({ isUp, process }) => isUp && process!.queue && !process!.host.isStopped,
        );
        if (this.hasLoad && callers.length > 0) this.send(dice.pick(callers), [this.load.next()]);
        this.#nextCallMs = cluster.now + dice.between(1, this.#burst-- > 0 ? 15 : this.load.gapMaxMs);
      }
      await cluster.advance(Math.min(endMs, this.#nextCallMs) - cluster.now, isDone);
      if (cluster.history.failures.length > 0) throw new Stalled();
      this.leaders.observe();
      if (this.unreportedDamage.length > 0) this.#excuseReportedLoss();
    }
  }

  /** A damaged row shows only when it is read. The only copy has then lost calls of any age, and says so. */
  #excuseReportedLoss(): void {
    const { processes } = this.cluster.history;
    const isLoss = ({ code, text }: LineOf<"storage">): boolean =>
      code === "file-damaged" && text.includes("may be missing");
    const reports = processes.flatMap(({ storageEvents }) => storageEvents).filter(isLoss).length;
    if (reports === this.#lossReports) return;
    this.#lossReports = reports;
    const damage = this.unreportedDamage.splice(0);
    this.excuses.addDamage(this.cluster.now, (key) => damage.some((mayHaveHit) => mayHaveHit(key)));
    this.note("excused until now: the calls that the damage may have hit, because the only disk has reported a loss");
  }

  /** Waits until there is no problem. Ends the run if that takes too long. */
  async expect(guarantee: Guarantee, problem: () => string | false | undefined): Promise<void> {
    const endMs = this.cluster.now + stallMs;
    for (let text = problem(), stepMs = 10; text; text = problem(), stepMs = Math.min(pollMs, 2 * stepMs)) {
      if (this.cluster.now >= endMs) {
        this.report(guarantee, text);
        throw new Stalled();
      }
      await this.wait(stepMs);
    }
  }
}
