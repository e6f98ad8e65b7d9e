/** Runs the plans whose hosts call `serve`, on the public API and a test network. */

import { openKeys } from "../../../src/durable/keys/index.ts";
import { openShards, type Shards, type StatefulCall } from "../../../src/durable/shards/index.ts";
import { Runtime } from "../../../src/durable/shards/runtime.ts";
import {
  AnswerError,
  createTestNetwork,
  type HearsayError,
  json,
  type Peer,
  type TestNetwork,
  type TestPeerOptions,
} from "../../../src/index.ts";
import { type StartPeer, startKey, VirtualPeer } from "../../../src/sim/virtual-peer.ts";
import { Dice } from "../common/dice.ts";
import type { Outcome } from "../report.ts";
import { type ServedCall, ServedHistory } from "./served-history.ts";
import { isFault, type ServedOperation, type ServedPlan } from "./served-plan.ts";

const keys = ["room-0", "room-1", "room-2", "room-3"];
const callIntervalMs = 700;
/** After a split, links recover at their next retransmission, which can take a minute. */
const calmMaxMs = 180_000;
/** The default `timeoutMs` of a handler, which begins to count when the declared pause is used up. */
const handlerMaxMs = 10_000;
/** The shards of a frozen host move within this time. */
const failoverMs = 10_000;
const clockErrorMaxMs = 3_600_000;
/** What a call may reject with once there has been a fault. */
const statedErrors = ["gone", "timeout", "no-responder", "closed"];

type Stop = "drain" | "close" | "crash";

interface Machine {
  readonly dataDir: string;
  clockAheadMs: number;
}

interface Process {
  readonly name: string;
  readonly machine: Machine;
  readonly peer: Peer;
  readonly shards: Shards;
}

/** Runs a plan in the simulator. */
export async function simulateServed(
  plan: ServedPlan,
): Promise<Pick<Outcome, "violations" | "calls"> & { readonly lines: readonly object[] }> {
  const { randomSeed, latencyMaxMs, seeds, served } = plan;
  const dataDir = ["disk-0", "disk-1", "disk-2"].slice(0, served.machines);
  await using network = await createTestNetwork({ peers: 0, seeds, dataDir, randomSeed, latencyMs: [1, latencyMaxMs] });
  const run = new Run(plan, network);
  await run.play(dataDir);
  const { violations, calls, lines } = run.history;
  return { violations: [...violations], calls, lines };
}

class Run {
  readonly history: ServedHistory;
  readonly #plan: ServedPlan;
  readonly #network: TestNetwork;
  readonly #dice: Dice;
  readonly #hosts: Process[] = [];
  readonly #pending = new Set<Promise<unknown>>();
  #count: number;
  #hasFaults = false;
  /** Whether a host has been frozen for longer than a handler may take. */
  #hasLongStall = false;
  #isOver = false;

  constructor(plan: ServedPlan, network: TestNetwork) {
    const startedAt = network.now;
    this.#plan = plan;
    this.#network = network;
    this.#dice = new Dice(plan.randomSeed);
    this.#count = plan.served.count;
    this.history = new ServedHistory(() => network.now - startedAt);
  }

  async play(dataDirs: readonly string[]): Promise<void> {
    const network = this.#network;
    const machines = dataDirs.map((dataDir) => ({ dataDir, clockAheadMs: 0 }));
    for (const index of [0, 1, 2]) this.#start({ name: `host-${index}`, machine: machines[index % machines.length]! });
    await this.#readAll();
    for (const operation of this.#plan.changes) {
      this.history.record(operation);
      const isCalm = !this.#hasFaults;
      this.#hasFaults ||= isFault(operation);
      await this.#apply(operation, isCalm);
      await network.advance(operation.thenMs);
    }
    this.#isOver = true;
    await network.until(Promise.all(this.#pending), { limitMs: calmMaxMs });
    await this.#readAll();
  }

  /** Every host must get an answer for every key in the end. */
  async #readAll(): Promise<void> {
    const network = this.#network;
    const endAt = network.now + calmMaxMs;
    const read = async (host: Process, key: string): Promise<void> => {
      while (!(await this.#call(host, { key, kind: "read", retry: true }))) {
        if (network.now >= endAt) return this.history.violate("calm again", `${host.name} gets no answer for ${key}`);
        await new Runtime(host.peer).sleep(callIntervalMs);
      }
    };
    const reads = this.#hosts.flatMap((host) => keys.map((key) => read(host, key)));
    await network.until(Promise.all(reads), { limitMs: 2 * calmMaxMs });
  }

  #start({ name, machine }: Pick<Process, "name" | "machine">): Process {
    const network = this.#network;
    const { history } = this;
    const { maxPauseMs, workMaxMs } = this.#plan.served;
    // A running process sees a jump only in its wall clock. One that starts later has the error in all its clocks.
    const clockMs = (): number => network.now + machine.clockAheadMs;
    const clocks = { clockMs, clockAheadMs: machine.clockAheadMs };
    const start: StartPeer = (virtual, given) => new VirtualPeer(virtual, { ...given, ...clocks });
    const options: TestPeerOptions = { stableName: name, dataDir: machine.dataDir, maxPauseMs };
    const peer = network.addPeer({ ...options, [startKey]: start } as TestPeerOptions);
    const runtime = new Runtime(peer);
    const shards = openShards(peer, "rooms", { count: this.#count });
    const onError = ({ message }: Error): void => {
      history.record({ event: "error", host: name, message });
    };
    shards.serve<number[]>(
      (call) => {
        history.ran(name, call.json<ServedCall>().id);
        if (workMaxMs === 0) return this.#handle(call);
        return runtime.sleep(this.#dice.between(0, workMaxMs)).then(() => this.#handle(call));
      },
      { onError },
    );
    const host = { name, machine, peer, shards };
    this.#hosts.push(host);
    history.record({
      event: "started",
      host: name,
      address: peer.address,
      count: this.#count,
    });
    void this.#keepCalling(host, runtime);
    return host;
  }

  #handle(call: StatefulCall<number[]>): Uint8Array {
    const { id, kind } = call.json<ServedCall>();
    const before = [...(call.state ?? [])];
    if (kind !== "read") {
      call.state ??= [];
      call.state.push(id);
    }
    const after = call.state ?? [];
    call.whenStored(() => this.history.announced(id, after));
    if (kind === "throw") throw new AnswerError("thrown", "as the caller has asked", before);
    return json(after);
  }

  /** Its calls overlap, and go on while earlier ones wait. */
  async #keepCalling(host: Process, runtime: Runtime): Promise<void> {
    const dice = this.#dice;
    for (; !this.#isOver && this.#hosts.includes(host); await runtime.sleep(dice.between(1, 2 * callIntervalMs))) {
      const kind = dice.pick(["append", "append", "append", "read", "read", "throw"] as const);
      const call = this.#call(host, { key: dice.pick(keys), kind, retry: dice.oneIn(8) });
      this.#pending.add(call);
      void call.then(() => this.#pending.delete(call));
    }
  }

  /** @returns whether it was answered */
  async #call({ name, peer, shards }: Process, what: Omit<ServedCall, "id">): Promise<boolean> {
    const { history } = this;
    const call = history.begin(name, what);
    try {
      history.answered(call.id, (await shards.request(call.key, json(call), { retry: call.retry })).json());
    } catch (error) {
      const { code, message, detail } = error as HearsayError;
      if (detail?.code === "thrown") history.answered(call.id, detail.data as number[]);
      else {
        history.record({ event: "rejected", id: call.id, code, message });
        // A draining caller does not wait for hosts that are still starting.
        const isHosted = this.#hosts.some((host) => new Runtime(host.peer).countsOf("rooms").open > 0);
        const isStated = this.#hasFaults
          ? statedErrors.includes(code)
          : code === "no-responder" && peer.isDraining && !isHosted;
        if (this.#hasLongStall && message.endsWith(`within ${handlerMaxMs} ms, so the state is unchanged`))
          history.timedOut(call.id);
        else if (!isStated)
          history.violate("result or stated error", `call ${call.id} rejects with ${code}: ${message}`);
        return false;
      }
    }
    return true;
  }

  async #edit({ peer }: Process, endAt: number): Promise<void> {
    const { history } = this;
    await using store = await openKeys<number[]>(peer, "shards/rooms");
    for (; this.#network.now < endAt; await new Runtime(peer).sleep(100)) {
      const { id, key } = history.begin("operator", { key: this.#dice.pick(keys), kind: "append", retry: false });
      try {
        const { value = [], version: ifVersion } = await store.get(key);
        if (await store.set(key, [...value, id], { ifVersion })) history.announced(id, [...value, id]);
      } catch (error) {
        if ((error as HearsayError).code !== "timeout") throw error;
      }
    }
  }

  async #stop(how: Stop, ...hosts: Process[]): Promise<void> {
    const network = this.#network;
    const stops = hosts.map(async (host) => {
      this.#hosts.splice(this.#hosts.indexOf(host), 1);
      this.history.record({ event: how, host: host.name });
      if (how === "crash") return network.crash(host.peer);
      if (how === "close") return host.peer.close();
      await host.peer.drain({ timeoutMs: 20_000 }).catch(({ message }: Error) => {
        if (!this.#hasFaults) this.history.violate("graceful shutdown", `${host.name}: ${message}`);
      });
    });
    await network.until(Promise.all(stops));
  }

  async #restart(how: Stop, hosts: readonly Process[], downMs: number): Promise<Process[]> {
    await this.#stop(how, ...hosts);
    await this.#network.advance(downMs);
    return hosts.map((host) => this.#start(host));
  }

  /** The other hosts must get an answer for every key while one is frozen. */
  #expectFailover(frozen: Process): void {
    for (const host of this.#hosts.filter((other) => other !== frozen))
      for (const key of keys) {
        const cancel = new Runtime(host.peer).after(failoverMs, () =>
          this.history.violate("one host harms only itself", `${host.name} waits for ${key} at a frozen host`),
        );
        void this.#call(host, { key, kind: "read", retry: true }).then((isAnswered) => isAnswered && cancel());
      }
  }

  /** @param isCalm - whether there has been no fault before this operation */
  async #apply({ do: what, host: index, forMs }: ServedOperation, isCalm: boolean): Promise<void> {
    const network = this.#network;
    const all = [...this.#hosts];
    const host = all[index % all.length]!;
    if (what === "restart") await this.#restart("drain", [host], forMs);
    else if (what === "crash" || what === "close") await this.#restart(what, [host], forMs);
    else if (what === "drain-all" || what === "crash-all")
      await this.#restart(what === "crash-all" ? "crash" : "drain", all, forMs);
    else if (what === "surge") {
      this.#start(host);
      await network.advance(forMs);
      await this.#stop("drain", host);
    } else if (what === "recount") {
      this.#count += 1 + (index % 7);
      for (const old of all) await this.#restart("drain", [old], 0).then(() => network.advance(forMs));
    } else if (what === "crash-loop") {
      for (let victims = [host], lives = 0; lives <= 3; lives++) {
        victims = await this.#restart("crash", victims, this.#dice.between(0, 500));
        await network.advance(this.#dice.between(0, forMs));
      }
    } else if (what === "clock")
      host.machine.clockAheadMs = this.#dice.between(0, 2 * clockErrorMaxMs) - clockErrorMaxMs;
    else if (what === "edit") await network.until(this.#edit(host, network.now + forMs), { limitMs: calmMaxMs });
    else if (what === "replace") {
      await this.#stop("crash", host);
      await network.advance(forMs);
      this.#start({ name: host.name, machine: { dataDir: "new disk", clockAheadMs: 0 } });
    } else {
      if (what !== "stall") network.partition([host.peer]);
      const { maxPauseMs, workMaxMs } = this.#plan.served;
      this.#hasLongStall ||= what !== "split" && forMs + workMaxMs >= handlerMaxMs + maxPauseMs;
      if (what !== "split") network.freeze(host.peer);
      if (what === "stall" && isCalm && forMs > failoverMs) this.#expectFailover(host);
      await network.advance(forMs);
      if (what !== "split") network.thaw(host.peer);
      if (what === "suspend") await network.advance(this.#dice.between(0, 1_000));
      network.heal();
    }
  }
}
