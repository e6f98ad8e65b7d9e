/** What a check reports. */
import type { History, LineOf } from "../history.ts";

/**
 * The guarantees that the checker knows. A line that begins with a workload gives that workload's rule.
 *
 * `calls settle`, `maps converge`, `calm again` and `nothing left over` are liveness checks, which fail after three
 * minutes without progress. Each excuse and each time bound is stated beside the check that applies it.
 */
export const guarantees = [
  // No uncaught error and no endless loop.
  "host keeps running",
  // Payloads are unchanged, and stream chunks are consecutive.
  "intact",
  // A reader gets each message at most once, in the sender's order.
  "once, in order",
  // Nothing that a sender does after an acknowledged message overtakes that message.
  "arrival order",
  // Later requests and jobs don't keep an acknowledged message from its listener.
  "no starvation",
  // Between healthy processes, a call takes 3 s plus what links, handlers and declared pauses explain.
  "progress",
  // A confirmed `send` reaches its surviving readers, even one that listens only later, or is reported as `unclaimed`.
  "acknowledged means delivered",
  // A direct message that arrives after its reader has ended never reaches a later reader.
  "no late delivery",
  // A surviving reader gets each published message or a `gap`.
  "no silent loss",
  // A confirmed message reaches the readers that stay, however many processes leave gracefully with its publisher.
  "confirmed outlasts exits",
  // A `gap` has a stated cause.
  "no false gap",
  // A loop drops messages only if it is slow, or a burst exceeds its buffer.
  "idle readers lose nothing",
  // A request without `retry`, or a job with one attempt, never runs twice.
  "at most once",
  // Every result comes from a handler, and every error has a cause.
  // `bullmq`: A call fails only with `timeout` next to a fault, or with `closed` while its process shuts down.
  "result or stated error",
  // A job takes the first result that a worker can deliver.
  "first result counts",
  // A job that crashes workers does not fail other jobs.
  "poison fails alone",
  // A worker never exceeds its `concurrency`.
  "bounded concurrency",
  // No job waits at its dispatcher while a reachable worker is idle.
  // `queues`: No due job waits next to an idle worker for more than about 6 s.
  "no idle worker",
  // While one replica stalls within its `maxPauseMs` and `copies` others run, `add` waits about 5 s at most.
  "a stall is not a crash",
  // The processes that replace a lost fleet find each other within 5 s.
  "prompt start",
  // A `drain` that resolves has finished its handlers and calls.
  "graceful shutdown",
  // A healthy process is never declared dead.
  "alive means alive",
  // Processes that leave together are not declared dead.
  "left means left",
  // A killed, frozen or cut-off process is declared dead within 10 s, given enough witnesses.
  "failures are noticed",
  // Live members that advertise one address are reported, and no others.
  "shared addresses are named",
  // An accepted job succeeds, is removed, ends in the failed list or is named by a drain, unless faults have destroyed
  // `copies` replicas.
  // `bullmq`: An accepted job completes or fails, unless it is removed.
  // `directories`: Every accepted job succeeds. Nothing excuses a loss.
  // `machines`: An accepted job succeeds, or still waits for its date.
  "no job lost",
  // Without faults and in graceful rollouts, a job runs again only after it has failed. An old file brings a finished
  // job back only as doubtful.
  // `directories`: A job runs again only after a partition, or a failure of its worker or of a holder.
  // `machines`: A job that has succeeded runs again only after a fault.
  "no job repeated",
  // Delays and backoff are respected, even with a wrong clock.
  // `bullmq`: So are the times of runs.
  "no early start",
  // Attempts are consecutive and limited, also for poison jobs. The failed list has the last error.
  "attempts count",
  // `retry`, `remove`, `pause`, `resume` and deduplication work across a change of leader.
  // `bullmq`: A confirmed call takes effect once, returns its true result and is never undone.
  "commands take effect",
  // The calls and starts of each key, setting and schedule are linearizable: they have an order that respects real
  // time, and that a sequential model accepts. A call that has timed out, or whose caller has died, may take effect at
  // any later time, or never.
  // `keys`: The same for the keys of a store, with their versions, their expiry and the pages of `list`.
  "like a single server",
  // Each machine on the majority's side can add a job that then runs. A needless recovery is refused.
  "a majority is enough",
  // Nothing is answered between the loss of a majority and its return or the recovery, nor by half-filled copies.
  "a minority waits",
  // After each operation, all follow one leader, and three machines vote, or all that there are. Dedicated replicas
  // have all votes, and another service only breaks the tie of two machines.
  "voters are maintained",
  // Several machines have `copies: 2`.
  "copies are remembered",
  // A delayed job still waits for its date, and a weekly schedule keeps its next run.
  "dates are kept",
  // No side of a partition has lost a pause, a setting or a schedule that was confirmed at least 3 s before any fault.
  "each side remembers",
  // If two calls have both set two fields of a job or of the settings, no read shows one field of each.
  "no mixed calls",
  // A drain gives up jobs only if no file or replica can take them, and then rejects and names them.
  "drain reports losses",
  // Without faults, a new replica receives at most 1.5 times the size of the backlog.
  "each job is sent once",
  // The file of another network is refused.
  // `directories`: No write is acknowledged after another process has read the file.
  "a file has one owner",
  // A holder loses the lock only by leaving, by outlasting its pause, or as a worker to a long-running process without
  // workers.
  "files stay",
  // A lock is never free for more than a second next to a running process. A call ends within a second and six syncs of
  // the last start or exit.
  "prompt takeover",
  // After the faults, each directory has a holder that stores every queue.
  "no queue stranded",
  // `add` and `get` find the unfinished job that has the key, and a replaced or removed one does not start.
  "a key names one job",
  // The lists keep what `keepCompleted` and `keepFailed` say, with the results.
  "retention holds",
  // Each time of a schedule has a run, unless the previous run is still waiting. Missed times are not made up.
  // `bullmq`: A time is left out only if it had passed when the next run was planned.
  // `machines`: The schedule still runs at the end.
  "no run skipped",
  // No time of a schedule has two runs.
  // `bullmq`: A scheduler's runs are at least an interval apart.
  "no run doubled",
  // `concurrency` and `rateLimit` hold across a failover.
  // `machines`: A store is refused before it has half of the smallest disk, and can then still be emptied.
  "limits hold",
  // A job is taken from its worker only if the lock has expired, the worker's process has ended, or there was an
  // outage.
  // `locks`: A holder loses its lock only next to a fault.
  "leases hold",
  // Only the token that holds the lock can renew it or move the job. The success of a worker that was taken for dead
  // counts if no later attempt has ended.
  "one token finishes",
  // A flow is added whole or not at all. A parent runs only when its children have ended, and sees their final results.
  "flows hold together",
  // After the faults, all agree on a leader, copies are replaced, and only finished jobs remain.
  // `bullmq`: All processes agree on a leader, and no job remains, not even an abandoned one.
  "queue finishes",
  // A shard opens only when its previous host has closed it or ended. After a split, this needs `atLeast`.
  "one host at a time",
  // A shard opens without the checkpoint of its previous host only after a crash, a close or a split.
  "state moves with its shard",
  // With `serve`, every state that a reply or `whenStored` has shown is part of all later ones.
  "stored state is kept",
  // With `serve`, a read sees every update that was confirmed before it began.
  "no stale read",
  // With `serve`, a handler that throws or times out leaves the state as it was, and its `whenStored` never runs.
  "a throw changes nothing",
  // After the faults, each shard runs once, and the hosts differ by at most one shard.
  "shards are spread evenly",
  // A host that stalls or can't open its shards aborts no task of the others, and keeps no shard closed for long.
  "one host harms only itself",
  // An elected task starts only when its previous run has been aborted. After a split, this needs `atLeast`.
  "one leader at a time",
  // After the faults, all processes name the one that runs the elected task, and the same live owners for a key.
  "leaders and owners agree",
  // A write to a store gets a higher version than any that a caller has seen before, and so does the token of a lock.
  "versions rise",
  // The job of a transaction runs exactly if its keys were written. `like a single server` sees both keys change at once.
  "all or nothing",
  // A job of a group starts only when the job that was added before it has finished.
  "groups keep their order",
  // A lock is granted only when its previous holder has ended, or can no longer find its signal unaborted.
  "one holder at a time",
  // Next to a waiter, a lock of a working store is without a holder for at most its `ttlMs` and four seconds.
  "a lock becomes free",
  // Voters that have applied the same entries have the same rows. After the faults, they have all applied the same.
  "copies are equal",
  // A deployment without work makes no calls between its processes, and changes no announcement.
  "idle is silent",
  // Of two copies of a store that have diverged, one wins whole, and the other is set aside and reported. No other file
  // is set aside. If they are unrelated, the keys that only the loser has are imported.
  "keys are never merged",
  // Every promise settles.
  "calls settle",
  // All survivors have the latest values and the right presence entries.
  "maps converge",
  // Member lists, membership events and leaders agree, and every worker slot takes a job.
  "calm again",
  // No handler, stream, session, connection or timer remains, and a drained process exits.
  "nothing left over",
] as const;

/** The name of a guarantee, as violations and planted bugs give it. */
export type Guarantee = (typeof guarantees)[number];

/** A violated guarantee, with two lines of the history that show it. The fields are those of a scenario's violation. */
export interface Violation {
  readonly promise: Guarantee;
  readonly message: string;
  readonly lines: readonly [LineOf, LineOf];
  /**
   * Set if the history shows the cause of a failure that is listed in `docs/internals/tests.md`. It is still a
   * violation, but the search does not report it as news.
   */
  readonly knownCause?: string;
}

/** Lists the violations in a history. */
export type Check = (history: History) => Iterable<Violation>;

/** Lets time pass until the checks hold. @returns their violations, after `limitMs` without progress */
export type Eventually = (checks: readonly Check[], limitMs?: number) => Promise<Violation[]>;

/** A part of a run. Its violations end the run. */
export type Phase = () => Promise<Violation[]>;

/** Reports that a guarantee is violated, with the two lines of the history that show it. */
export function violation(promise: Guarantee, message: string, one: LineOf, other: LineOf): Violation {
  return { promise, message, lines: [one, other] };
}
