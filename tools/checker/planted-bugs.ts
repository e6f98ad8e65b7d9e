/** Bugs that the checker must find from random seeds. Each one reverts a fix, or drops a rule. */

import { bullmqBugs } from "./bullmq-bugs.ts";
import type { Guarantee } from "./common/checks/violation.ts";
import type { Call, Plan } from "./common/plan.ts";
import { hasSharedAddress } from "./common/shared-addresses.ts";
import { deploymentBugs } from "./deployment-bugs.ts";
import { directoryBugs } from "./directory-bugs.ts";
import type { Edit } from "./edits.ts";
import { incidentBugs } from "./incident-bugs.ts";
import { keyBugs } from "./key-bugs.ts";
import { queueBugs } from "./queue-bugs.ts";
import { shardBugs } from "./shard-bugs.ts";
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

function callsOf({ steps }: Plan): Call[] {
  return steps.flatMap((step) => (step.do === "calls" ? step.stages.flat() : []));
}

/** The bugs, by their names for `--plant`. */
export const plantedBugs: Readonly<Record<string, PlantedBug>> = {
  ...bullmqBugs,
  ...deploymentBugs,
  ...directoryBugs,
  ...incidentBugs,
  ...keyBugs,
  ...queueBugs,
  ...zoneBugs,
  ...shardBugs,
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
};
