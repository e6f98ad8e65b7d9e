/** Bugs that the checker must find from random seeds. Each one reverts a fix, or drops a rule of durable queues. */

import { bullmqBugs } from "./bullmq-bugs.ts";
import type { Guarantee } from "./common/checks/violation.ts";
import type { Call, Plan } from "./common/plan.ts";
import { hasSharedAddress } from "./common/shared-addresses.ts";
import { deploymentBugs } from "./deployment-bugs.ts";
import { directoryBugs } from "./directory-bugs.ts";
import type { Edit } from "./edits.ts";
import { incidentBugs } from "./incident-bugs.ts";
import { keyBugs } from "./key-bugs.ts";
import { isOldEngine } from "./old-engine.ts";
import { queueRuleBugs } from "./queue-rule-bugs.ts";
import { shardBugs } from "./shard-bugs.ts";
import { voterRuleBugs } from "./voter-rule-bugs.ts";
import type { Workload } from "./workloads.ts";
import { zoneBugs } from "./zone-bugs.ts";

/** A change to the sources, and the guarantee that it violates. */
export interface PlantedBug {
  readonly violates: Guarantee;
  /** The random seed that the tests try first, because it has revealed the bug before. */
  readonly foundBy: number;
  /** The plans that find it. Default: `peers`. */
  readonly workload?: Workload;
  /** What a plan must have to show it. The search skips other plans, which would only cost time. */
  readonly needs?: (plan: Plan) => boolean;
  readonly edits: readonly Edit[];
}

function queueBug(violates: Guarantee, foundBy: number, file: string, from: string, to: string): PlantedBug {
  return { violates, foundBy, workload: "queues", edits: [{ file: `src/durable/queue/${file}.ts`, from, to }] };
}

function callsOf({ steps }: Plan): Call[] {
  return steps.flatMap((step) => (step.do === "calls" ? step.stages.flat() : []));
}

function hasSchedule(plan: Plan): boolean {
  return callsOf(plan).some(({ kind }) => kind === "schedule");
}

/** The bugs, by their names for `--plant`. */
export const plantedBugs: Readonly<Record<string, PlantedBug>> = {
  ...bullmqBugs,
  ...(isOldEngine() ? {} : deploymentBugs),
  ...directoryBugs,
  ...incidentBugs,
  ...keyBugs,
  ...queueRuleBugs,
  ...voterRuleBugs,
  ...zoneBugs,
  ...shardBugs,
  // The queue waits for a leader that stalls within its `maxPauseMs`, instead of replacing it.
  "awaited-stall": {
    violates: "a stall is not a crash",
    foundBy: 10,
    workload: "stalls",
    edits: [
      {
        file: "src/durable/queue/group/stall-detector.ts",
        from: "this.#reports.set(name, replica.rank)",
        to: "void 0",
      },
    ],
  },
  // A replica that is left out for a stall also loses its running jobs.
  "stalled-worker-dropped": {
    violates: "no job repeated",
    foundBy: 6,
    workload: "stalls",
    edits: [
      {
        file: "src/durable/queue/leader/scheduler.ts",
        from: "filter(({ worker }) => worker)",
        to: "filter(({ worker, name }) => worker && !this.#term.group.isStalled(name))",
      },
    ],
  },
  // A direct message that arrives before its listener is acknowledged and dropped.
  "dropped-handoff": {
    violates: "acknowledged means delivered",
    foundBy: 100_015,
    needs: ({ slots }) => slots.some(({ handoff }) => handoff !== undefined),
    edits: [{ file: "src/peer/api/core-event-sink.ts", from: "unclaimed.keep(batch);", to: "" }],
  },
  // A direct message whose listener has ended goes to the next one, which has not asked for history.
  "late-handoff": {
    violates: "no late delivery",
    foundBy: 100_009,
    needs: ({ slots }) => slots.some(({ handoff }) => handoff?.hadListener && handoff.listenMs !== undefined),
    edits: [
      {
        file: "src/peer/api/subscribe/unclaimed-messages.ts",
        from: "this.#endedTopics.add(reader.filter, handling);",
        to: "void handling;",
      },
    ],
  },
  // Nobody notices that two live members advertise one address.
  "unnamed-shared-address": {
    violates: "shared addresses are named",
    foundBy: 100_330,
    needs: hasSharedAddress,
    edits: [
      {
        file: "src/protocol/core/wiring/directory-routes.ts",
        from: "this.#components.duplicateAddresses.onRecord(now, record);",
        to: "",
      },
    ],
  },
  freeze: {
    violates: "host keeps running",
    foundBy: 57,
    edits: [
      { file: "src/protocol/core/wiring/join-routes.ts", from: "overlay.fallBackOn(now,", to: "overlay.meet(now," },
    ],
  },
  "stalled-queue": {
    violates: "no idle worker",
    foundBy: 35,
    // Both sides need an edit. Each prevents the bug by itself.
    edits: [
      {
        file: "src/peer/api/calls/jobs/job-queue.ts",
        from: 'worker.peer.id, "job", content',
        to: 'worker.peer.id, "none", content',
      },
    ],
  },
  reordering: {
    violates: "arrival order",
    foundBy: 1,
    edits: [
      {
        file: "src/peer/api/scheduling/handler-queue.ts",
        from: "this.#order.push(call);",
        to: "this.#order.push(call.mayPass ? Object.assign(call, { sender: undefined }) : call);",
      },
    ],
  },
  starvation: {
    violates: "no starvation",
    foundBy: 30,
    edits: [
      {
        file: "src/peer/api/scheduling/handler-queue.ts",
        from: "this.#order.charge(tookMs)",
        to: "this.#order.charge(0)",
      },
    ],
  },
  "dropped-send": {
    violates: "acknowledged means delivered",
    foundBy: 71,
    edits: [
      {
        file: "src/peer/api/subscribe/listeners.ts",
        from: "this.#all) listener.unsubscribe();",
        to: "this.#all) listener.end();",
      },
    ],
  },
  "missing-gap": {
    violates: "no silent loss",
    foundBy: 15,
    edits: [
      { file: "src/protocol/core/fanout/published-topics.ts", from: "losses.add(topic, tally)", to: "void tally" },
    ],
  },
  "leaked-stream": {
    needs: (plan) =>
      callsOf(plan).some(({ kind }) => kind === "stream") && plan.steps.some((step) => "relapses" in step),
    violates: "nothing left over",
    foundBy: 606,
    edits: [
      {
        file: "src/peer/api/calls/providers.ts",
        from: "missing: (reason: NoReplyReason) => this.unanswered(peer, reason)",
        to: "missing() {}",
      },
    ],
  },
  "ended-witness": {
    violates: "result or stated error",
    foundBy: 358,
    edits: [
      {
        file: "src/protocol/core/failure/accuser-quorum.ts",
        from: "accusations.length > 0 && !this",
        to: "most === goneAccusersMin && accusations.length > 0 && !this",
      },
    ],
  },
  "short-isolation": {
    violates: "poison fails alone",
    foundBy: 123,
    edits: [{ file: "src/peer/api/calls/runs.ts", from: "!run.hasBegun && request.credit", to: "request.credit" }],
  },
  "starved-stream": {
    violates: "progress",
    foundBy: 131,
    edits: [
      {
        file: "src/protocol/core/timing/ack-delay.ts",
        from: 'if (timing === "prompt") return stalledMs;',
        to: "return 0;",
      },
    ],
  },
  "narrow-bystander": {
    needs: ({ slots }) => slots.some(({ isBystander }) => isBystander),
    violates: "progress",
    foundBy: 16,
    edits: [
      {
        file: "src/protocol/core/session/broadcast-sender.ts",
        from: "this.#subscribedTopics === undefined ? 0 : this.queue.bytes",
        to: "this.queue.bytes",
      },
    ],
  },
  "unread-topics": {
    needs: ({ slots }) => slots.some(({ topic, bytesPerS }) => topic !== undefined && bytesPerS !== undefined),
    violates: "no false gap",
    foundBy: 100,
    edits: [
      {
        file: "src/protocol/core/session/broadcast-sender.ts",
        from: "this.#subscribedTopics === undefined ? 0 : this.queue.bytes",
        to: "this.subscribedBytes",
      },
    ],
  },
  "unawaited-trees": {
    needs: ({ slots }) => slots.length > 13 && slots.some(({ topic }) => topic === "invalidations"),
    violates: "no false gap",
    foundBy: 5_321,
    edits: [{ file: "src/protocol/core/fanout/sender.ts", from: "this.trees.hasCapacity(now) && ", to: "" }],
  },
  "starved-loop": {
    violates: "idle readers lose nothing",
    foundBy: 42,
    edits: [
      {
        file: "src/peer/api/subscribe/subscription.ts",
        from: 'mayPassBacklog: request.overflow !== "error"',
        to: "mayPassBacklog: false",
      },
      { file: "src/peer/api/subscribe/subscription.ts", from: "this.#gate.delayCause(waiting > 0)", to: "undefined" },
    ],
  },
  "slow-last-replica": {
    needs: ({ seeds, slots }) => seeds > 0 && slots.length > 2,
    violates: "failures are noticed",
    foundBy: 214,
    edits: [
      {
        file: "src/protocol/core/failure/connectivity.ts",
        from: "this.arePeersSilent(now) && now - this.#seedAnsweredAt >= unheardMs",
        to: "this.arePeersSilent(now)",
      },
    ],
  },
  "alone-during-pause": {
    needs: ({ slots }) => slots.length === 2 && slots.some(({ maxPauseMs }) => maxPauseMs !== undefined),
    violates: "result or stated error",
    foundBy: 191,
    edits: [
      {
        file: "src/protocol/core/publish/publisher.ts",
        from: "(request.allowAlone || !this.#hasOtherReceiver(now))",
        to: "true",
      },
      { file: "src/protocol/core/membership/overlay.ts", from: " && !this.#sources.listsOthers?.()", to: "" },
    ],
  },
  "double-stall": {
    needs: (plan) => callsOf(plan).some(({ computeMs = 0 }) => computeMs >= 2_000),
    violates: "alive means alive",
    foundBy: 168,
    edits: [
      {
        file: "src/peer/api/scheduling/handler-slices.ts",
        from: "hasBlocked && this.#handlersMs >= sliceMs",
        to: "false",
      },
    ],
  },
  "ack-before-replication": queueBug(
    "no job lost",
    52,
    "leader/commands/command-requests",
    "await replication.commit()",
    "replication.commit()",
  ),
  "ack-before-sync": queueBug(
    "no job lost",
    75,
    "file/journal",
    "await this.#watchdog.append(bytes);",
    "this.#watchdog.append(bytes).catch((error) => this.#fail(error));",
  ),
  "no-handover": queueBug(
    "drain reports losses",
    1,
    "replica/replica",
    "async handOver(deadline: number, isForced = false): Promise<void> {",
    "async handOver(deadline: number, isForced = false): Promise<void> { return;",
  ),
  "leader-overwrites": queueBug(
    "no job lost",
    2,
    "recovery/merge",
    "this.wanted.push(this.#open);",
    'this.#term.write({ ...this.#open, type: "done", last: this.#open.seq, at: 0 });',
  ),
  "impatient-last-replica": queueBug("drain reports losses", 43, "placement/handover", "!group.mayBeJoined", "true"),
  "forgetful-survivor": queueBug(
    "no job lost",
    8,
    "replica/replica",
    "membersChanged(hasNewLeader: boolean): void {",
    `membersChanged(hasNewLeader: boolean): void {
      const { length } = this.#group.replicas;
      this.most = Math.max(this.most ?? 0, length);
      if (this.#group.replicas.some(({ replica }) => replica.isDraining)) this.most = 0;
      if (length === 1 && this.most > this.settings.copies) this.most = +!this.copy.apply({ type: "clear" });`,
  ),
  "counted-interruption": {
    ...queueBug(
      "attempts count",
      84,
      "worker/worker",
      '{ outcome: isGraceful ? "returned" : "crashed" }',
      'isGraceful ? { outcome: "error", error: "its worker was closed" } : { outcome: "crashed" }',
    ),
    needs: ({ slots }) => slots.some(({ drainMs }) => drainMs !== undefined),
  },
  "repeated-handover": {
    violates: "each job is sent once",
    foundBy: 3,
    workload: "queues",
    // An empty replica takes the lead, and fetches the backlog from all others at once.
    edits: [
      { file: "src/durable/queue/placement/handover.ts", from: "link.isStaying && !link.isSynced", to: "false" },
      { file: "src/durable/queue/placement/copy-plan.ts", from: "link.isStaying && link.isNewcomer", to: "false" },
      { file: "src/durable/queue/replication/replication.ts", from: "other.isAwaited", to: "false" },
    ],
  },
  "doubt-as-failure": {
    ...queueBug(
      "no job repeated",
      1029,
      "model/transitions",
      'phase: to === "parked" ? "waiting" : to,',
      'phase: to === "parked" ? "waiting" : to === "doubtful" ? "failed" : to,',
    ),
    needs: ({ steps }) => steps.some((step) => step.do === "skip"),
  },
  "foreign-file": queueBug("a file has one owner", 28, "file/journal", "networkBlockOf(network, this.#marker),", ""),
  "followed-clock-step": queueBug(
    "no early start",
    68,
    "replication/queue-clock",
    "if (stepMs < stepMinMs) return now;",
    "return now;",
  ),
  "no-poison-guard": {
    ...queueBug("no job lost", 1615, "leader/scheduler", "link.member.name !== reserved", "true"),
    needs: (plan) =>
      callsOf(plan).some(({ crashes }) => crashes) && plan.slots.every(({ store }) => store !== "directory"),
  },
  "unreported-attempts": queueBug(
    "no job repeated",
    1,
    "worker/worker",
    'unsent.push(resultOf(state, { outcome: "running", startedAt }));',
    ";",
  ),
  "silent-drain": queueBug("drain reports losses", 1, "replica/replica", "unsaved.length === 0)", "true)"),
  "short-delay": queueBug("no early start", 1, "leader/admission", "now + delayMs :", "now + (delayMs >> 1) :"),
  "extra-attempt": queueBug("attempts count", 2, "model/transitions", "made >= attempts", "made > attempts"),
  "forgotten-pause": queueBug("commands take effect", 39, "model/store", "  this.pause,", ""),
  "skipped-run": {
    ...queueBug(
      "no run skipped",
      2,
      "schedules/schedules",
      "nextDueAt(timing, old.nextAt, now)",
      "nextDueAt(timing, old.run.seq === 2 ? nextDueAt(timing, old.nextAt, now) : old.nextAt, now)",
    ),
    needs: hasSchedule,
  },
  "doubled-run": {
    ...queueBug(
      "no run doubled",
      95,
      "schedules/schedules",
      "this.#compute(name, old, ",
      "old.run.seq === 2 ? { nextAt: old.nextAt } : this.#compute(name, old, ",
    ),
    needs: (plan) => hasSchedule(plan) && plan.steps.every((step) => step.do === "calls"),
  },
  "exceeded-rate": {
    ...queueBug("limits hold", 51, "leader/limits", "window.starts >= limit!.max", "window.starts > limit!.max"),
    needs: ({ features }) => features?.settings.rateLimit !== undefined,
  },
  "exceeded-concurrency": {
    violates: "limits hold",
    foundBy: 4,
    workload: "queues",
    needs: ({ features }) => features?.settings.concurrency !== undefined,
    edits: [
      { file: "src/durable/queue/leader/limits.ts", from: "index.running.size >=", to: "index.running.size >" },
      { file: "src/durable/queue/leader/scheduler.ts", from: "< concurrency", to: "<= concurrency" },
    ],
  },
  "ignored-key": {
    ...queueBug("a key names one job", 4, "leader/admission", "record.key ? store.find(", "false ? store.find("),
    needs: (plan) => callsOf(plan).some(({ kind }) => kind === "get"),
  },
  "excess-retention": {
    ...queueBug("retention holds", 9, "leader/retention", "list.size <= count", "list.size <= count + 1"),
    needs: ({ features }) => features?.settings.keepCompleted?.count !== undefined,
  },
  "orphaned-job": queueBug("queue finishes", 8, "leader/scheduler", "this.outcomes.fail(job, crash);", ";"),
};
