/** What a queue stores in one row: its counters, and all else that nearly every entry reads or changes. */

import type { JobKey } from "../model/records.ts";
import type { AwaitedJobs } from "../protocol/awaited.ts";
import { listStates } from "./job.ts";

/** A worker that may be given jobs. The leader's server keeps the list up to date. */
export interface Worker {
  readonly name: string;
  readonly address: string;
  /** How many jobs it is assigned at a time. 0 if it only claims them. */
  readonly slots: number;
  readonly maxPayloadBytes?: number | undefined;
  /** Set if it has stopped, and only takes what the handlers of its draining process await. */
  readonly awaited?: AwaitedJobs | undefined;
  /** Set if all jobs would end with its process. */
  readonly hasLastCopy?: boolean | undefined;
}

/** One attempt of a job at a worker. */
export interface Attempt extends JobKey {
  readonly worker: string;
  readonly version: number;
}

/** An assigned attempt that no longer counts, but whose handler still occupies a slot, and its job's group. */
export interface Stray extends Attempt {
  readonly group?: string | undefined;
}

/** An amount of a queue's capacity. */
export interface Demand {
  jobs: number;
  bytes: number;
}

/** What a flow needs of the queue with this name. */
export interface QueueDemand extends Demand {
  readonly queue: string;
}

/** A bulk of several pages. See `bulks.ts`. */
export interface Bulk {
  /** The key of its rows. */
  readonly id: number;
  readonly member: string;
  /** The sender's number for it. */
  readonly number: number;
  phase: "staging" | "adding" | "added" | "dropped";
  /** The jobs and pages that have arrived, and the pages that have been added. */
  jobs: number;
  pages: number;
  addedPages: number;
  /** The number of duplicates in each added page. */
  readonly duplicates: number[];
  /** The jobs that have yet to be added. */
  jobsLeft: number;
  readonly demand: Demand;
  /** For a flow: its demand in each other queue that it touches. */
  elsewhere?: QueueDemand[];
  usedAt: number;
}

/** It is stored as JSON. */
export interface QueueState {
  /** The queue's name as of the last change. */
  name: string;
  /** The time of the last change. */
  now: number;
  /** How far the deployment's clock was ahead of the leader's machine then. */
  skewMs: number;
  isPaused: boolean;
  /** Whether it has ever been obliterated. */
  wasErased: boolean;
  /** The number of jobs in each list, and their bytes. */
  readonly counts: number[];
  readonly bytes: number[];
  /** The waiting jobs with a priority below 0, and above. */
  urgent: number;
  prioritized: number;
  /** The groups that have an unfinished job. */
  groups: number;
  /** The source of turns, of places in groups, and of the numbers of bulks and of schedules' definitions. */
  lastNumber: number;
  idleBlocks: number;
  entryBytes: number;
  /** The entries that expire, that are schedules, and that are cron schedules. */
  expiring: number;
  schedules: number;
  crons: number;
  /** A sum over the schedules, which changes when one is set or removed, but not when one advances. */
  scheduleSum: number;
  /** The skew for which the runs of cron schedules are timed. Null if some may be timed for another. */
  cronSkewMs: number | null;
  /** The cron schedules whose run has been taken, and for which the leader has yet to plan the next. */
  unplanned: string[];
  /** Whether events are logged. */
  isListened: boolean;
  lastEventId: number;
  events: number;
  eventBytes: number;
  workers: readonly Worker[];
  /** The index of the worker that was last offered a job. */
  lastWorker: number;
  strays: Stray[];
  /** The workers that had jobs when the last replicas shut down. If they are gone afterwards, that was no crash. */
  detached: string[];
  bulks: Bulk[];
  /** While the jobs that an earlier `keepCompleted` has retained are being deleted: the position to continue at. */
  clearing: readonly number[] | null;
  /** Whether the last change has left work undone, to keep its entry short. */
  isBehind: boolean;
}

/** The state of a queue that nothing has changed yet. */
export function emptyState(): QueueState {
  const perList = (): number[] => new Array<number>(listStates.length).fill(0);
  return {
    name: "",
    now: 0,
    skewMs: 0,
    isPaused: false,
    wasErased: false,
    counts: perList(),
    bytes: perList(),
    urgent: 0,
    prioritized: 0,
    groups: 0,
    lastNumber: 0,
    idleBlocks: 0,
    entryBytes: 0,
    expiring: 0,
    schedules: 0,
    crons: 0,
    scheduleSum: 0,
    cronSkewMs: null,
    unplanned: [],
    isListened: false,
    lastEventId: 0,
    events: 0,
    eventBytes: 0,
    workers: [],
    lastWorker: 0,
    strays: [],
    detached: [],
    bulks: [],
    clearing: null,
    isBehind: false,
  };
}

/** Reads a stored state. It may be from before a counter or a list was introduced. */
export function parseState(text: string): QueueState {
  const state: QueueState = { ...emptyState(), ...JSON.parse(text) };
  for (const perList of [state.counts, state.bytes]) while (perList.length < listStates.length) perList.push(0);
  return state;
}
