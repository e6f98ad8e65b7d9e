/** Runs the plans of the workload `shards`, on the public API and a test network. */
import { createTestNetwork, type HearsayError, json, type Peer, type TestNetwork } from "../../../src/index.js";
import { openShards, type Shards } from "../../../src/shards/index.js";
import { Runtime } from "../../../src/shards/runtime.js";
import { Dice } from "../common/dice.js";
import type { Outcome } from "../report.js";
import { Ledger, type Opening } from "./ledger.js";
import type { ShardOperation, ShardPlan } from "./plan.js";

const keys = 6;
const callIntervalMs = 150;
/** After a split, links recover at their next retransmission, which can take a minute. */
const calmMaxMs = 180_000;

interface Process {
  readonly name: string;
  readonly label: string;
  readonly peer: Peer;
  readonly withdraw: () => Promise<void>;
}

interface State {
  lastCall: number;
  readonly counters: Record<string, number>;
}

/** Runs a plan in the simulator. */
export async function simulateShards(
  plan: ShardPlan,
): Promise<Pick<Outcome, "violations" | "calls"> & { readonly lines: readonly object[] }> {
  const { randomSeed, seeds, latencyMaxMs } = plan;
  const network = await createTestNetwork({ peers: 1, seeds, randomSeed, latencyMs: [1, latencyMaxMs] });
  const run = new Run(plan, network);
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
  readonly #dice: Dice;
  readonly #hosts: Process[] = [];
  /** The handle of a process that hosts nothing, and never fails. */
  readonly #client: Shards;
  #names = 0;
  #moves = 0;
  #isOver = false;

  constructor(plan: ShardPlan, network: TestNetwork) {
    const startedAt = network.now;
    this.#plan = plan;
    this.#network = network;
    this.#dice = new Dice(plan.randomSeed);
    this.ledger = new Ledger(() => network.now - startedAt, plan.shards.atLeast !== undefined);
    this.#client = this.#open(network.peers[0]!);
  }

  async play(): Promise<void> {
    const network = this.#network;
    for (let index = 0; index < this.#plan.shards.hosts; index++) this.#start();
    const clients = Promise.all(Array.from({ length: keys }, (_none, index) => this.#count(`room-${index}`)));
    await network.advance(this.#dice.pick([0, 200, 2_000]));
    for (const operation of this.#plan.changes) {
      this.ledger.record(operation);
      await this.#apply(operation);
      await network.advance(operation.thenMs);
    }
    this.#isOver = true;
    await network.until(clients);
    // Twice, because a copy that runs on both sides of a healed split is balanced until the sides meet.
    for (let waitedMs = 0, calm = 0; calm < 2; waitedMs += 1_000) {
      await network.advance(1_000);
      const fault = this.#imbalance();
      calm = fault === undefined ? calm + 1 : 0;
      if (fault !== undefined && waitedMs >= calmMaxMs) return this.ledger.violate("shards are spread evenly", fault);
    }
    const last = Array.from({ length: keys }, (_none, index) => this.#call(`room-${index}`));
    await network.until(Promise.all(last)).catch((error: Error) => this.ledger.violate("calm again", error.message));
  }

  #open(peer: Peer): Shards {
    const { count, atLeast } = this.#plan.shards;
    return openShards(peer, "counters", { count, atLeast });
  }

  #start(name = `host-${this.#names++}`): void {
    const { ledger } = this;
    const peer = this.#network.addPeer({ stableName: name });
    const label = `${name} at ${peer.address}`;
    const runtime = new Runtime(peer);
    const { workMaxMs } = this.#plan.shards;
    const work = <Result>(code: () => Result): Result | Promise<Result> =>
      workMaxMs === 0 ? code() : runtime.sleep(this.#dice.between(0, workMaxMs)).then(code);
    const onError = (error: Error): void => {
      ledger.record({ event: "error", host: label, message: error.message });
      if (ledger.isFaultless) ledger.violate("graceful shutdown", `${label} reports: ${error.message}`);
    };
    const withdraw = this.#open(peer).host(
      (shard, { saved, signal }) => {
        const state = saved?.json<State>() ?? { lastCall: 0, counters: {} };
        const opening: Opening = { host: label, shard, signal, isSaved: false };
        ledger.opened(opening, saved && state.lastCall);
        this.#moves++;
        const answer = (key: string, call: number): string => {
          ledger.ran(opening, call);
          state.lastCall = call;
          state.counters[key] = (state.counters[key] ?? 0) + 1;
          return String(state.counters[key]);
        };
        const save = (): Uint8Array => {
          ledger.record({ event: "saved", host: label, shard });
          opening.isSaved = true;
          this.#moves++;
          return json(state);
        };
        return work(() => ({
          answer: (question) => work(() => answer(question.key, Number(question.text()))),
          save: () => work(save),
        }));
      },
      { onError },
    );
    this.#hosts.push({ name, label, peer, withdraw });
    ledger.record({ event: "started", host: label });
  }

  async #stop({ peer, label, withdraw }: Process, how: ShardOperation["how"]): Promise<void> {
    this.ledger.record({ event: how, host: label });
    if (how === "crash" || how === "close") this.ledger.lost(label);
    if (how === "crash") return this.#network.crash(peer);
    if (how === "close") return peer.close();
    try {
      await (how === "drain" ? peer.drain() : withdraw().then(() => peer.drain()));
    } catch (error) {
      if (this.ledger.isFaultless) this.ledger.violate("graceful shutdown", `${label}: ${(error as Error).message}`);
      this.ledger.lost(label);
    }
  }

  /** Never stops the last host, unless another one has been started. */
  async #apply({ do: what, host, how, forMs }: ShardOperation): Promise<void> {
    const network = this.#network;
    const hosts = this.#hosts;
    const { name, label, peer } = hosts[host % hosts.length]!;
    const take = (): Process => hosts.splice(host % hosts.length, 1)[0]!;
    if (what === "split" || what === "freeze") {
      this.ledger.hasSplit = true;
      if (what === "split") network.partition([peer]);
      else network.freeze(peer);
      if (what === "freeze") this.ledger.halted.add(label);
      await network.advance(forMs);
      if (what === "split") network.heal();
      else network.thaw(peer);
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

  async #freezeBystander(): Promise<Peer> {
    const peer = this.#network.addPeer();
    await this.#network.advance(1_000);
    this.#network.freeze(peer);
    this.ledger.record({ event: "bystander frozen", address: peer.address });
    return peer;
  }

  async #call(key: string): Promise<number> {
    return Number((await this.#client.request(key, String(++this.calls))).text());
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
