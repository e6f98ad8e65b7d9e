import { expect, test } from "vitest";
import { encodeEntry } from "../../../../src/durable/deployment/entry.ts";
import { encodeDeploymentChange } from "../../../../src/durable/deployment/replicated-state.ts";
import { replyLimitsOf } from "../../../../src/durable/queue/machine/batches.ts";
import { type JobOutcome, proposalOf, restoreProposal } from "../../../../src/durable/queue/machine/changes.ts";
import { exportPages } from "../../../../src/durable/queue/machine/export.ts";
import { lists } from "../../../../src/durable/queue/machine/job.ts";
import { nextWorkAt } from "../../../../src/durable/queue/machine/job-machine.ts";
import { stepRows } from "../../../../src/durable/queue/machine/step.ts";
import { statementTexts } from "../../../../src/durable/queue/machine/tables.ts";
import type { JobRecord, QueueRecord, StateRecord } from "../../../../src/durable/queue/model/records.ts";
import { jobService } from "../../../../src/durable/queue/server/job-server.ts";
import { checksumOf, DamageError } from "../../../../src/durable/storage/damage.ts";
import { Replica } from "../../../../tools/checker/key-machine/replica.ts";
import { atEnd } from "../../../support/cleanup.ts";

const maxPayloadBytes = 1_048_576;
const start = 1_800_000_000_000;

function job(seq: number, more: Partial<JobRecord> = {}): JobRecord {
  const content = { priority: 0, dedupeKey: "", settings: "", payload: `job ${seq}` };
  return { type: "job", producer: "p-1-1", seq, addedAt: start - 500, dueAt: start - 500, ...content, ...more };
}

function state(seq: number, phase: StateRecord["phase"], detail = ""): StateRecord {
  return { type: "state", producer: "p-1-1", seq, version: 0, phase, attempts: 1, crashes: 0, at: start - 100, detail };
}

async function openQueue(limits = {}) {
  const replica = await Replica.open(jobService);
  atEnd(() => replica.close());
  const log: Uint8Array[] = [];
  function append(change: { resource: number; bytes: Uint8Array }, now = start) {
    log.push(encodeEntry({ now, wallMs: now, seed: 1 }, [change]));
    replica.applyUpTo(log, log.length);
    return replica.outcomes[0] as JobOutcome;
  }
  append(encodeDeploymentChange({ type: "configure", name: "mail", limits }));
  const { id } = replica.state.resources.byName.get("mail")!;
  return {
    replica,
    queue: () => replica.machine.queueOf({ id }),
    restore: (records: QueueRecord[]) =>
      append({ resource: id, bytes: restoreProposal(records, maxPayloadBytes).bytes }).imported,
    keepUp: (now: number) => append({ resource: id, bytes: proposalOf({ op: "upkeep", maxPayloadBytes }).bytes }, now),
    exported(onDamage?: (error: Error) => void) {
      replica.save();
      return [
        ...exportPages(replica.storage.sql, id, { ...replyLimitsOf(maxPayloadBytes), now: start, onDamage }),
      ].flat();
    },
  };
}

test("no statement scans a table or sorts", async () => {
  const { replica } = await openQueue();
  const steps = Object.entries(statementTexts).flatMap(([name, text]) =>
    replica.storage.sql
      .prepare(`explain query plan ${text}`)
      .all()
      .map(({ detail }) => `${name}: ${detail}`),
  );
  expect(steps.length).toBeGreaterThan(30);
  expect(steps.filter((step) => /SCAN|TEMP B-TREE/.test(step))).toEqual([]);
});

test("damage to the index of a group costs a job only its place in an export", async () => {
  const { replica, restore, exported } = await openQueue();
  restore([3, 2, 1].map((seq) => job(seq, { settings: '{"group":"ann"}' })));
  const seqsOf = (records: QueueRecord[]) => records.flatMap((one) => (one.type === "job" ? one.seq : []));
  expect(seqsOf(exported())).toEqual([3, 2, 1]);
  replica.storage.sql.exec("update job_names set name = name || 'x' where job = (select min(job) from job_names)");
  expect(() => exported()).toThrow(DamageError);
  expect(seqsOf(exported(() => {}))).toEqual([1, 3, 2]);
});

test("a queue whose state was stored before there were groups takes them", async () => {
  const { replica, restore, queue } = await openQueue();
  restore([job(1)]);
  replica.save();
  const { groups: _groups, counts, bytes, ...rest } = queue().state;
  const value = JSON.stringify({ ...rest, counts: counts.slice(0, 11), bytes: bytes.slice(0, 11) });
  queue().tables.statements.putQueue.run(queue().id, value, checksumOf(queue().id, value));
  replica.machine.reload();
  restore([2, 3].map((seq) => job(seq, { settings: '{"group":"ann"}' })));
  expect([queue().size, queue().waiting, queue().state.groups]).toEqual([3, 2, 1]);
});

test("a restore keeps jobs as they were, whatever the limits, and repeating it adds nothing", async () => {
  const { restore, exported } = await openQueue({ maxJobs: 1 });
  const records: QueueRecord[] = [
    { type: "pause", version: 1, isPaused: true },
    { type: "entry", name: "label:team", at: 0, step: 0, expiresAt: 0, value: '"mail"' },
    job(1, { payload: "\0\xff\n".repeat(1_000) }),
    job(2),
    state(2, "failed", "no route"),
    { type: "attribute", producer: "p-1-1", seq: 2, name: "log:a", version: 7, value: "" },
    job(5_000, { key: "a\0b" }),
    state(5_000, "doubtful", String(start + 60_000)),
  ];
  expect(restore(records)).toMatchObject({ added: 3, entries: 1 });
  expect(restore(records)).toMatchObject({ added: 0, present: 3, entries: 0 });
  expect(exported()).toMatchObject(records);
});

test("a restored job whose key is taken becomes doubtful", async () => {
  const { restore, queue } = await openQueue();
  restore([job(1, { key: "invoice" }), job(2, { key: "invoice" })]);
  expect([queue().find("invoice")?.seq, queue().get(job(2))?.state]).toEqual([1, "doubtful"]);
});

test("a damaged job is never served, and an export can leave it out", async () => {
  const { replica, restore, queue, exported } = await openQueue();
  restore([job(1), job(2), job(3)]);
  replica.storage.sql.exec(
    "update jobs set data = cast(replace(cast(data as text), 'job 2', 'job 7') as blob) where turn = 2",
  );
  expect(() => queue().get(job(2))).toThrow(DamageError);
  expect(() => exported()).toThrow(DamageError);
  const errors: Error[] = [];
  expect(exported((error) => errors.push(error))).toMatchObject([job(1), job(3)]);
  expect(errors).toHaveLength(1);
});

test("a waiting job whose row has vanished is reported as damage", async () => {
  const { replica, restore, queue } = await openQueue();
  restore([job(1)]);
  replica.storage.sql.exec("delete from jobs");
  expect(() => queue().first(lists.ready, 1)).toThrow(DamageError);
});

test("a queue whose state has a damaged ID does not count as empty", async () => {
  const { replica, restore, exported } = await openQueue();
  restore([job(1)]);
  replica.save();
  replica.storage.sql.exec("update job_queues set queue = 9");
  expect(() => exported()).toThrow(DamageError);
});

test("many jobs that are due at once become waiting in bounded steps, and the queue then needs no timer", async () => {
  const { restore, keepUp, queue } = await openQueue();
  restore(Array.from({ length: stepRows + 5 }, (_, at) => job(at + 1, { dueAt: start + 1_000 })));
  expect(nextWorkAt(queue())).toBe(start + 1_000);
  keepUp(start + 1_000);
  expect([queue().waiting, nextWorkAt(queue())]).toEqual([stepRows, start + 1_000]);
  keepUp(start + 1_000);
  expect([queue().waiting, nextWorkAt(queue())]).toEqual([stepRows + 5, Number.POSITIVE_INFINITY]);
});
