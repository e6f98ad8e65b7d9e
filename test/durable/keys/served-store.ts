/** One store's server and state machine, in a deployment whose log, clocks and processes the test controls. */
import { encodeEntry } from "../../../src/durable/deployment/entry.ts";
import { encodeDeploymentChange } from "../../../src/durable/deployment/replicated-state.ts";
import type { ContextOf, ProcessStatus, Server } from "../../../src/durable/deployment/service.ts";
import type { KeyMachine } from "../../../src/durable/keys/machine/key-machine.ts";
import { keyService } from "../../../src/durable/keys/server/key-server.ts";
import type { ValueRecord } from "../../../src/durable/queue/model/key-records.ts";
import { queueOfStore } from "../../../src/durable/queue/model/store-name.ts";
import { pack, unpack } from "../../../src/durable/queue/protocol/batch.ts";
import { asBuffer } from "../../../src/durable/queue/protocol/codec.ts";
import {
  type ArgsOf,
  type CommandName,
  type CommandResult,
  type LaneName,
  lanes,
  type ResultOf,
} from "../../../src/durable/queue/protocol/commands.ts";
import { decodeMessage, encodeMessage, type Reply } from "../../../src/durable/queue/protocol/messages.ts";
import { Replica } from "../../../tools/checker/key-machine/replica.ts";
import { atEnd } from "../../support/cleanup.ts";

export const recordOf = (key: string, value: string, expiresAt = 0): ValueRecord => ({
  type: "value",
  key,
  version: 0,
  expiresAt,
  value,
});

interface Sending {
  readonly member?: string;
  readonly lane?: LaneName;
  readonly records?: readonly ValueRecord[];
}

export class ServedStore {
  now = 1_800_000_000_000;
  missingCopies = 0;
  /** Whether proposals are applied. Otherwise they wait. */
  isCommitting = true;
  /** What waits for the store's copies, if it is set. */
  uncopied: (() => void)[] | undefined;
  readonly log: Uint8Array[] = [];
  readonly statuses = new Map<string, ProcessStatus>();
  /** The requests that the server has sent. */
  readonly calls: object[] = [];
  readonly timers = new Set<{ at: number; code(): void }>();
  readonly replica: Replica;
  server!: Server;
  readonly #name = queueOfStore("app");
  #steps: (() => void)[] = [];
  #proposals: (() => void)[] = [];
  #monotonicMs = 0;
  #numbers = 0;

  static async open(maxBytes?: number): Promise<ServedStore> {
    const replica = await Replica.open();
    atEnd(() => replica.close());
    return new ServedStore(replica, maxBytes);
  }

  private constructor(replica: Replica, maxBytes: number | undefined) {
    this.replica = replica;
    this.#append(encodeDeploymentChange({ type: "configure", name: this.#name, limits: { maxBytes } }), this.now);
    this.elect();
  }

  get id(): number {
    return this.replica.state.resources.byName.get(this.#name)!.id;
  }

  /** Replaces the server, as a change of the leader does. Open proposals are lost. */
  elect(isLeader = true): void {
    const store = this;
    this.server?.end();
    this.timers.clear();
    [this.#steps, this.#proposals] = [[], []];
    const context: ContextOf<KeyMachine> = {
      resource: this.replica.state.resources.byName.get(this.#name)!,
      isLeader,
      term: 1,
      self: "leader-1-1",
      get now() {
        return store.now;
      },
      wallMs: 0,
      mayClockStep: true,
      get monotonicMs() {
        return store.#monotonicMs;
      },
      clients: [],
      maxPayloadBytes: 1_048_576,
      get missingCopies() {
        return store.missingCopies;
      },
      isWindingDown: false,
      replication: () => ({ leader: "leader", format: 1, copies: 2, missingCopies: this.missingCopies, replicas: [] }),
      statusOf: (name) => this.statuses.get(name) ?? "running",
      propose: ({ bytes }, done) => {
        const { now } = this;
        this.#proposals.push(() => done(this.#append({ resource: this.id, bytes }, now) as never));
      },
      whenCopied: (done) => (this.uncopied === undefined ? done() : void this.uncopied.push(done)),
      read: (done) => done(),
      call: (name, request) => void this.calls.push({ name, ...decodeMessage(asBuffer(request)), records: undefined }),
      soon: (code) => void this.#steps.push(code),
      after: (delayMs, code) => {
        const timer = { at: this.#monotonicMs + Math.max(0, delayMs), code };
        this.timers.add(timer);
        return () => this.timers.delete(timer);
      },
      report() {},
      summaryChanged() {},
    };
    this.server = keyService.createServer(this.replica.machine, context);
    this.settle();
  }

  settle(): void {
    const next = () => this.#steps.shift() ?? (this.isCommitting ? this.#proposals.shift() : undefined);
    for (let step = next(); step !== undefined; step = next()) step();
  }

  advance(forMs: number): void {
    const endsAt = this.#monotonicMs + forMs;
    for (;;) {
      const [timer] = [...this.timers].filter(({ at }) => at <= endsAt).sort((one, other) => one.at - other.at);
      const at = timer?.at ?? endsAt;
      this.now += at - this.#monotonicMs;
      this.#monotonicMs = at;
      if (timer === undefined) return;
      this.timers.delete(timer);
      timer.code();
      this.settle();
    }
  }

  /** Sends a command. The fields of the result are set once the server has replied. */
  send<Name extends CommandName>(name: Name, args: ArgsOf<Name>, sending: Sending = {}) {
    const { member = "ann-1-1", lane = lanes[name] } = sending;
    const [commands, records] = pack([{ name, args, number: ++this.#numbers, records: sending.records }]);
    const answer: ResultOf<Name> & { ok?: boolean } = {};
    const request = { op: "commands", lane, member, commands, records };
    this.server.respond(encodeMessage(request), member, (bytes) => {
      const reply = decodeMessage<Reply<"commands">>(asBuffer(bytes))!;
      Object.assign(answer, reply.ok ? { ok: true, ...unpack<CommandResult>(reply.results, reply.records)[0] } : reply);
    });
    this.settle();
    return answer;
  }

  set(key: string, value: string, args: ArgsOf<"setKey"> = {}) {
    return this.send("setKey", args, { records: [recordOf(key, value)] });
  }

  /** Writes `count` keys with this prefix, in one entry. */
  fill(prefix: string, count: number, ttlMs = 0, value = "1") {
    const records = Array.from({ length: count }, (_none, at) => recordOf(`${prefix}${at}`, value, ttlMs));
    return this.send("importKeys", { floor: 0, overwrites: true }, { records });
  }

  /** @returns the token, if the process of this name gets the lock */
  take(name: string, member: string, more: Partial<ArgsOf<"takeLock">> = {}): number | undefined {
    const args = { name, claim: `${member}/1`, ttlMs: 8_000, waits: false, ...more };
    return this.send("takeLock", args, { member }).value?.token;
  }

  get status() {
    return this.send("status", {}).value!.status;
  }

  #append(change: { resource: number; bytes: Uint8Array }, now: number): unknown {
    this.log.push(encodeEntry({ now, wallMs: now, seed: 0 }, [change]));
    this.replica.applyUpTo(this.log, this.log.length);
    return this.replica.outcomes[0];
  }
}
