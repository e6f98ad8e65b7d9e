/** Turns the content of an old file into the changes that bring it into a queue or a store of a deployment. */
import { proposalOf, type Restore } from "../keys/machine/changes.ts";
import { restoreProposal } from "../queue/machine/changes.ts";
import { type Item, isJob, shifted, type WholeJob } from "../queue/model/export-items.ts";
import { pageMaxBytes } from "../queue/model/pages.ts";
import {
  defaultAttempts,
  defaultMaxCrashes,
  type QueueRecord,
  recordBytes,
  settingsOf,
} from "../queue/model/records.ts";
import { isStore } from "../queue/model/store-name.ts";
import type { Contents, HeldJob } from "./contents.ts";

/** A store of 2.0 keeps each lock as a key that begins with this character. Its version is the fencing token. */
const lockPrefix = "\0";
const lostWorkerError = "its worker crashed or became unreachable";

/** What the pages of a copy depend on. */
export interface PageOptions {
  /** How far the deployment's clock is ahead of the copy's. */
  readonly shiftMs: number;
  /** The copy's clock. */
  readonly now: number;
  /** False if the name is in use already, so that the copy is only added to what it has. */
  readonly isWhole: boolean;
}

/** The changes for one copy, of which there is at least one. */
export function pagesOf(name: string, contents: Contents, options: PageOptions): Iterator<Uint8Array, void> {
  return isStore(name) ? storePages(contents, options.shiftMs) : queuePages(contents, options);
}

/** Fills pages with groups of records. A group stays together, however large it is. */
function* paged<Record extends QueueRecord>(groups: Iterable<readonly Record[]>): Generator<Record[], void, void> {
  let page: Record[] = [];
  let bytes = 0;
  for (const group of groups) {
    const groupBytes = group.reduce((sum, record) => sum + recordBytes(record), 0);
    if (bytes > 0 && bytes + groupBytes > pageMaxBytes) {
      yield page;
      [page, bytes] = [[], 0];
    }
    page.push(...group);
    bytes += groupBytes;
  }
  yield page;
}

function storePages({ keys, highestVersion: floor }: Contents, shiftMs: number): Iterator<Uint8Array, void> {
  const all = keys.values().map(({ key, version, expiresAt, value }) => [
    {
      type: "rawValue",
      key,
      version,
      expiresAt: expiresAt && expiresAt + shiftMs,
      value: Buffer.from(value),
    } as const,
  ]);
  return paged(all).map((page) => {
    const isLock = ({ key }: { readonly key: string }): boolean => key.startsWith(lockPrefix);
    const locks = page.filter(isLock).map(({ key, version: token, value }) => {
      const { claim, ttlMs }: { claim: string; ttlMs: number } = JSON.parse(value.toString());
      // A claim begins with the name of its process.
      return { name: key.slice(lockPrefix.length), token, claim, holder: claim.split("/")[0]!, ttlMs };
    });
    const restore: Restore = { op: "restore", floor, locks, records: page.filter((record) => !isLock(record)) };
    return proposalOf(restore).bytes;
  });
}

function queuePages(contents: Contents, { shiftMs, now, isWhole }: PageOptions): Iterator<Uint8Array, void> {
  function* groups(): Iterable<readonly QueueRecord[]> {
    yield [{ type: "pause", ...contents.pause }];
    for (const old of itemsOf(contents, now)) {
      const item = shiftMs === 0 ? old : shifted(old, shiftMs);
      if (!isJob(item)) yield [item];
      else yield item.state === undefined ? [item.record] : [item.record, item.state];
      if (isJob(item)) for (const attribute of item.attributes ?? []) yield [attribute];
    }
  }
  return paged(groups()).map(
    (records) => restoreProposal(records, Number.MAX_SAFE_INTEGER, isWhole || undefined).bytes,
  );
}

/**
 * The queue acts on each page as it arrives, so the order matters. Settings come first, or the default retention would
 * delete finished jobs. A parked job follows the holder of its key, and a schedule its next run.
 */
function* itemsOf(contents: Contents, now: number): Iterable<Item> {
  const entries = [...contents.entries.values().filter(({ value }) => value !== "")];
  const isSchedule = ({ name }: { readonly name: string }): boolean => name.startsWith("schedule:");
  const isParked = ({ state }: HeldJob): number => Number(state?.extension?.dedupeRole === "parked");
  const jobs = [...contents.jobs()].sort(
    (one, other) => isParked(one) - isParked(other) || Math.abs(one.turn) - Math.abs(other.turn),
  );
  yield* entries.filter((entry) => !isSchedule(entry));
  for (const job of jobs) yield afterCrash(wholeJobOf(job), now);
  yield* entries.filter(isSchedule);
}

/** A new payload is an attribute in an old file. A job that was moved ahead stays there, whatever its last state says. */
function wholeJobOf({ record, state, attributes = [], turn }: HeldJob): WholeJob {
  const payload = attributes.find(({ name }) => name === "payload")?.value;
  const extension = state?.extension && turn < 0 ? ({ ...state.extension, placement: "first" } as const) : undefined;
  return {
    record: payload === undefined ? record : { ...record, payload },
    state: extension === undefined ? state : { ...state!, extension },
    attributes: attributes.filter(({ name, value }) => name.startsWith("log:") || (name !== "payload" && value !== "")),
  };
}

/**
 * The worker of a running job has ended with its release, so the attempt counts as a crash, as after any restart. A claim
 * of BullMQ has stalled instead, which uses no attempt.
 */
function afterCrash(job: WholeJob, now: number): WholeJob {
  const { record, state } = job;
  if (state?.phase !== "running" && state?.phase !== "detached") return job;
  const crashes = state.crashes + 1;
  if (state.extension?.leaseMs) {
    const extension = { ...state.extension, token: "", isStalled: true, placement: "first" } as const;
    const attempts = Math.max(0, state.attempts - 1);
    return { ...job, state: { ...state, phase: "waiting", detail: "", attempts, crashes, at: now, extension } };
  }
  const { attempts = defaultAttempts, maxCrashes = defaultMaxCrashes } = settingsOf(record);
  const isLast = state.attempts >= attempts || crashes >= maxCrashes;
  const outcome = isLast
    ? ({ phase: "failed", detail: lostWorkerError } as const)
    : ({ phase: "waiting", detail: "" } as const);
  return { ...job, state: { ...state, ...outcome, crashes, at: now } };
}
