/**
 * Answers the requests for one queue at one replica. One that does not lead answers only the lane `status`.
 *
 * Specification: docs/internals/protocol/queue-jobs.md.
 */
import type { Resource, Server, Service, Summary } from "../../deployment/service.ts";
import { type Batch, encodeResults, type ReplyLimits, readBatch, replyLimitsOf } from "../machine/batches.ts";
import { fits } from "../machine/capacity.ts";
import { type Encoded, firstRunOf, type Head, isRead, type JobOutcome } from "../machine/changes.ts";
import { exportPage } from "../machine/export.ts";
import { JobMachine } from "../machine/job-machine.ts";
import type { Queue } from "../machine/queue.ts";
import { steadySkewMs } from "../machine/step.ts";
import { gapOf } from "../model/missing-jobs.ts";
import { isStore } from "../model/store-name.ts";
import { asBuffer } from "../protocol/codec.ts";
import type { CommandName, Handlers } from "../protocol/commands.ts";
import { decodeMessage, encodeMessage, type Request } from "../protocol/messages.ts";
import type { QueueStatus } from "../types.ts";
import type { Context, Host, Proposing } from "./host.ts";
import { Leader, type Reply, refusalOf } from "./leader.ts";
import { jobReads } from "./reads.ts";
import { ActivityLog, noTotals, statusOf, type Totals } from "./status.ts";
import { proposeResults } from "./worker-link.ts";

/** What outlasts the servers of a queue in one process. */
interface Memory {
  readonly totals: Totals;
  sessions: number;
  /** The term in which this process has first led. */
  firstTerm: number | undefined;
}

const memories = new WeakMap<JobMachine, Map<number, Memory>>();

function memoryOf(machine: JobMachine, { id }: Resource): Memory {
  const byId = memories.get(machine) ?? new Map<number, Memory>();
  const memory = byId.get(id) ?? { totals: noTotals(), sessions: 0, firstTerm: undefined };
  memories.set(machine, byId.set(id, memory));
  return memory;
}

const acceptance = (): Uint8Array => encodeMessage({ ok: true } as object);

class JobServer implements Server, Host {
  readonly context: Context;
  readonly resource: Resource;
  readonly #machine: JobMachine;
  readonly #memory: Memory;
  readonly #leader: Leader | undefined;
  readonly #activity: ActivityLog;
  readonly #statusReads: Partial<Handlers<CommandName>>;
  readonly #reads: Partial<Handlers<CommandName>>;
  #skewMs: number;
  #isReviewing = false;

  constructor(machine: JobMachine, context: Context) {
    this.context = context;
    this.resource = context.resource;
    this.#machine = machine;
    this.#memory = memoryOf(machine, context.resource);
    this.#skewMs = this.queue.state.skewMs;
    if (context.isLeader) this.#memory.firstTerm ??= this.queue.state.now === 0 ? 0 : context.term;
    this.#activity = new ActivityLog(this, this.#memory.totals, (this.#memory.firstTerm ?? context.term) > 1);
    this.#leader = context.isLeader ? new Leader(this, this.#memory.totals) : undefined;
    this.#statusReads = { ...jobReads(this), ...this.#statusHandlers() };
    this.#reads = { ...this.#statusReads, ...this.#leader?.watches.handlers };
    this.changed();
  }

  get queue(): Queue {
    return this.#machine.queueOf(this.resource);
  }

  get now(): number {
    return Math.floor(this.context.now);
  }

  get limits(): ReplyLimits {
    return replyLimitsOf(this.context.maxPayloadBytes);
  }

  get skewMs(): number {
    const { now, wallMs } = this.context;
    const stored = this.queue.state.skewMs;
    this.#skewMs = steadySkewMs(now, wallMs, steadySkewMs(now, wallMs, stored) === stored ? stored : this.#skewMs);
    return this.#skewMs;
  }

  respond(bytes: Uint8Array, _from: string, reply: Reply): void {
    const leader = this.#leader;
    const request = decodeMessage<Request>(asBuffer(bytes));
    const isBatch = request?.op === "commands" && Array.isArray(request.commands);
    if (isBatch && request.lane === "status") reply(encodeResults(readBatch(request, this.#statusReads, this.limits)));
    else if (leader === undefined) reply(refusalOf());
    else if (isBatch) this.#commands(leader, { message: request, bytes }, reply);
    else if (request?.op === "report") this.#report(leader, { message: request, bytes }, reply);
    else if (request?.op === "hello") {
      leader.workers.links.get(request.member)?.greeted();
      leader.listeners.greeted(request.member);
      this.review();
      reply(acceptance());
    } else reply(refusalOf());
  }

  changed(): void {
    this.#leader?.workers.changed();
    this.#leader?.listeners.changed();
    this.review();
  }

  participated(outcome: unknown): void {
    this.#leader?.take(outcome as JobOutcome);
    this.review();
  }

  summary(): Summary {
    const { state, entries } = this.queue;
    const rules = { isPaused: state.isPaused, settings: entries.settings, scheduleSum: state.scheduleSum };
    return { status: this.#status(), rules, ...this.#leader?.workers.summary };
  }

  end(): void {
    this.#leader?.watches.end();
  }

  propose(head: Head, proposing?: Proposing): void {
    this.#leader!.propose(head, proposing);
  }

  review(): void {
    if (this.#isReviewing || this.#leader === undefined) return;
    this.#isReviewing = true;
    this.context.soon(() => {
      this.#isReviewing = false;
      this.#leader!.review();
      this.#activity.sample();
      this.context.summaryChanged();
    });
  }

  newSession(): string {
    return `${this.context.self}/${this.context.term}.${this.resource.id}.${++this.#memory.sessions}`;
  }

  #commands(leader: Leader, encoded: Encoded<Batch>, reply: Reply): void {
    const batch = firstRunOf(encoded.message);
    if (batch.lane === "read" || batch.commands.some(isRead)) leader.read(batch, this.#reads, reply);
    else if (batch.lane === "work") leader.work({ ...encoded, message: batch }, reply);
    else leader.change({ ...encoded, message: batch }, reply);
  }

  /** The news that a worker has left can overtake its last report. Versions fence the results, so they always apply. */
  #report(leader: Leader, encoded: Encoded<Request<"report">>, reply: Reply): void {
    const { member } = encoded.message;
    const link = leader.workers.links.get(member);
    if (link === undefined) proposeResults(this, member, encoded, () => reply(refusalOf()));
    else link.takeReport(encoded, (isTaken) => reply(isTaken ? acceptance() : refusalOf()));
  }

  #status(): QueueStatus {
    // A new leader has no sessions yet, so counting those would make a queue in use look unused, and allow its deletion.
    const workers = this.context.clients.filter(({ worker }) => worker === "active").length;
    return statusOf(this, this.#memory.totals, workers);
  }

  #statusHandlers(): Handlers<"status" | "activity" | "subscribe" | "export"> {
    const { context } = this;
    return {
      status: ({ withGap, more }) => {
        const gap = withGap ? gapOf(context) : undefined;
        return { value: { status: this.#status(), now: this.now, gap, fits: more && fits(this, more) } };
      },
      activity: () => ({ value: this.#activity.read() }),
      subscribe: () => {
        this.#leader?.listeners.subscribe();
        this.review();
        return { value: this.queue.state.lastEventId };
      },
      export: ({ after }) => {
        // An export reads rows, which running jobs and blocks may not have yet.
        this.#machine.save();
        const { records, cursor } = exportPage(this.queue, after, { ...this.limits, now: this.now });
        return { value: { cursor, gap: gapOf(context) }, records };
      },
    };
  }
}

/** Job queues. */
export const jobService: Service<JobMachine> = {
  owns: (name) => !isStore(name),
  createMachine: (sql) => new JobMachine(sql),
  createServer: (machine, context) => new JobServer(machine, context),
};
