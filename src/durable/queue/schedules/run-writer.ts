/** What schedules need of their leader. */
import type { Group } from "../group/group.ts";
import type { EventHead } from "../model/event-log.ts";
import type { Footprint } from "../model/footprint.ts";
import type { StoredJob } from "../model/job-index.ts";
import type { JobRecord, JobSettings, QueueRecord, StateRecord } from "../model/records.ts";
import type { Store } from "../model/store.ts";

/** The part of the leader's `JobWriter` that changes schedules and their runs. */
export interface RunWriter {
  readonly term: {
    readonly group: Group;
    readonly copy: { readonly store: Store; readonly now: number };
    readonly changes: { readonly isEnded: boolean };
    write(record: QueueRecord): boolean;
    changed(): void;
  };
  readonly events: { emit(head: EventHead, job: JobRecord): void };
  /** How far the queue's clock is ahead of this machine's. */
  readonly skewMs: number;
  add(record: JobRecord, settings: JobSettings): void;
  requeue(job: StoredJob, state: StateRecord, now: number): void;
  /** Like {@link requeue}, without an event. */
  reorder(job: StoredJob, state: StateRecord): void;
  remove(job: StoredJob): void;
  /** Like {@link remove}, without an event. */
  purge(job: StoredJob): void;
  /** Like {@link purge}, without advancing the job's schedule. */
  discard(job: StoredJob): void;
  deleteEntry(kind: "schedule", name: string): void;
}

/** The part of the leader's `Capacity` that finds space for schedules and their runs. */
export interface RunSpace {
  readonly whyFull: string;
  makeSpace(more: Footprint): boolean;
  evictForAdded(added: Footprint): void;
}
