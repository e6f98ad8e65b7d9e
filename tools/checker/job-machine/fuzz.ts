/**
 * Applies random entries to the state machine of queues. The first replica applies each at once, and plays the leader:
 * its outcomes drive simulated workers, and are checked against what those know. The others lag, save, restart and
 * install snapshots at moments of their own, and must end with the same rows. A command that throws makes every replica
 * roll back to its own last save.
 */
import assert from "node:assert/strict";
import { type EncodedChange, encodeEntry } from "../../../src/durable/deployment/entry.ts";
import { encodeDeploymentChange } from "../../../src/durable/deployment/replicated-state.ts";
import type { Resource } from "../../../src/durable/deployment/service.ts";
import { type Batch, replyLimitsOf } from "../../../src/durable/queue/machine/batches.ts";
import { isAddingBulk } from "../../../src/durable/queue/machine/bulks.ts";
import {
  type CommandsHead,
  encodedRecords,
  type Head,
  type JobOutcome,
  type Order,
  proposalOf,
  restoreProposal,
} from "../../../src/durable/queue/machine/changes.ts";
import { exportPages } from "../../../src/durable/queue/machine/export.ts";
import { compareStarts, type Job, type List, lists } from "../../../src/durable/queue/machine/job.ts";
import { type JobMachine, nextWorkAt } from "../../../src/durable/queue/machine/job-machine.ts";
import type { Queue } from "../../../src/durable/queue/machine/queue.ts";
import type { Worker } from "../../../src/durable/queue/machine/queue-state.ts";
import {
  idOf,
  type JobRecord,
  type Outcome,
  type QueueRecord,
  resultOf,
} from "../../../src/durable/queue/model/records.ts";
import { pack } from "../../../src/durable/queue/protocol/batch.ts";
import type { Command, CommandResult, LaneName } from "../../../src/durable/queue/protocol/commands.ts";
import { encodeMessage } from "../../../src/durable/queue/protocol/messages.ts";
import { jobService } from "../../../src/durable/queue/server/job-server.ts";
import { Dice } from "../common/dice.ts";
import { Replica } from "../key-machine/replica.ts";
import { type Call, Commands } from "./commands.ts";
import { checkQueues, storedJobsOf } from "./invariants.ts";

/** So small that exports and the duplicates of bulks take several pages. */
const maxPayloadBytes = 16_384;
const entriesPerRun = 600;
const queueNames = ["mail", "reports"];

/** What the simulated processes know of one queue. */
interface Users {
  readonly name: string;
  readonly senders: readonly Commands[];
  /** The assigned attempts whose workers have not reported their end, and those that they may report again. */
  attempts: Order[];
  readonly reported: { readonly worker: string; readonly record: QueueRecord }[];
  lastBatch: { readonly bytes: Uint8Array; readonly results: readonly CommandResult[] } | undefined;
}

class Run {
  readonly #dice: Dice;
  readonly #first: Replica<JobMachine>;
  readonly #others: readonly Replica<JobMachine>[];
  readonly #log: Uint8Array[] = [];
  readonly #users: readonly Users[];
  /** The group of each assigned attempt, unless its worker has been taken for dead. */
  readonly #groups = new WeakMap<Order, string | undefined>();
  #now = 1_800_000_000_000;
  #skewMs = 0;
  #lastNumber = 0;
  #faults = 0;

  constructor(dice: Dice, [first, ...others]: readonly Replica<JobMachine>[], hasGroups: boolean) {
    this.#dice = dice;
    this.#first = first!;
    this.#others = others;
    this.#users = queueNames.map((name) => {
      const senders = [1, 4_080].map((firstSeq, at) => new Commands(dice, `${name}-1-${at}`, firstSeq, hasGroups));
      return { name, senders, attempts: [], reported: [], lastBatch: undefined };
    });
    for (const name of queueNames) this.#configure(name);
  }

  async play(): Promise<void> {
    const dice = this.#dice;
    while (this.#log.length < entriesPerRun) {
      this.#now += dice.pick([0, 0, 0, 1, 20, 150]) + (dice.oneIn(300) ? 90_000_000 : 0);
      if (dice.oneIn(100)) this.#skewMs = dice.between(-2_000, 2_000);
      this.#act(dice.pick(this.#users));
      assert.equal(
        this.#first.faults.length,
        this.#faults,
        `a command has thrown: ${(this.#first.faults.at(-1) as Error)?.stack}`,
      );
      if (dice.oneIn(25)) this.#check();
      const other = dice.pick(this.#others);
      if (dice.oneIn(3)) other.applyUpTo(this.#log, dice.between(other.state.appliedIndex, this.#log.length));
      if (dice.oneIn(10)) other.save();
      if (dice.oneIn(40)) await other.restart();
      if (dice.oneIn(150) && other.storage.log.lastIndex < this.#log.length) other.install(this.#first);
      if (dice.oneIn(100)) this.#compare(other);
    }
    for (const users of this.#users) this.#checkTransfer(users);
    this.#check();
    for (const other of this.#others) this.#compare(other);
  }

  #resourceOf(name: string): Resource {
    return this.#first.state.resources.byName.get(name)!;
  }

  #queueOf(name: string): Queue {
    return this.#first.machine.queueOf(this.#resourceOf(name));
  }

  /** It must not save, or the first replica would never have much to roll back. */
  #jobsOf(name: string): Job[] {
    const queue = this.#queueOf(name);
    return queue.state.counts.flatMap((_, list) =>
      list === lists.running ? queue.runningAt() : queue.first(list as List, 1_000),
    );
  }

  #append(change: EncodedChange): unknown {
    const head = { now: this.#now, wallMs: this.#now - this.#skewMs, seed: this.#dice.between(0, 2 ** 30) };
    this.#log.push(encodeEntry(head, [change]));
    this.#first.applyUpTo(this.#log, this.#log.length);
    return this.#first.outcomes[0];
  }

  #configure(name: string, limits = this.#dice.pick([{}, {}, { maxJobs: 25 }, { maxBytes: 12_000 }])): void {
    this.#append(encodeDeploymentChange({ type: "configure", name, limits }));
  }

  #propose(users: Users, head: Head & { workers?: Worker[]; isListened?: boolean }, message?: Uint8Array): JobOutcome {
    const { bytes } = proposalOf({ ...head, maxPayloadBytes }, message && { bytes: message, message: {} });
    return this.#apply(users, bytes);
  }

  #apply(users: Users, bytes: Uint8Array): JobOutcome {
    const outcome = this.#append({ resource: this.#resourceOf(users.name).id, bytes }) as JobOutcome | Error;
    if (outcome instanceof Error) throw new Error(`a change has failed: ${(this.#first.faults.at(-1) as Error).stack}`);
    const queue = this.#queueOf(users.name);
    const starts = outcome.orders.filter(({ type }) => type === "start");
    for (const start of starts) {
      const own = users.attempts.filter(({ worker }) => worker === start.worker);
      const { slots, awaited } = queue.state.workers.find(({ name }) => name === start.worker)!;
      assert(own.length < slots, "a worker gets more jobs than it has slots");
      assert(!queue.state.isPaused && !isAddingBulk(queue.state), "a job starts although none may");
      const job = queue.get(start)!;
      assert(job.at <= this.#now, "a job starts before it is due");
      const isOvertaken = (other: Job): boolean => compareStarts(other, job) < 0;
      assert(awaited !== undefined || !queue.first(lists.ready, 1).some(isOvertaken), "a job starts out of order");
      if (job.group !== undefined) {
        const isAhead = (other: Job): boolean =>
          other.group === job.group && !other.hasEnded && other.place < job.place;
        assert(!this.#jobsOf(users.name).some(isAhead), "a job overtakes another of its group");
        assert(!users.attempts.some((other) => this.#groups.get(other) === job.group), "two jobs of a group overlap");
        this.#groups.set(start, job.group);
      }
      users.attempts.push(start);
    }
    const { concurrency = Number.POSITIVE_INFINITY } = queue.entries.settings;
    assert(starts.length === 0 || queue.running.size <= concurrency, "more jobs run than the concurrency allows");
    return outcome;
  }

  #send(
    users: Users,
    sender: Commands,
    lane: LaneName,
    calls: readonly Call[],
    facts: Partial<CommandsHead> = {},
  ): readonly CommandResult[] {
    const numbered: Command[] = calls.map((call) => ({ ...call, number: ++this.#lastNumber }));
    const [commands, records] = pack(numbered);
    const batch: Batch = { op: "commands", lane, member: sender.name, commands, records };
    const first = Math.floor((this.#now - this.#skewMs) / 1_000 + 1) * 1_000;
    const crons = Object.fromEntries(
      numbered.filter(({ name }) => name === "setSchedule").map(({ number }) => [number, { first }]),
    );
    const head = { ...facts, op: "commands", crons, maxPayloadBytes } as const;
    const { bytes } = proposalOf(head, { bytes: encodeMessage(batch), message: batch });
    const { results } = this.#apply(users, bytes);
    users.lastBatch = lane === "change" && results.length === calls.length ? { bytes, results } : undefined;
    return results;
  }

  #act(users: Users): void {
    const dice = this.#dice;
    const { name } = users;
    const sender = dice.pick(users.senders);
    const now = this.#now - this.#skewMs;
    const [queue, jobs] = [this.#queueOf(name), this.#jobsOf(name)];
    const kind = dice.between(0, 99);
    if (kind < 22) this.#add(users, sender);
    else if (kind < 40)
      this.#send(
        users,
        sender,
        "change",
        dice.repeat(1, 3, () => sender.change(queue, jobs, now)),
      );
    else if (kind < 58) {
      const expired = queue.runningAt().filter((job) => job.isClaimed && dice.oneIn(2));
      const facts = { expired: expired.map(({ id, version }) => [id, version] as const) };
      this.#send(
        users,
        sender,
        "work",
        dice.repeat(1, 3, () => sender.work(jobs, now)),
        facts,
      );
    } else if (kind < 78) this.#report(users, sender);
    else if (kind < 84) this.#keepUp(users);
    else if (kind < 89) this.#changeWorkers(users, sender, jobs);
    else if (kind < 92) this.#attach(users, sender.name);
    else if (kind < 94) this.#addBulk(users, sender);
    else if (kind < 96) this.#resend(users);
    else if (kind < 98) this.#throw(users, sender);
    else if (kind < 99) this.#configure(name);
    else this.#importFrom(dice.pick(queueNames), users, sender);
  }

  #add(users: Users, sender: Commands): void {
    const { maxJobs = Number.POSITIVE_INFINITY } = this.#resourceOf(users.name).limits;
    const pinned = (): number =>
      this.#jobsOf(users.name).filter((job) => job.state !== "completed" && job.schedule === undefined).length;
    const before = pinned();
    this.#send(users, sender, "add", [
      { name: "add", args: {}, records: this.#dice.repeat(1, 5, () => sender.job(this.#now)) },
    ]);
    assert(pinned() <= Math.max(before, maxJobs), "a queue exceeds maxJobs");
  }

  /** A bulk of three pages, with other changes between its steps. Its sender may give up before the last page. */
  #addBulk(users: Users, sender: Commands): void {
    const dice = this.#dice;
    const jobs = dice.repeat(9, 9, () => sender.job(this.#now));
    const page = (name: "stage" | "addBulk", from: number): CommandResult | undefined => {
      const args = { bulk: jobs[0]!.seq, from, isInDoubt: false };
      return this.#send(users, sender, "add", [{ name, args, records: jobs.slice(from, from + 3) }])[0];
    };
    const isStaged = !page("stage", 0)?.refusal && !page("stage", 3)?.refusal && !dice.oneIn(5);
    let result = isStaged ? page("addBulk", 6) : { refusal: "missing" };
    for (; result === undefined; result = page("addBulk", 6))
      if (dice.oneIn(3)) this.#report(users, sender);
      else this.#propose(users, { op: "upkeep" });
    const duplicates = new Set(
      (result as CommandResult<{ duplicates: [number][] }>).value?.duplicates.map(([seq]) => seq),
    );
    const known = jobs.filter((job) => this.#queueOf(users.name).knows(job));
    const isWhole = (job: JobRecord): boolean => known.includes(job) || duplicates.has(job.seq);
    assert(result.refusal === undefined ? jobs.every(isWhole) : known.length === 0, "a bulk is added in part");
  }

  #report(users: Users, sender: Commands): void {
    const dice = this.#dice;
    if (users.reported.length > 0 && dice.oneIn(6)) {
      const { worker, record } = dice.pick(users.reported);
      const outcome = this.#propose(users, { op: "results", worker }, encodedRecords([record]).bytes);
      assert.equal(outcome.completed + outcome.retried, 0, "a result counts twice");
      return;
    }
    const ended = users.attempts.filter(({ worker }) => worker === sender.name && !dice.oneIn(3));
    const records = ended.map((attempt) => {
      const outcome: Outcome = dice.pick([
        { outcome: "completed", value: sender.text() },
        { outcome: "completed", value: "", detail: "it was not JSON" },
        { outcome: dice.pick(["error", "error", "fatal"]), error: sender.text(), stack: "at handler" },
        { outcome: dice.pick(["returned", "crashed"]) },
        { outcome: "postponed", delayMs: 100 },
      ]);
      return resultOf({ ...attempt, attempts: 1 }, outcome);
    });
    users.attempts = users.attempts.filter((attempt) => !ended.includes(attempt));
    users.reported.push(...records.map((record) => ({ worker: sender.name, record })));
    this.#propose(users, { op: "results", worker: sender.name }, encodedRecords(records).bytes);
  }

  /** A session begins. The worker may have missed some of its jobs, and may have been taken for dead before. */
  #attach(users: Users, worker: string): void {
    const dice = this.#dice;
    const own = users.attempts.filter((attempt) => attempt.worker === worker);
    const kept = own.filter(() => !dice.oneIn(3));
    users.attempts = users.attempts.filter((attempt) => attempt.worker !== worker);
    if (dice.oneIn(2)) {
      for (const attempt of kept) this.#groups.delete(attempt);
      this.#propose(users, { op: "upkeep", gone: [[worker, !dice.oneIn(3)]] });
    }
    users.attempts.push(...kept);
    const held = kept.map(({ producer, seq, version }) => ({ producer, seq, version, attempts: 1, isClaim: false }));
    this.#propose(users, { op: "results", worker, held });
    const busy = users.attempts.filter((attempt) => attempt.worker === worker).length;
    assert.equal(this.#queueOf(users.name).busyAt(worker), busy, "a worker's slots differ from its attempts");
  }

  #changeWorkers(users: Users, sender: Commands, jobs: readonly Job[]): void {
    const dice = this.#dice;
    const names = jobs.filter(() => dice.oneIn(6)).map(({ name }) => name);
    const workers = users.senders.map(({ name }): Worker => {
      const slots = dice.between(0, 3);
      const awaited =
        name === sender.name && dice.oneIn(4) ? { names, slots, added: { first: 9, last: 5_000 } } : undefined;
      return { name, address: "", slots, awaited };
    });
    this.#propose(users, { op: "upkeep", workers, isListened: !dice.oneIn(4) });
  }

  /** As the server does: plans cron runs, and lets entries follow until nothing is due. */
  #keepUp(users: Users): void {
    const nextAt = Math.floor((this.#now - this.#skewMs) / 1_000 + 1) * 1_000;
    for (let tries = 0; ; tries++) {
      const { state, entries } = this.#queueOf(users.name);
      const plans = state.unplanned.map((name) => {
        const { run, nextAt: before } = entries.schedule(name)!;
        return { name, run: idOf(run), action: "advance", plan: { nextAt: Math.max(nextAt, before + 1_000) } } as const;
      });
      this.#propose(users, { op: "upkeep", plans });
      if (nextWorkAt(this.#queueOf(users.name)) > this.#now) break;
      assert(tries < 20, "the queue never comes to rest");
    }
    const isDue = (job: Job): boolean => job.list === lists.delayed && job.at <= this.#now;
    assert(!this.#jobsOf(users.name).some(isDue), "a job that is due stays delayed");
  }

  #resend(users: Users): void {
    const { bytes, results } = users.lastBatch ?? {};
    const plain = (value: unknown): unknown => JSON.parse(JSON.stringify(value));
    // A session outlasts any resend that the leader accepts.
    if (bytes !== undefined && this.#now - this.#queueOf(users.name).state.now < 60_000)
      assert.deepEqual(plain(this.#apply(users, bytes).results), plain(results), "a resend gets other results");
    users.lastBatch = undefined;
  }

  /** A command that stores a job, and then throws. */
  #throw(users: Users, sender: Commands): void {
    const [stored, broken] = [
      { ...sender.job(this.#now), dedupeKey: "", key: "" },
      { ...sender.job(this.#now), settings: "{", key: "" },
    ];
    const [result] = this.#send(users, sender, "add", [{ name: "add", args: {}, records: [stored, broken] }]);
    this.#faults++;
    assert(
      result?.refusal === "failed" && !this.#queueOf(users.name).knows(stored),
      "a command that throws has an effect",
    );
  }

  #export(name: string): QueueRecord[][] {
    this.#first.save();
    const options = { ...replyLimitsOf(maxPayloadBytes), now: this.#now };
    return [...exportPages(this.#first.storage.sql, this.#resourceOf(name).id, options)];
  }

  #importFrom(source: string, users: Users, sender: Commands): void {
    for (const records of this.#export(source).slice(0, 4))
      if (this.#dice.oneIn(2)) this.#send(users, sender, "change", [{ name: "import", args: {}, records }]);
      else this.#apply(users, restoreProposal(records, maxPayloadBytes).bytes);
  }

  /** Restores an export into a new queue, twice. */
  #checkTransfer(users: Users): void {
    const name = `${users.name}.copy`;
    const pages = this.#export(users.name);
    const { sql } = this.#first.storage;
    const contentOf = (queue: Queue, job: Job | undefined): unknown => {
      const { parts } = queue.tables;
      const values = job && (["payload", "progress", "result", "trace"] as const).map((one) => parts.value(job, one));
      return job && [job.key, job.priority, job.crashes, job.settings, values, parts.lines(job, {}, 1_000)];
    };
    this.#configure(name, {});
    const restore = (): number =>
      pages.reduce(
        (added, page) =>
          added + this.#apply({ ...users, name }, restoreProposal(page, maxPayloadBytes).bytes).imported!.added,
        0,
      );
    restore();
    assert.equal(restore(), 0, "an import adds a job twice");
    const [queue, copy] = [this.#queueOf(users.name), this.#queueOf(name)];
    // Retention may delete a finished job at once, and a schedule replaces a run that it can't tell from a leftover.
    for (const job of storedJobsOf(sql, queue).filter((one) => !one.hasEnded && one.schedule === undefined))
      assert.deepEqual(contentOf(copy, copy.get(job)), contentOf(queue, job), "an export loses something");
    const orderIn = (one: Queue): string[] => {
      const jobs = storedJobsOf(sql, queue).flatMap((job) => (job.group && !job.hasEnded && one.get(job)) || []);
      return jobs.sort((a, b) => Buffer.from(a.group!).compare(Buffer.from(b.group!)) || a.place - b.place).map(idOf);
    };
    assert.deepEqual(orderIn(copy), orderIn(queue), "an export changes the order of a group");
  }

  #check(): void {
    this.#first.save();
    checkQueues(this.#first.storage.sql, [...this.#first.state.resources.byId.values()]);
  }

  #compare(other: Replica<JobMachine>): void {
    other.applyUpTo(this.#log, this.#log.length);
    assert.deepEqual(other.dump(), this.#first.dump(), "the replicas differ");
  }
}

/** Plays one run. @throws AssertionError as a rejection, if the replicas differ or break a rule */
export async function fuzz(randomSeed: number, hasGroups = false): Promise<void> {
  const replicas = await Promise.all([0, 1, 2].map(() => Replica.open(jobService)));
  try {
    await new Run(new Dice(randomSeed), replicas, hasGroups).play();
  } finally {
    for (const replica of replicas) replica.close();
  }
}
