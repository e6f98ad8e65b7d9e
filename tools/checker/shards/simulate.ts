/** Runs the plans of the workload `shards`, on the public API and a test network. */
import {
  createTestNetwork,
  type HearsayError,
  type Peer,
  type TestNetwork,
  type TestPeerOptions,
} from "../../../src/index.ts";
import "../../../src/durable/keys/index.ts";
import { openShards, type Shards } from "../../../src/durable/shards/index.ts";
import { Runtime } from "../../../src/durable/shards/runtime.ts";
import { Dice } from "../common/dice.ts";
import type { Outcome } from "../report.ts";
import { Ledger, type Opening } from "./ledger.ts";
import type { ShardOperation, ShardPlan } from "./plan.ts";
import { addPeerOf, type ShardRelease } from "./releases.ts";
import { Roles } from "./roles.ts";

const keys = 6;
const callIntervalMs = 150;
/** After a split, links recover at their next retransmission, which can take a minute. */
const calmMaxMs = 180_000;
/** A call outlasts a declared pause, and the moves that have waited for it. */
const patientCallMs = 90_000;
/** A failing host stands back within a second, unless the only other one has just failed too: it then takes this long. */
const brokenMaxMs = 30_000;
/** After a stall, a lease lasts for this much running time. */
const leaseMs = 5_000;

const brokenOpen = new Error("the database refuses the password");

interface Process {
  readonly name: string;
  readonly label: string;
  readonly peer: Peer;
  readonly shards: Shards;
  readonly withdraw: () => Promise<void>;
}

/** What a shard counts, by key. */
type Counters = Record<string, number>;

/** Runs a plan in the simulator. @param release - if given, each process runs it or the working tree, at random */
export async function simulateShards(
  plan: ShardPlan,
  release?: ShardRelease,
): Promise<Pick<Outcome, "violations" | "calls"> & { readonly lines: readonly object[] }> {
  const { randomSeed, seeds, latencyMaxMs } = plan;
  const network = await createTestNetwork({ peers: 1, seeds, randomSeed, latencyMs: [1, latencyMaxMs] });
  const run = new Run(plan, network, release);
  await run.play();
  const { violations, lines } = run.ledger;
  const outcome = { violations: [...violations], calls: run.calls, lines };
  await network.close();
  return outcome;
}

class Run {
  readonly ledger: Ledger;
  calls = 0;
  readonly #plan: ShardPlan;
  readonly #network: TestNetwork;
  readonly #release: ShardRelease | undefined;
  readonly #dice: Dice;
  readonly #roles: Roles;
  readonly #startedAt: number;
  readonly #oldPeers = new Set<Peer>();
  /** The peers whose drains have met a stall. */
  readonly #drainsInStalls = new Set<Peer>();
  /** When each unfinished call began. */
  readonly #pending = new Set<{ readonly at: number }>();
  readonly #hosts: Process[] = [];
  /** The database: what each shard has written when it last closed. */
  readonly #checkpoints = new Map<number, Counters>();
  /** The handle of a process that hosts nothing, and never fails. */
  readonly #client: Shards;
  /** The peer that is in a declared pause. */
  #stalled: Peer | undefined;
  #names = 0;
  #moves = 0;
  #isOver = false;

  constructor(plan: ShardPlan, network: TestNetwork, release: ShardRelease | undefined) {
    const startedAt = network.now;
    this.#startedAt = startedAt;
    this.#release = release;
    this.#plan = plan;
    this.#network = network;
    this.#dice = new Dice(plan.randomSeed);
    this.ledger = new Ledger(() => network.now - startedAt, this.#atLeast !== 1);
    this.#roles = new Roles(this.ledger, this.#atLeast);
    this.#client = this.#open(release === undefined ? network.peers[0]! : this.#addPeer({}));
  }

  /** Undefined if locks take its place. */
  get #atLeast(): number | undefined {
    const { atLeast = 1, directories } = this.#plan.shards;
    return directories === undefined ? atLeast : undefined;
  }

  async play(): Promise<void> {
    const network = this.#network;
    if (this.#plan.shards.directories === "others") for (const dataDir of "abc") network.addPeer({ dataDir });
    for (let index = 0; index < this.#plan.shards.hosts; index++) this.#start();
    const clients = Promise.all(Array.from({ length: keys }, (_none, index) => this.#count(`room-${index}`)));
    await network.advance(this.#dice.pick([0, 200, 2_000]));
    // Directories that fail before they have founded their deployment may wait for an operator.
    if (this.#plan.shards.directories === "hosts") await this.#calmDown();
    for (const operation of this.#plan.changes) {
      this.ledger.record(operation);
      await this.#apply(operation);
      await network.advance(operation.thenMs);
    }
    this.#isOver = true;
    await network.until(clients, { limitMs: 2 * patientCallMs });
    if (!(await this.#calmDown())) return;
    const last = Array.from({ length: keys }, (_none, index) => this.#call(`room-${index}`));
    await network.until(Promise.all(last)).catch((error: Error) => this.ledger.violate("calm again", error.message));
  }

  /** Waits until shards, leaders and owners are as they should be. @returns false after a violation */
  async #calmDown(): Promise<boolean> {
    const peers = this.#hosts.map(({ peer }) => peer);
    // Twice, because a copy that runs on both sides of a healed split is balanced until the sides meet.
    for (let waitedMs = 0, calm = 0; calm < 2; waitedMs += 1_000) {
      await this.#network.advance(1_000);
      const imbalance = this.#imbalance();
      const fault = imbalance ?? (this.#plan.shards.hasElection ? this.#roles.disagreement(peers) : undefined);
      calm = fault === undefined ? calm + 1 : 0;
      if (fault === undefined || waitedMs < calmMaxMs) continue;
      this.ledger.violate(imbalance === undefined ? "leaders and owners agree" : "shards are spread evenly", fault);
      return false;
    }
    return true;
  }

  #addPeer(options: TestPeerOptions): Peer {
    if (this.#release === undefined || this.#dice.oneIn(2)) return this.#network.addPeer(options);
    const peer = addPeerOf(this.#release, this.#network, options);
    this.#oldPeers.add(peer);
    return peer;
  }

  #open(peer: Peer): Shards {
    const [{ count }, atLeast] = [this.#plan.shards, this.#atLeast];
    return (this.#oldPeers.has(peer) ? this.#release!.openShards : openShards)(peer, "counters", { count, atLeast });
  }

  /** @param brokenUntil - until when its `open` fails */
  #start(name = `host-${this.#names++}`, brokenUntil = 0): void {
    const { ledger } = this;
    const { maxPauseMs, hasElection, directories } = this.#plan.shards;
    const zone = hasElection ? this.#dice.pick(["east", "west"]) : undefined;
    const peer = this.#addPeer({
      stableName: name,
      maxPauseMs,
      zone,
      ...(directories === "hosts" && { dataDir: name }),
    });
    const label = `${name} at ${peer.address}`;
    const runtime = new Runtime(peer);
    const { workMaxMs } = this.#plan.shards;
    const work = <Result>(code: () => Result): Result | Promise<Result> =>
      workMaxMs === 0 ? code() : runtime.sleep(this.#dice.between(0, workMaxMs)).then(code);
    const onError = (error: Error): void => {
      ledger.record({ event: "error", host: label, message: error.message });
      if (error.cause === brokenOpen || this.#isExcusedTimeout(peer, error)) return;
      if (ledger.isFaultless) ledger.violate("graceful shutdown", `${label} reports: ${error.message}`);
    };
    const shards = this.#open(peer);
    const withdraw = shards.host(
      (shard, { signal }) => {
        if (this.#network.now < brokenUntil) {
          return work(() => {
            throw brokenOpen;
          });
        }
        const counters = { ...this.#checkpoints.get(shard) };
        const opening: Opening = { host: label, shard, signal, isClosed: false };
        ledger.opened(opening);
        this.#moves++;
        const answer = (key: string, call: number): string => {
          ledger.ran(opening, call);
          counters[key] = (counters[key] ?? 0) + 1;
          return String(counters[key]);
        };
        const close = (): void => {
          ledger.record({ event: "closed", host: label, shard });
          opening.isClosed = true;
          this.#moves++;
          this.#checkpoints.set(shard, counters);
        };
        return work(() => ({
          answer(question) {
            const call = Number(question.text());
            ledger.began(opening, call);
            return work(() => answer(question.key, call));
          },
          onClose: () => work(close),
        }));
      },
      { onError },
    );
    // A leader may stall before the others know of its run.
    const mayOverlap = (other: Peer): boolean => other === this.#stalled;
    if (hasElection) this.#roles.elect(label, peer, mayOverlap);
    this.#hosts.push({ name, label, peer, shards, withdraw });
    ledger.record({ event: "started", host: label, ...(this.#oldPeers.has(peer) && { isOld: true }) });
  }

  async #stop({ peer, label, withdraw }: Process, how: ShardOperation["how"], timeoutMs?: number): Promise<void> {
    this.ledger.record({ event: how, host: label });
    if (how === "crash" || how === "close") this.ledger.lost(label);
    if (how === "crash") return this.#network.crash(peer);
    if (how === "close") return peer.close();
    try {
      await (how === "drain" ? peer.drain({ timeoutMs }) : withdraw().then(() => peer.drain()));
    } catch (error) {
      if (this.#isExcusedTimeout(peer, error as Error)) return;
      if (this.ledger.isFaultless) this.ledger.violate("graceful shutdown", `${label}: ${(error as Error).message}`);
      this.ledger.lost(label);
    }
  }

  /** A drain times out if a host that it has answered stalls before it acknowledges that. */
  #isExcusedTimeout(peer: Peer, error: Error): boolean {
    if (!this.#drainsInStalls.has(peer) || (error as HearsayError).code !== "timeout") return false;
    return error.message.endsWith("calls unfinished");
  }

  /** Never stops the last host, unless another one has been started. */
  async #apply(operation: ShardOperation): Promise<void> {
    const { do: what, host, how, forMs } = operation;
    const network = this.#network;
    const hosts = this.#hosts;
    // Only a split that cuts off the leader tests its lease, so half of them aim at it.
    const aim = what === "split" && host < 30 ? this.#roles.running[0]?.peer : undefined;
    const { name, label, peer } = hosts.find((one) => one.peer === aim) ?? hosts[host % hosts.length]!;
    const take = (): Process => hosts.splice(host % hosts.length, 1)[0]!;
    if (what.startsWith("stall")) await this.#stall(operation);
    else if (what === "slow") await this.#slowDown(peer, forMs);
    else if (what === "suspend") await this.#suspend(operation);
    else if (what === "break") await this.#break(operation);
    else if (what === "split" || what === "freeze") {
      this.ledger.hasSplit = true;
      if (what === "split") {
        network.partition([peer]);
        await network.advance(forMs);
        network.heal();
      } else {
        network.freeze(peer);
        this.ledger.halted.add(label);
        await network.advance(forMs);
        network.thaw(peer);
      }
      // A thawed host aborts its shards when its overdue timers run.
      await network.advance(1);
      this.ledger.halted.delete(label);
    } else if (what === "crash-in-move") {
      const moves = this.#moves;
      const endAt = network.now + 2_000;
      this.#start();
      await network.until(() => this.#moves > moves || network.now >= endAt);
      await network.advance(forMs);
      await this.#stop(host % 2 === 0 ? hosts.pop()! : take(), "crash");
    } else if (what === "start") this.#start();
    else if (what === "surge" || hosts.length === 1) {
      const old = take();
      const bystander = this.#plan.shards.hasBystander ? await this.#freezeBystander() : undefined;
      this.#start();
      await network.advance(forMs);
      await network.until(this.#stop(old, how));
      if (bystander !== undefined) network.crash(bystander);
    } else {
      const stopped = what === "stop-two" && hosts.length > 2 ? [take(), take()] : [take()];
      await network.until(Promise.all(stopped.map((one) => this.#stop(one, how))));
      if (what !== "restart") return;
      await network.advance(forMs);
      this.#start(name);
    }
  }

  /** A declared pause may cost no state and no task, unless the host is also cut off. */
  async #stall({ do: what, host, forMs }: ShardOperation): Promise<void> {
    const { ledger } = this;
    const network = this.#network;
    const hosts = this.#hosts;
    const { atLeast = 1 } = this.#plan.shards;
    // With `atLeast`, the others lose their leases if this host is one of the few that they have met so far. With
    // locks, they do if another directory is still away.
    if (this.#atLeast !== 1) await this.#calmDown();
    const stalled = hosts[host % hosts.length]!;
    // A process that stalls before it has met the others starts alone when it resumes, which is a split.
    const lists = (one: Peer, { id }: Peer): boolean => one.peers().some((listed) => listed.id === id);
    await network.until(() => hosts.every(({ peer }) => lists(peer, stalled.peer) && lists(stalled.peer, peer)));
    const leaders = this.#roles.running;
    if (what === "stall-in-split") {
      ledger.hasSplit = true;
      ledger.halted.add(stalled.label);
      network.partition([stalled.peer]);
    }
    const canDrain = what === "stall-in-drain" && hosts.length - 2 >= atLeast;
    const [leaving] = canDrain ? hosts.splice((host + 1) % hosts.length, 1) : [];
    // The stall begins before the drain, or in the middle of its moves.
    const drain = (): Promise<void> | undefined =>
      leaving && this.#stop(leaving, "drain", this.#dice.pick([12_000, 20_000]));
    const early = leaving !== undefined && this.#dice.oneIn(3) ? drain() : undefined;
    if (leaving !== undefined) this.#drainsInStalls.add(leaving.peer);
    if (early !== undefined) await network.advance(this.#dice.between(0, 4 * this.#plan.latencyMaxMs));
    network.freeze(stalled.peer);
    this.#stalled = stalled.peer;
    const stopped = early ?? drain();
    await network.advance(forMs);
    network.thaw(stalled.peer);
    this.#stalled = undefined;
    if (what === "stall-in-split") {
      ledger.extendedUntil.set(stalled.label, network.now - this.#startedAt + leaseMs);
      ledger.halted.delete(stalled.label);
      await network.advance(this.#dice.pick([0, 0, 2_000, 8_000]));
      network.heal();
    } else if (leaving !== undefined) {
      await network.until(stopped!);
      this.#start(leaving.name);
    } else {
      await network.advance(1_500);
      if (!ledger.hasSplit && leaders.some(({ signal }) => signal.aborted))
        ledger.violate("one host harms only itself", `the stall of ${stalled.label} has aborted the elected task`);
    }
  }

  /** A host's own calls need no network, so they are the only ones that reach it before its links are back. */
  async #suspend({ host, how, forMs }: ShardOperation): Promise<void> {
    const { ledger } = this;
    const network = this.#network;
    await this.#calmDown();
    const suspended = this.#hosts.splice(host % this.#hosts.length, 1)[0]!;
    const { label, peer, shards } = suspended;
    ledger.hasSplit = true;
    ledger.halted.add(label);
    network.partition([peer]);
    network.freeze(peer);
    this.#start();
    await network.advance(forMs);
    network.thaw(peer);
    const calls = Promise.allSettled(
      Array.from({ length: keys }, (_none, index) => this.#call(`room-${index}`, shards)),
    );
    await network.advance(this.#dice.between(1, 1_000));
    ledger.halted.delete(label);
    network.heal();
    await network.until(calls, { limitMs: 2 * patientCallMs });
    await network.until(this.#stop(suspended, how));
  }

  async #slowDown(peer: Peer, forMs: number): Promise<void> {
    const network = this.#network;
    for (const endAt = network.now + forMs; network.now < endAt;) {
      network.freeze(peer);
      await network.advance(this.#dice.between(100, 700));
      network.thaw(peer);
      await network.advance(this.#dice.between(1, 100));
    }
  }

  /** While one host can't open its shards, the others must answer their calls. */
  async #break({ host, how, forMs }: ShardOperation): Promise<void> {
    const network = this.#network;
    const [replaced] = this.#hosts.splice(host % this.#hosts.length, 1);
    await network.until(this.#stop(replaced!, how));
    const since = network.now;
    this.#start(replaced!.name, since + forMs);
    const { label } = this.#hosts.at(-1)!;
    await network.advance(forMs);
    if ([...this.#pending].some(({ at }) => network.now - Math.max(at, since) > brokenMaxMs))
      this.ledger.violate("one host harms only itself", `a call waits for ${label}, which can't open its shards`);
  }

  async #freezeBystander(): Promise<Peer> {
    const peer = this.#network.addPeer();
    await this.#network.advance(1_000);
    this.#network.freeze(peer);
    this.ledger.record({ event: "bystander frozen", address: peer.address });
    return peer;
  }

  async #call(key: string, from: Shards = this.#client): Promise<number> {
    const call = { at: this.#network.now };
    const timeoutMs = this.#plan.shards.hasElection ? patientCallMs : undefined;
    this.#pending.add(call);
    try {
      return Number((await from.request(key, String(++this.calls), { timeoutMs })).text());
    } finally {
      this.#pending.delete(call);
    }
  }

  /** Without faults, a key counts 1, 2, 3, and no call fails. */
  async #count(key: string): Promise<void> {
    const { ledger } = this;
    const runtime = new Runtime(this.#network.peers[0]!);
    for (let last = 0; !this.#isOver; await runtime.sleep(this.#dice.between(1, 2 * callIntervalMs))) {
      try {
        const value = await this.#call(key);
        if (value !== last + 1 && ledger.isFaultless) {
          ledger.violate("state moves with its shard", `${key} counts ${value} after ${last}`);
        }
        last = value;
      } catch (error) {
        const { code, message } = error as HearsayError;
        const excused = ledger.hasSplit ? ["gone", "timeout", "failed", "no-responder"] : ["gone", "failed"];
        ledger.record({ event: "rejected", key, code, message });
        if (ledger.isFaultless || !excused.includes(code)) ledger.violate("result or stated error", message);
      }
    }
  }

  #imbalance(): string | undefined {
    const { count } = this.#plan.shards;
    const { running } = this.ledger;
    const loads = this.#hosts.map(({ label }) => running.filter(({ host }) => host === label).length);
    const listed = this.#client.placement().flatMap(({ shards }) => shards).length;
    const distinct = new Set(running.map(({ shard }) => shard)).size;
    const isEven = Math.max(...loads) - Math.min(...loads) <= 1;
    if (isEven && [running.length, distinct, listed].every((number) => number === count)) return undefined;
    return `the hosts run ${loads.join(", ")} shards. Of ${count}, ${distinct} run and ${listed} are listed`;
  }
}
