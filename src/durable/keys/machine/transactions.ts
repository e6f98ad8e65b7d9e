/**
 * Applies a transaction: steps on the keys of one store, and jobs for queues of the same deployment. Nothing is rolled back.
 * Instead, all that could refuse a step is asked before the first write.
 */
import type { EntryContext, Participant } from "../../deployment/service.ts";
import { additionOf, type JobChange, type JobOutcome } from "../../queue/machine/changes.ts";
import type { RawValueRecord } from "../../queue/model/key-records.ts";
import type { JobRecord } from "../../queue/model/records.ts";
import { asBuffer, decodePage } from "../../queue/protocol/codec.ts";
import type { ArgsOf, CommandResult, ResultOf } from "../../queue/protocol/commands.ts";
import { expiryIn, matches, refusalOf, unchanged } from "./commands.ts";
import type { StoreWriter } from "./store-writer.ts";
import { bytesOfKey, type KeyRow } from "./tables.ts";

/** A key that some steps name, and what the last of them leaves of it. */
interface Slot {
  readonly key: Uint8Array;
  readonly old: KeyRow | undefined;
  next?: { readonly value: Uint8Array; readonly expiresAt: number } | "deleted";
}

type QueuePart = Participant<JobChange, JobOutcome, CommandResult<never>>;

/** @param shortages - see `Commands.shortages` */
export function transact(
  store: StoreWriter,
  context: EntryContext,
  shortages: readonly (readonly [queue: string, reason: string])[],
  { steps, queues, evicts }: ArgsOf<"transact">,
  records: readonly RawValueRecord[],
): ResultOf<"transact"> {
  const parts = queues.map((name) => context.participantOf?.(name) as QueuePart | undefined);
  if (parts.includes(undefined)) {
    const name = JSON.stringify(queues[parts.indexOf(undefined)]);
    const reason = `the queue ${name} belongs to another deployment, so a transaction can't add to it`;
    return { refusal: "bad-option", reason };
  }
  const slots = new Map<string, Slot>();
  const jobs = queues.map((): JobRecord[] => []);
  for (const [at, step] of steps.entries()) {
    const { key: text, value } = records[at]!;
    if (step.do === "add") {
      jobs[step.queue]!.push(decodePage(asBuffer(value))[0] as JobRecord);
      continue;
    }
    const key = bytesOfKey(text);
    const slot = slots.getOrInsertComputed(text, () => ({ key, old: store.read(key) }));
    if (!matches(slot.old, step.ifVersion)) return unchanged;
    if (step.do !== "check")
      slot.next = step.do === "set" ? { value, expiresAt: expiryIn(store, step.ttlMs) } : "deleted";
  }
  const shortage = shortages.find(([name]) => queues.includes(name));
  if (shortage !== undefined) return { refusal: "unready", reason: shortage[1] };
  const changes = jobs.map(additionOf);
  for (const [at, part] of parts.entries()) {
    const refusal = part!.refusalOf(changes[at]!);
    if (refusal !== undefined) return refusal;
  }
  // This comes last, because it may evict other keys.
  const refusal = refusalOfSlots(store, [...slots.values()], evicts);
  if (refusal !== undefined) return refusal;

  for (const { old, next } of slots.values()) if (next === "deleted" && old !== undefined) store.delete(old);
  const version = store.nextVersion();
  for (const { key, old, next } of slots.values())
    if (typeof next === "object") store.write(key, next.value, next.expiresAt, old, version);
  const idsByQueue = parts.map((part, at) => part!.apply(changes[at]!).ids!.values());
  const ids = steps.flatMap((step) => (step.do === "add" ? idsByQueue[step.queue]!.next().value! : []));
  return { value: { version, ids } };
}

function refusalOfSlots(
  store: StoreWriter,
  slots: readonly Slot[],
  evicts?: boolean,
): CommandResult<never> | undefined {
  const written = slots.flatMap(({ key, next }) =>
    typeof next === "object" ? { key, valueBytes: next.value.length, expiresAt: next.expiresAt } : [],
  );
  const rowsOf = (some: readonly Slot[]): KeyRow[] => some.flatMap(({ old }) => old ?? []);
  const replaced = rowsOf(slots.filter(({ next }) => next !== undefined));
  return written.length === 0 ? undefined : refusalOf(store, written, replaced, evicts, rowsOf(slots));
}
