/**
 * Imports what only a history that has lost has. The replica reads its files, and this sends the pages as ordinary
 * commands. The note of the folder lists the names that are done, so a crash repeats at most one name.
 *
 * Say that the voters B and C have lost. B returns, its key K is imported, and the application deletes K. Hours later, C
 * returns with K too. So the winner remembers in a store how far each name of each lost history has been imported, and
 * C sends only what it has beyond B.
 */
import { closedError, HearsayError } from "../../../peer/api/errors.ts";
import type { ExtensionHooks } from "../../../peer/api/extension.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import { backoffMs } from "../../../protocol/core/timing/backoff.ts";
import type { ImportPlan, ImportRequest, LostName } from "../../deployment/rescue/requests.ts";
import type { Survey } from "../../deployment/survey.ts";
import { Condition } from "../../queue/group/condition.ts";
import { shiftedRecord } from "../../queue/model/export-items.ts";
import type { ValueRecord } from "../../queue/model/key-records.ts";
import { shellWord } from "../../queue/model/shell-word.ts";
import { isStore, queueOfStore, titleOf } from "../../queue/model/store-name.ts";
import { decodeCommand } from "./commands.ts";
import { NameSender } from "./sender.ts";

/** The backoff after an import has failed. A queue may stay full for long. */
const retryFirstMs = 1_000;
const retryMaxMs = 60_000;
/** A smaller difference between two clocks may come only from the time that an answer takes. */
const leadMinMs = 1_000;

/** What an importer needs of the replica's host. */
export interface ImporterParts {
  readonly peer: Peer;
  readonly hooks: ExtensionHooks;
  /** Whether the replica has a disk. A group in memory has no stores, and its files can't be read later. */
  readonly hasFile: boolean;
  survey(): Survey;
  /** It rejects if the replica can't read the files, or has stopped. */
  ask(request: ImportRequest): Promise<Uint8Array>;
}

/** The imports of one run of a replica. */
export class Importer {
  readonly #parts: ImporterParts;
  readonly #changes: Condition;
  /** The folders that have been reported, and the names of each that can't be imported. */
  readonly #reported = new Set<string>();
  #asking: Promise<Uint8Array> | undefined;
  #isDue = false;
  #isRunning = false;

  constructor(parts: ImporterParts) {
    this.#parts = parts;
    this.#changes = new Condition(parts.hooks.schedule);
  }

  /** The replica has folders to import. */
  start(): void {
    this.#isDue = true;
    if (!this.#isRunning) void this.#run();
  }

  /** The announcements have changed. */
  changed(): void {
    this.#changes.notify();
  }

  /** Resolves when the replica has answered the last request. */
  async end(): Promise<void> {
    this.#changes.end();
    await Promise.allSettled([this.#asking]);
  }

  get #isOver(): boolean {
    const { peer, hooks, hasFile } = this.#parts;
    // Files in memory end with the process, so its drain waits for their import.
    return this.#changes.isEnded || (hasFile && peer.isDraining) || hooks.isClosing;
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    for (let failures = 0; this.#isDue && !this.#isOver;) {
      // Until the leader has listed its names, one that exists could be taken for missing.
      await this.#changes.until(() => !this.#parts.hasFile || this.#parts.survey().leader?.isListed === true);
      this.#isDue = false;
      let isDone = true;
      const attempt = async (path: string, what: string, work: () => Promise<void>): Promise<void> => {
        try {
          if (!this.#isOver) await work();
        } catch (error) {
          isDone = false;
          const message = `cannot import ${what} from ${path} yet, and will try again: ${(error as Error).message}`;
          if (!this.#isOver) this.#report(path, `${path} ${what}`, message);
        }
      };
      await attempt("the files that were set aside", "anything", async () => {
        for (const path of await this.#ask<string[]>({ op: "folders" }))
          await attempt(path, "anything", async () => {
            const plan = await this.#ask<ImportPlan>({ op: "plan", path });
            for (const { name, keptAs } of plan.names)
              if (keptAs) this.#report(path, keptAs, describeDuplicate(name, keptAs));
            if (path !== "" && (plan.names.length > 0 || plan.damage !== undefined))
              this.#report(path, path, describe(plan));
            for (const lost of plan.names) await attempt(path, titleOf(lost.name), () => this.#import(plan, lost));
            await this.#ask({ op: "close" });
          });
      });
      this.#isDue ||= !isDone;
      if (!isDone) await this.#changes.until(() => false, backoffMs(failures++, retryFirstMs, retryMaxMs));
    }
    this.#isRunning = false;
  }

  async #import({ path, source }: ImportPlan, { name, keptAs, isNew, copies }: LostName): Promise<void> {
    const { peer, hooks, hasFile } = this.#parts;
    const ask = (request: ImportRequest): Promise<Uint8Array> => this.#askForBytes(request);
    // A service must not depend on the deployment of another.
    const marksName = queueOfStore(["hearsay/imports", ...hooks.serviceNames.slice(0, 1)].join("/"));
    await using sender = new NameSender(peer, hooks, name);
    // All voters share one copy of a name that has given way, and the log says when that has been imported.
    await using marks = hasFile && keptAs === undefined ? new NameSender(peer, hooks, marksName) : undefined;
    const key = `${source}/${name}`;
    const stored = (await marks?.exists()) ? (await marks!.send("getKey", { key })).records?.[0] : undefined;
    const mark = Number((stored as ValueRecord | undefined)?.value ?? 0);
    const existed = await sender.exists();
    let exists = existed;
    let doubtful = 0;
    let hasSentData = false;
    const lostNow = await this.#ask<number>({ op: "begin", name, mark, pageBytes: sender.group.pageBytes });
    const lostSkewMs = lostNow - hooks.schedule.clockMs();
    let aheadMs: number | undefined;
    for (let page = await ask({ op: "page" }); page.length > 0; page = await ask({ op: "page" })) {
      const { name: command, args, records } = decodeCommand(page);
      if (this.#isOver) throw new HearsayError("closed", "the process is leaving");
      // A name that the winner has deleted comes back only with data that the winner has never had.
      if (!exists && records.length === 0 && !(isNew && mark === 0)) continue;
      if (!exists) sender.create(copies);
      exists = true;
      hasSentData ||= records.length > 0;
      // Each history has its own clock, and an import must change no delay. Keys carry the time that they have left.
      aheadMs ??= isStore(name) ? 0 : await clockLeadOf(sender, lostSkewMs);
      // A queue that the winner has keeps running.
      const { value } = await sender.send(
        command,
        args,
        records.filter(({ type }) => !existed || type !== "pause").map((record) => shiftedRecord(record, aheadMs!)),
      );
      if (value === undefined) throw new HearsayError("timeout", "it no longer knows what it has imported");
      if (value.whyFull !== undefined) throw new HearsayError("busy", `it is full: ${value.whyFull}`);
      if ("doubtful" in value) doubtful += value.doubtful ?? 0;
    }
    if (doubtful > 0) reportDoubtful(hooks, name, doubtful, path);
    const end = await this.#ask<{ mark: number; damagedRows: number }>({ op: "mark" });
    if (end.damagedRows > 0) {
      const message = `${end.damagedRows} rows of ${titleOf(name)} in ${path} are damaged, and were not imported`;
      hooks.emit({ type: "storage", code: "file-damaged", path, message });
    }
    if (marks !== undefined && hasSentData && end.mark > mark) {
      marks.create();
      await marks.send("setKey", {}, [{ type: "value", key, version: 0, expiresAt: 0, value: `${end.mark}` }]);
    }
    await this.#ask({ op: "done", name });
  }

  async #ask<Value = undefined>(request: ImportRequest): Promise<Value> {
    return JSON.parse(Buffer.from(await this.#askForBytes(request)).toString());
  }

  #askForBytes(request: ImportRequest): Promise<Uint8Array> {
    if (this.#changes.isEnded) throw closedError();
    this.#asking = this.#parts.ask(request);
    return this.#asking;
  }

  #report(path: string, subject: string, message: string): void {
    const { hooks, hasFile } = this.#parts;
    if (hasFile && !this.#reported.has(subject)) hooks.emit({ type: "storage", code: "file-set-aside", path, message });
    this.#reported.add(subject);
  }
}

/** How far a queue's clock is ahead of another clock. @param skewMs - how far that other one is ahead of this machine's */
async function clockLeadOf(sender: NameSender, skewMs: number): Promise<number> {
  const { value } = await sender.send("status", {});
  const leadMs = Math.round(value!.now - sender.group.schedule.clockMs() - skewMs);
  return Math.abs(leadMs) < leadMinMs ? 0 : leadMs;
}

function describeDuplicate(name: string, keptAs: string): string {
  const imported = isStore(name) ? "The keys that only this service has" : "The jobs of this service";
  return `${titleOf(name)} was begun by two services that could not reach each other, and the other one was first. ${imported} are being imported there. Its data stays as ${titleOf(keptAs)} until you delete that`;
}

/** The commands write to standard output, so that they leave no jobs in a working directory. */
function describe({ path, isRelated, hasDiverged, damage }: ImportPlan): string {
  const [rival, imported] = hasDiverged
    ? [
        "a majority of voters that lack confirmed calls, as after the restore of old disks",
        "The jobs that only it has are being imported, and its other changes are not",
      ]
    : isRelated
      ? [
          "a later recovery of its deployment",
          "The jobs, queues and stores that it has added since they parted are being imported, and its other changes are not",
        ]
      : ["a deployment that began separately", "Its jobs, and the keys that only it has, are being imported"];
  const outcome = damage === undefined ? imported : `They are damaged (${damage}), so nothing is imported`;
  const folder = `--data-dir ${shellWord(path)}`;
  return `the data of this data directory has lost to ${rival}, and its files were set aside as ${path}. ${outcome}. The folder stays until you delete it. To read it, run: hearsay queue list ${folder}; hearsay keys list ${folder}. Both commands also have an export that takes the same option`;
}

/** Tells the application how many imported jobs have become doubtful. */
export function reportDoubtful(hooks: ExtensionHooks, name: string, doubtful: number, path: string): void {
  const message = `${titleOf(name)} has imported jobs whose keys other jobs have taken, so they don't run: ${doubtful}. List them with hearsay queue failed ${shellWord(name)} --doubtful, and retry or remove each`;
  hooks.emit({ type: "storage", code: "jobs-doubtful", path, message });
}
