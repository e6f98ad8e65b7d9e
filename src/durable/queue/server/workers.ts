/**
 * The workers of a queue, as its leader sees them: which of them may be given jobs, which are gone, and how long their
 * claims last. None of this is replicated. The state machine gets the conclusions in the changes that need them.
 */

import { lruSet } from "../../../protocol/core/collections/lru.ts";
import type { Summary } from "../../deployment/service.ts";
import type { Batch } from "../machine/batches.ts";
import type { CommandsHead, JobOutcome } from "../machine/changes.ts";
import { whyFenced } from "../machine/claims.ts";
import { hasJobToClaim } from "../machine/dispatch.ts";
import type { Job } from "../machine/job.ts";
import type { Worker } from "../machine/queue-state.ts";
import { limitedMsOf } from "../machine/rate-limit.ts";
import type { ArgsOf, CommandResult, Handlers, ResultOf } from "../protocol/commands.ts";
import type { Host } from "./host.ts";
import { reserveOf } from "./reserve.ts";
import { WorkerLink } from "./worker-link.ts";

/** How long jobs stay with a worker that this leader has never seen. Its announcement may still be on the way. */
const unknownWorkerMs = 3_000;
/** The same for a worker that has vanished while its process counts as running. The news of a crash may follow. */
const verdictMs = 250;
/** This many names of stalled jobs are kept for the next `reclaim`, which may never come. */
const stalledMax = 1_000;
const refusedTokensMax = 10_000;

type Command = Batch["commands"][number];

/** Renewals are not replicated, so a lease begins anew with each session. */
interface Lease {
  readonly version: number;
  readonly session: string;
  readonly endsAt: number;
}

/** A worker that has jobs, but is not announced. */
interface Absence {
  readonly wasSeen: boolean;
  hasWaited: boolean;
  isProposed: boolean;
  cancel: (() => void) | undefined;
}

const needsLeases = ({ name, args }: Command): boolean =>
  name === "reclaim" ||
  name === "removeIdle" ||
  (name === "sweep" && (args as ArgsOf<"sweep">).action === "removeIdle");

/** The workers of one server. */
export class Workers {
  /** By name. */
  readonly links = new Map<string, WorkerLink>();
  readonly #host: Host;
  readonly #absent = new Map<string, Absence>();
  readonly #leases = new WeakMap<Job, Lease>();
  readonly #refusedTokens = new Map<string | undefined, true>();
  #stalled: string[] = [];
  /** The list that was last proposed, as JSON. */
  #proposed: string;
  #mayHaveChanged = true;
  #isDetaching = false;

  constructor(host: Host) {
    this.#host = host;
    this.#proposed = JSON.stringify(host.queue.state.workers);
  }

  /** What a draining leader waits for. A worker that runs awaited jobs may keep getting more, so it counts apart. */
  get summary(): Omit<Summary, "status"> {
    const { queue, context } = this.#host;
    const links = [...this.links.values()];
    const busy = links.filter(({ name, awaited }) => awaited === undefined && queue.busyAt(name) > 0);
    const { reserved } = reserveOf(this.#host, this.#absent.keys());
    return {
      areAllVotersBusy: reserved !== undefined && queue.busyAt(reserved) > 0,
      awaitsResults: busy.some(({ client }) => client.worker === "stopped"),
      hasRunningJobs: busy.length > 0,
      servesAwaitedJobs: links.some(({ name, awaited }) => awaited !== undefined && name !== context.self),
    };
  }

  /** Follows the clients, and whether jobs may start. */
  changed(): void {
    const host = this.#host;
    const clients = new Map(host.context.clients.filter(({ worker }) => worker).map((one) => [one.name, one]));
    this.#mayHaveChanged = true;
    for (const [name, link] of this.links) {
      if (clients.has(name)) continue;
      link.close();
      this.links.delete(name);
      this.#absent.set(name, { wasSeen: true, hasWaited: false, isProposed: false, cancel: undefined });
    }
    for (const [name, client] of clients) {
      const known = this.links.get(name);
      const link = known ?? new WorkerLink(host, client, () => (this.#mayHaveChanged = true));
      link.client = client;
      if (known !== undefined) continue;
      this.links.set(name, link);
      link.open();
    }
  }

  /** The workers that may be given jobs, if they are not those that were last proposed. The caller must propose them. */
  takeList(): readonly Worker[] | undefined {
    if (!this.#mayHaveChanged) return undefined;
    const { missingCopies, isWindingDown } = this.#host.context;
    const { reserved, lastCopy } = reserveOf(this.#host, this.#absent.keys());
    const offerOf = (link: WorkerLink): Worker | undefined => {
      const offer = link.offer(isWindingDown || link.name === reserved);
      return offer && link.name === lastCopy ? { ...offer, hasLastCopy: true } : offer;
    };
    // Without enough copies, only too few disks would have the results.
    const list = missingCopies > 0 ? [] : [...this.links.values()].flatMap((link) => offerOf(link) ?? []);
    const text = JSON.stringify(list);
    this.#mayHaveChanged = false;
    if (text === this.#proposed) return undefined;
    this.#proposed = text;
    return list;
  }

  /** A change has failed, so the state machine may lack the list. */
  forgetList(): void {
    this.#proposed = "";
    this.#mayHaveChanged = true;
  }

  applied({ orders, stalled }: JobOutcome): void {
    for (const order of orders) this.links.get(order.worker)?.order(order);
    if (stalled.length > 0) this.#stalled = [...this.#stalled, ...stalled].slice(0, stalledMax);
  }

  /** Takes back the jobs of workers that are gone, wakes those that may claim a job, and sends what is due. */
  review(): void {
    const host = this.#host;
    const { queue } = host;
    this.#reviewAbsences();
    if (host.context.isWindingDown && !this.#isDetaching) this.#detach();
    for (const worker of queue.state.workers) {
      const link = this.links.get(worker.name);
      if (link?.awaitsJob && hasJobToClaim(host, worker)) link.wake();
    }
    for (const link of this.links.values()) {
      link.returnUnsent();
      link.pump();
    }
  }

  /** What the state machine must know to run a batch. Its renewals take effect here. */
  factsFor({ member, commands }: Batch): Omit<CommandsHead, "op" | "crons"> {
    let unattached: number[] | undefined;
    let skipped: number[] | undefined;
    for (const { name, number, args } of commands) {
      if (name === "renew") this.#renew(args as ArgsOf<"renew">, member);
      if (name !== "claim") continue;
      const { terms } = args as ArgsOf<"claim">;
      if (!this.#isAttached(args as ArgsOf<"claim">, member)) unattached = [...(unattached ?? []), number];
      else if (this.#refusedTokens.delete(terms.token)) skipped = [...(skipped ?? []), number];
    }
    if (!commands.some(needsLeases)) return { unattached, skipped };
    const reclaims = commands.some(({ name, isResent }) => name === "reclaim" && !isResent);
    return { unattached, skipped, expired: this.#expired(), stalled: reclaims ? this.#stalled.splice(0) : undefined };
  }

  /** Notes what a batch has claimed, and what it has failed to. */
  answered({ member, commands }: Batch, results: readonly CommandResult[], outcome?: JobOutcome): void {
    const link = this.links.get(member);
    for (const job of outcome?.claimed ?? []) this.#lease(job, job.leaseMs);
    if (outcome?.hasOvertaken) link?.reportOvertaking();
    for (const [at, { value, refusal, records }] of results.entries()) {
      const { name, args } = commands[at]!;
      if (name === "finish" && refusal !== undefined)
        lruSet(this.#refusedTokens, (args as ArgsOf<"finish">).token, true, refusedTokensMax);
      if (name !== "claim" || refusal !== undefined) continue;
      if (this.#refusedTokens.size > 0) this.#refusedTokens.delete((args as ArgsOf<"claim">).terms.token);
      if (link !== undefined && value === undefined && records === undefined) link.awaitsJob = true;
    }
  }

  /**
   * The handlers for a batch that would change nothing, so that idle workers cause no entries. Undefined for any other.
   *
   * @param isQuiet - whether no change is on its way, which could bring a job
   */
  idleHandlersFor({ member, commands }: Batch, isQuiet: boolean): Handlers<"claim" | "renew" | "reclaim"> | undefined {
    const host = this.#host;
    const isIdle = ({ name, args, isResent }: Command): boolean => {
      if (name === "reclaim") return !isResent && this.#stalled.length === 0 && this.#expired().length === 0;
      if (name !== "claim") return name === "renew";
      const claim = args as ArgsOf<"claim">;
      if (!this.#isAttached(claim, member)) return true;
      const worker = host.queue.state.workers.find(({ name }) => name === member);
      const isPlain = isQuiet && claim.only === undefined && !claim.terms.followsFinish;
      return isPlain && worker !== undefined && !hasJobToClaim(host, worker);
    };
    if (!commands.every(isIdle)) return undefined;
    return {
      claim: (args): ResultOf<"claim"> => {
        if (!this.#isAttached(args, member)) return { refusal: "unattached" };
        const limitedMs = limitedMsOf(host, args.terms.rateLimit);
        return limitedMs > 0 ? { value: { limitedMs } } : {};
      },
      renew: (args) => this.#renew(args, member),
      reclaim: () => ({ value: [] }),
    };
  }

  #isAttached({ session, only }: ArgsOf<"claim">, member: string): boolean {
    const link = this.links.get(member);
    return link !== undefined && link.attachedSession === session && (only !== undefined || link.isClaiming);
  }

  #renew({ job: name, token, leaseMs }: ArgsOf<"renew">, member: string): ResultOf<"renew"> {
    const job = this.#host.queue.find(name);
    const refusal = whyFenced(job, token, member);
    if (refusal !== undefined) return { refusal };
    this.#lease(job!, leaseMs);
    return {};
  }

  #lease(job: Job, leaseMs: number): void {
    const session = this.links.get(job.detail)?.attachedSession;
    if (session !== undefined)
      this.#leases.set(job, { version: job.version, session, endsAt: this.#host.now + leaseMs });
  }

  /** The claims whose leases have run out, oldest first. Those of a worker without a session last until it is gone. */
  #expired(): [id: number, version: number][] {
    const { queue, now } = this.#host;
    const hasExpired = (job: Job): boolean => {
      const session = this.links.get(job.detail)?.attachedSession;
      if (!job.isClaimed || session === undefined) return false;
      const lease = this.#leases.get(job);
      if (lease?.version === job.version && lease.session === session) return lease.endsAt <= now;
      this.#lease(job, job.leaseMs);
      return false;
    };
    return queue
      .runningAt()
      .filter(hasExpired)
      .map(({ id, version }) => [id, version]);
  }

  #endAbsence(name: string): void {
    this.#absent.delete(name);
    this.#mayHaveChanged = true;
  }

  #reviewAbsences(): void {
    const host = this.#host;
    const { queue, context } = host;
    const { strays, detached } = queue.state;
    for (const name of [...queue.loads.keys(), ...strays.map(({ worker }) => worker)])
      if (!this.links.has(name) && !this.#absent.has(name))
        this.#absent.set(name, { wasSeen: false, hasWaited: false, isProposed: false, cancel: undefined });
    for (const [name, absence] of this.#absent) {
      const isOver = this.links.has(name) || queue.busyAt(name) === 0;
      const status = context.statusOf(name);
      const isCertain = absence.wasSeen ? status !== "running" : status === "left" || status === "exited";
      if (isOver || isCertain) absence.cancel?.();
      if (isOver) this.#endAbsence(name);
      if (isOver || absence.isProposed || status === "stalled") continue;
      if (isCertain || absence.hasWaited) {
        const hasCrashed =
          (status === "exited" || status === "silent") && (absence.wasSeen || !detached.includes(name));
        absence.isProposed = true;
        const done = (outcome: JobOutcome | Error): void => {
          if (outcome instanceof Error) context.after(unknownWorkerMs, () => this.#retry(name));
          else this.#endAbsence(name);
        };
        host.propose({ op: "upkeep", gone: [[name, hasCrashed]] }, { done });
      } else
        absence.cancel ??= context.after(absence.wasSeen ? verdictMs : unknownWorkerMs, () => {
          absence.hasWaited = true;
          host.review();
        });
    }
  }

  #retry(name: string): void {
    this.#absent.delete(name);
    this.#host.review();
  }

  /**
   * When all replicas shut down, none may see how the running attempts end, so the next leader must count no crash for
   * them. Only a lone voter's own worker can report until the very end, because it needs no other replica for that. A new
   * session takes a worker off the list, as after a change of the leader, so each review checks the list again.
   */
  #detach(): void {
    const { queue, context } = this.#host;
    const needsMark = (name: string): boolean =>
      !queue.state.detached.includes(name) &&
      (name === context.self
        ? context.replication().voting?.voters.length !== 1
        : context.statusOf(name) === "running");
    const detached = [...queue.loads.keys()].filter(needsMark);
    if (detached.length === 0) return;
    this.#isDetaching = true;
    // A change that has failed would fail again.
    const done = (outcome: JobOutcome | Error): void => {
      this.#isDetaching = outcome instanceof Error;
    };
    this.#host.propose({ op: "upkeep", detached }, { done });
  }
}
