/**
 * The last step of a factory's drain. A deployment deletes the folder next, perhaps before the new processes have opened
 * every queue. So each queue that no staying replica has is left with other factories as a dormant copy, and the drain
 * reports the jobs that none of them could take.
 *
 * Only a closed file has the last results, so the files are offered after the replicas have ended. Dormant copies with
 * jobs are passed on too, or the second deployment would lose them. Those without jobs would pile up, so only their
 * tombstones are.
 */
import { hasContent, isNeeded, storeOf, withClosedFile } from "../file/closed-file.js";
import { inUseMessage, type QueueFolder } from "../file/queue-folder.js";
import { isBullmqName, type PublishedFactory } from "../group/storage-requests.js";
import { type Kinship, kinshipOf } from "../host/kinship.js";
import type { StorageContext } from "../host/stored-queue.js";
import type { StoredQueues } from "../host/stored-queues.js";
import { type CopyReply, copyStepMs, noAnswer } from "./copy-messages.js";
import type { DormantCopies } from "./dormant-copies.js";

/** The youngest factory may be unrelated, or may be removed again, so this many get a copy. */
const successorsMax = 3;
const concurrentQueuesMax = 8;
/** A slow job may use up the drain's timeout, and the copies then still get this long. */
const graceMs = 2_000;
const busyPauseMs = 100;

/**
 * The peers that seem to run another application, by the same guess as for heirs: they have opened queues of BullMQ, but
 * none that this peer has opened. Such a process is no sign of a deployment, so a drain beside it is a plain restart.
 */
function otherApplicationsOf({ peer, requests }: StorageContext): Set<string> {
  const [users, sharing] = [new Set<string>(), new Set<string>()];
  for (const all of requests.byQueue.values()) {
    const ids = all.filter((one) => one.isBullmq && (one.use || (one.stored && !one.isVolunteer))).map(({ id }) => id);
    for (const id of ids) (ids.includes(peer.id) ? sharing : users).add(id);
  }
  return new Set([...users].filter((id) => !sharing.has(id)));
}

/** Leaves the files of one draining factory with the factories that stay. */
export class Successors {
  readonly #context: StorageContext;
  readonly #folder: QueueFolder;
  readonly #copies: DormantCopies;
  /** The factories that can take a copy: those of the same service, and then the unnamed ones, youngest first. */
  readonly #able: PublishedFactory[];
  /** The processes that may be successors, but can take no copy of any queue, with the reason. */
  readonly #unable = new Map<string, string>();

  constructor(context: StorageContext, folder: QueueFolder, copies: DormantCopies) {
    const { peer, hooks, requests } = context;
    this.#context = context;
    this.#folder = folder;
    this.#copies = copies;
    const kinship = (one: PublishedFactory): Kinship => kinshipOf(hooks.serviceNames, [one]);
    const staying = requests.factories.filter(
      (one) => one.id !== peer.id && !one.isLeaving && kinship(one) !== "other",
    );
    const isSame = (one: PublishedFactory): number => Number(kinship(one) === "same");
    const startOf = ({ id }: PublishedFactory): number => hooks.peer(id)?.epoch ?? 0;
    this.#able = staying
      .filter(({ hasFiles }) => hasFiles)
      .sort((one, other) => isSame(other) - isSame(one) || startOf(other) - startOf(one));
    const named = new Set(staying.filter(isSame).map(({ id }) => id));
    const others = otherApplicationsOf(context);
    const note = (id: string, why: string): void => {
      if (named.has(id) || !others.has(id)) this.#unable.set(id, why);
    };
    for (const { id, hasFiles } of staying) if (!hasFiles) note(id, "has no dataDir");
    // A data directory stores each queue that runs, but has no dormant copies.
    for (const { id, isLeaving } of requests.processes)
      if (id !== peer.id && !isLeaving) note(id, "has a data directory, which takes only queues that are open");
    const listed = new Set([...requests.factories, ...requests.processes].map(({ process }) => process));
    for (const { id, process, stored, isBullmq } of [...requests.byQueue.values()].flat())
      if (stored && isBullmq && !listed.has(process)) note(id, "runs a release before 0.9");
  }

  /** It must be called while the replicas still run, and waits for their files to be closed. Never rejects. */
  async leaveCopies(queues: StoredQueues): Promise<void> {
    const { hooks } = this.#context;
    if (this.#able.length + this.#unable.size === 0) return;
    const names = this.#folder.queues().filter((name) => isBullmqName(name) && this.#staysBehind(name, queues));
    await Promise.all([queues.close(), this.#copies.stopReceiving()]);
    if (hooks.schedule.isEnded) return;
    const deadline = Math.max(hooks.drainDeadline, hooks.schedule.now + graceMs);
    const work = async (): Promise<void> => {
      for (let name = names.pop(); name !== undefined && !hooks.schedule.isEnded; name = names.pop()) {
        const why = await this.#leaveCopy(name, deadline).catch(({ message }: Error) =>
          // A process that shares the folder has taken the file.
          message === inUseMessage ? undefined : message,
        );
        if (why !== undefined && !hooks.schedule.isEnded) await this.#report(name, why);
      }
    };
    await Promise.all(Array.from({ length: concurrentQueuesMax }, work));
  }

  #staysBehind(name: string, queues: StoredQueues): boolean {
    const { requests, peer } = this.#context;
    const others = (requests.byQueue.get(name) ?? []).filter(({ id }) => id !== peer.id);
    // That process waits for this very file.
    if (others.some(({ error }) => error?.endsWith(inUseMessage))) return false;
    const queue = queues.get(name);
    if (queue?.replica === undefined) return this.#copies.has(name) || !others.some(({ stored }) => stored);
    return hasContent(queue.replica.store) && !queue.isErased && !queue.isKeptElsewhere;
  }

  /** @returns why no factory has taken the copy. Undefined if one has, or if none stays */
  async #leaveCopy(queue: string, deadline: number): Promise<string | undefined> {
    const { schedule } = this.#context.hooks;
    const replies = new Map<PublishedFactory, CopyReply>();
    const count = (...outcomes: CopyReply["outcome"][]): number =>
      [...replies.values()].filter(({ outcome }) => outcomes.includes(outcome)).length;
    const busyUntil = Math.min(deadline, schedule.now + copyStepMs);
    const isOpen = (one: PublishedFactory): boolean =>
      !replies.has(one) || (replies.get(one)!.outcome === "busy" && schedule.now < busyUntil);
    while (count("obsolete") === 0 && !schedule.isEnded) {
      const to = this.#able.filter(isOpen).slice(0, successorsMax - count("kept"));
      if (to.length === 0) break;
      const answers = await this.#copies.offer({ queue, reason: "drain", to, deadline });
      if (answers === undefined) return undefined;
      for (const [index, one] of to.entries()) {
        replies.set(one, answers[index]!);
        if (answers[index] === noAnswer) this.#giveUp(one, noAnswer.why);
      }
      if (answers.some(({ outcome }) => outcome === "busy")) await this.#pause();
    }
    if (count("kept", "obsolete") > 0) return undefined;
    const refusals = [...replies].flatMap(([{ id }, reply]): [string, string][] =>
      reply.outcome === "leaving"
        ? []
        : [[id, reply.outcome === "refused" ? reply.why : "is busy with the queue's file"]],
    );
    const [id, why] = [...refusals, ...this.#unable][0] ?? [];
    return id === undefined ? undefined : `the process at ${this.#context.hooks.peer(id)?.address} ${why}`;
  }

  /** Stops asking a factory, because each further queue would wait for it again. */
  #giveUp(factory: PublishedFactory, why: string): void {
    if (this.#able.includes(factory)) this.#able.splice(this.#able.indexOf(factory), 1);
    this.#unable.set(factory.id, why);
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => this.#context.hooks.schedule.after(busyPauseMs, resolve));
  }

  async #report(queue: string, why: string): Promise<void> {
    const { hooks } = this.#context;
    const file = this.#folder.fileOf(queue);
    const store = await withClosedFile(file, (content) => storeOf(content, hooks.schedule)).catch(() => undefined);
    if (store !== undefined && !isNeeded(store)) return;
    const count = store?.uncompleted;
    const jobs = count === undefined ? "" : ` with its ${count} ${count === 1 ? "job" : "jobs"}`;
    const advice =
      hooks.serviceNames.length > 0
        ? ""
        : ". To tell successors from unrelated processes, name each service with HEARSAY_SERVICE";
    const message = `the queue ${JSON.stringify(queue)} stays behind${jobs} in ${file.path}, because no other process has taken a copy: ${why}. Keep that file, and start a factory on its folder again${advice}`;
    hooks.emit({ type: "storage", code: "jobs-left-behind", path: file.path, message });
  }
}
