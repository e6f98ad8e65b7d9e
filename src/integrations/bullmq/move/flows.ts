/**
 * Moves flows. A parent and its children can't be in different backends, so a flow moves whole, with its jobs in other
 * queues. Those queues keep their names. `flow-record.ts` explains how a crash is survived.
 */
import type { IQueueBackend } from "bullmq";
import { copyOf, placeOf } from "./copies.ts";
import { FlowQueues, type Pairing, type QueueName, queueNameOf, sideOf } from "./flow-record.ts";
import { type Flow, FlowReader, keyOfMember, type Member, type Node } from "./flow-tree.ts";
import { type Outcome, refusalOf } from "./jobs.ts";
import { LockLost, MoveLock } from "./lock.ts";
import { copyNotes, hasNotes } from "./notes.ts";
import { allEnded, isFull, isRefusal, type Side } from "./side.ts";
import type { Copy } from "./storage/storage.ts";

/** A batch takes whole flows until it has this many jobs. */
const batchJobs = 500;
/** This many flows are read at a time. */
const readFlows = 50;

type Entry = Parameters<IQueueBackend["addFlow"]>[0][number];

/** A job with its copy. */
interface Transfer {
  readonly node: Node;
  /** The index of its queue among the pairings. */
  readonly pairing: number;
  readonly copy: Copy;
}

/** What a move of flows needs of the call of `moveQueue`. */
export interface FlowMoveHost {
  /** @throws if the call is aborted */
  checkSignal(): void;
  /** Gets the outcome of a flow. @returns false if no further flow should move */
  record(nodes: readonly Member[], outcome: Outcome): boolean;
  progressed(): Promise<void>;
}

/** Runs something with the locks of all queues. */
async function whileLocked(queues: FlowQueues, host: FlowMoveHost, run: (lock: MoveLock) => Promise<void>) {
  const lock = new MoveLock(queues.all.map(({ backend }) => backend));
  try {
    await lock.acquire(() => host.checkSignal());
    await run(lock);
  } finally {
    await lock.release();
  }
}

async function finish(queues: FlowQueues, lock: MoveLock): Promise<void> {
  await lock.check();
  await queues.settle();
  await queues.resume();
}

/** Ends an interrupted move of flows that has involved one of the two queues. @throws LockLost */
export async function settleFlows(source: Side, target: Side, host: FlowMoveHost): Promise<void> {
  const queues = await FlowQueues.unfinished(source, target);
  if (queues === undefined) return;
  await whileLocked(queues, host, async (lock) => {
    // That move may only have been running, and have ended while this call waited for its locks.
    const still = await FlowQueues.unfinished(source, target);
    if (String(still?.pairings) === String(queues.pairings)) await finish(queues, lock);
  });
}

/** Moves the flows that have some of the source's jobs. */
export class FlowMove {
  readonly #source: Side;
  readonly #target: Side;
  readonly #host: FlowMoveHost;
  readonly #reader: FlowReader;
  #goesOn = true;

  constructor(source: Side, target: Side, host: FlowMoveHost) {
    this.#source = source;
    this.#target = target;
    this.#host = host;
    this.#reader = new FlowReader(source);
  }

  /** @throws LockLost */
  async run(ids: readonly string[]): Promise<void> {
    const { roots, names } = await this.#survey(ids);
    if (roots.length === 0) return;
    const pairings = names.map((name): Pairing => [name, this.#targetNameOf(name)]);
    const queues = new FlowQueues(this.#source, this.#target, pairings);
    await whileLocked(queues, this.#host, async (lock) => {
      // The call for a queue whose own move was interrupted must come first. It moves these flows too.
      if (await queues.areInterrupted()) return;
      try {
        await queues.pause();
        await this.#moveAll(queues, lock, roots);
      } catch (error) {
        // The caller needs the first error. After a second one, the next call settles what is left.
        if (!(error instanceof LockLost)) await finish(queues, lock).catch(() => {});
        throw error;
      }
      await finish(queues, lock);
    });
  }

  /** Finds the flows that may move, and their queues, which must be known before they can be locked. */
  async #survey(ids: readonly string[]): Promise<{ roots: Member[]; names: QueueName[] }> {
    const roots: Member[] = [];
    const names = new Map([[this.#source.backend.qualifiedName, queueNameOf(this.#source)]]);
    const seen = new Set<string>();
    for (let start = 0; start < ids.length; start += readFlows) {
      this.#host.checkSignal();
      const unseen = ids.slice(start, start + readFlows).filter((id) => !seen.has(this.#source.backend.toKey(id)));
      const found = (await Promise.all(unseen.map((id) => this.#reader.rootOf(id)))).filter((one) => one !== undefined);
      const fresh = found.filter((root) => !seen.has(keyOfMember(root)) && seen.add(keyOfMember(root)));
      for (const { nodes, whyStays } of await Promise.all(fresh.map((root) => this.#reader.flowOf(root)))) {
        for (const node of nodes) seen.add(keyOfMember(node));
        if (whyStays !== undefined) this.#host.record(nodes, whyStays);
        else roots.push(nodes[0]!);
        for (const { side } of whyStays === undefined ? nodes : [])
          names.set(side.backend.qualifiedName, queueNameOf(side));
      }
    }
    return { roots, names: [...names.values()] };
  }

  /** Another queue with the source's prefix gets the target's. */
  #targetNameOf([prefix, name]: QueueName): QueueName {
    const [from, to] = [queueNameOf(this.#source), queueNameOf(this.#target)];
    if (prefix !== from[0] && to[0] !== "") return [prefix, name];
    return prefix === from[0] && name === from[1] ? to : [to[0], name];
  }

  async #moveAll(queues: FlowQueues, lock: MoveLock, roots: readonly Member[]): Promise<void> {
    const batch: Transfer[][] = [];
    for (let start = 0; start < roots.length && this.#goesOn; start += readFlows) {
      this.#host.checkSignal();
      const some = roots.slice(start, start + readFlows);
      for (const flow of await allEnded(some.map((root) => this.#prepare(queues, root)))) {
        if (flow.length === 0) continue;
        if (batch.flat().length + flow.length > batchJobs) await this.#moveBatch(queues, lock, batch.splice(0));
        batch.push(flow);
      }
    }
    await this.#moveBatch(queues, lock, batch);
  }

  /** Reads a flow again, now that its queues are paused. @returns nothing if it stays */
  async #prepare(queues: FlowQueues, { side, job }: Member): Promise<Transfer[]> {
    const root = await this.#reader.read(queueNameOf(side), job.id);
    const flow: Flow = root === undefined || root.job.finishedOn ? { nodes: [] } : await this.#reader.flowOf(root);
    const transfers = flow.whyStays ? [] : await allEnded(flow.nodes.map((node) => this.#transferOf(queues, node)));
    const whyStays =
      flow.whyStays ?? transfers.find((one): one is Outcome => !(typeof one === "object" && "copy" in one));
    if (whyStays === undefined) return transfers as Transfer[];
    this.#host.record(flow.nodes, whyStays);
    return [];
  }

  async #transferOf({ sources, targets }: FlowQueues, node: Node): Promise<Transfer | Outcome> {
    const { side, job, state } = node;
    const pairing = sources.findIndex(({ backend }) => backend.qualifiedName === side.backend.qualifiedName);
    // The flow has grown into a further queue, so the next call must take it.
    if (pairing < 0) return "gone";
    const place = await placeOf(job, side, targets[pairing]!);
    if ("code" in place || place.isStored)
      return { code: "id-taken", message: `the target has another job with the ID of ${keyOfMember(node)}` };
    const copy = copyOf(job, place.id, state === "delayed" ? await side.storage.dueTimeOf(job) : undefined);
    if (state === "waiting-children" && job.opts.delay) copy.opts.delay = job.delay ?? 0;
    return { node, pairing, copy };
  }

  /** A refused batch is halved to find the cause. */
  async #moveBatch(queues: FlowQueues, lock: MoveLock, batch: readonly Transfer[][]): Promise<void> {
    if (batch.length === 0 || !this.#goesOn) return;
    const flows = batch.map((flow) => flow.map(({ pairing, node, copy }) => [pairing, node.job.id, copy.id] as const));
    const record = (flow: readonly Transfer[], outcome: Outcome): void => {
      this.#goesOn = this.#host.record(
        flow.map(({ node }) => node),
        outcome,
      );
    };
    await lock.check();
    try {
      await queues.save({ phase: "copying", flows });
      await this.#copy(queues, batch.flat());
    } catch (error) {
      if (!isRefusal(error) && !isFull(error)) throw error;
      await queues.settle();
      if (batch.length === 1) return record(batch[0]!, refusalOf(error));
      await this.#moveBatch(queues, lock, batch.slice(0, batch.length >> 1));
      return this.#moveBatch(queues, lock, batch.slice(batch.length >> 1));
    }
    await lock.check();
    await queues.save({ phase: "removing", flows });
    await queues.settle();
    for (const flow of batch) record(flow, "moved");
    await this.#host.progressed();
  }

  async #copy({ targets, pairings }: FlowQueues, transfers: readonly Transfer[]): Promise<void> {
    const byNode = new Map(transfers.map((one) => [one.node, one]));
    const entries = transfers.map(({ node, pairing, copy }): Entry => {
      const [prefix, queueName] = pairings[pairing]![1];
      const above = node.parent && byNode.get(node.parent)!;
      const queueKey = above && targets[above.pairing]!.backend.qualifiedName;
      const parentKey = above && `${queueKey}:${above.copy.id}`;
      const { parent: _, ...opts } = copy.opts;
      const link = above && {
        opts: { ...opts, parent: { id: above.copy.id, queue: queueKey! } },
        parent: { ...ruleFlagsOf(opts), id: above.copy.id, queueKey: queueKey! },
        parentKey,
      };
      const parentKeyOpts = {
        addToWaitingChildren: node.state === "waiting-children",
        ...(parentKey && { parentKey, parentDependenciesKey: `${parentKey}:dependencies` }),
      };
      return { jobData: { ...copy, opts, ...link } as Copy, jobId: copy.id, parentKeyOpts, prefix, queueName };
    });
    for (const [index, [error, id]] of (await this.#target.backend.addFlow(entries)).entries()) {
      if (error) throw error;
      if (id !== entries[index]!.jobId)
        throw Object.assign(new Error("the target has refused a job of the flow"), { code: id });
    }
    await allEnded(transfers.map((one) => this.#complete(targets[one.pairing]!, one)));
  }

  /** Gives a copy what `addFlow` can't: its finished children, its progress and its log. */
  async #complete(target: Side, { node, copy }: Transfer): Promise<void> {
    const children = node.ended.map(({ queue, ...child }) => ({
      ...child,
      queueKey: sideOf(this.#target, this.#targetNameOf(queue)).backend.qualifiedName,
    }));
    if (children.length > 0) await target.storage.restoreChildren(copy.id, children);
    const failed = children.findLast(({ state }) => state === "failed");
    if (failed)
      await target.storage.completeCopy({
        id: copy.id,
        deferredFailure: `child ${failed.queueKey}:${failed.id} failed`,
      });
    if (await hasNotes(node.side, node.job)) await copyNotes(node.side, node.job, target, copy.id);
  }
}

/** The flags of a job's `parent`, as BullMQ derives them from its options. */
function ruleFlagsOf(opts: Copy["opts"]): Partial<Copy["parent"]> {
  return {
    ...(opts.failParentOnFailure && { fpof: true }),
    ...(opts.continueParentOnFailure && { cpof: true }),
    ...(opts.ignoreDependencyOnFailure && { idof: true }),
    ...(opts.removeDependencyOnFailure && { rdof: true }),
  };
}
