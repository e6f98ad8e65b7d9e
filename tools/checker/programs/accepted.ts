/**
 * The intended differences from the last release. Empty this list when a release is pinned.
 *
 * Keep each entry as narrow as its reason, or it will excuse the next regression too. No entry excuses a new fault.
 */
import type { Accepted } from "./classes.js";

const ofMessages: readonly Accepted[] = [
  {
    subject: "messages",
    reason: "A reader that follows an ended one gets a waiting message if it asks for history, as subscribe does.",
    programs: /(end|take-one).* send .*(listen-history|subscribe|take-one)/,
    changes: [/^(listen-history|subscribe|take-one) after an ended (reader|pattern), earlier send: missed -> read$/],
  },
  {
    subject: "messages",
    reason: "A reader of one topic is no successor of a pattern, so an ended debug listener changes nothing for it.",
    programs: /listen-pattern .*end.* send /,
    changes: [/^(listen|subscribe-none) after an ended pattern, earlier send: missed -> read$/],
  },
  {
    subject: "messages",
    reason: "Readers that start in one turn all get a waiting message, before the first of them can end.",
    programs: /listen-pattern .*end.* send take-one \S+$/,
    changes: [/^\S+ after an ended pattern and reader, earlier send: missed -> read$/],
  },
  {
    subject: "messages",
    reason: "A reader that ends in the turn of its start has never had the waiting messages, so they wait on.",
    programs: /: (send )+\S+ end wait-20s /,
    changes: [
      /^(listen-history|subscribe|take-one) after an ended (reader|pattern), earlier send: missed -> read$/,
      /^(listen|subscribe-none) after an ended pattern, earlier send: missed -> read$/,
    ],
  },
  {
    subject: "messages",
    reason: "A loop that takes one message now gets the waiting one, and has ended when the next arrives.",
    programs: /((end|take-one).* send( wait-20s| end)?|send \S+ end wait-20s) take-one .*send/,
    changes: [/^take-one after an ended (reader|pattern), later send: read -> missed$/],
  },
  {
    subject: "messages",
    reason: "A message whose reader has ended waits for the next one, and is reported then or after 30 s.",
    programs: /end|take-one/,
    changes: ["seconds until the first report: more"],
    amounts: [0, 32],
  },
  {
    subject: "messages",
    reason: "A subscription that ends reports the waiting messages that it has left unread.",
    programs: /send .*send .*take-one/,
    changes: ["unread message: FAULT lost in silence -> none"],
  },
];

/** Keyed requests that come faster than their owner can answer, for longer than its queue counts as a burst. */
const outpacing = /^(keyed\S*|shards): .*(overload|flood)/;
/** Other requests that follow them at once. */
const afterOutpacing = /^(keyed\S*|shards): (overload|flood) \S+$/;

const ofRequests: readonly Accepted[] = [
  {
    subject: "requests",
    reason: "A keyed request is shed once its caller outpaces the owner.",
    programs: outpacing,
    changes: [/^(overload|flood|trickle): completes -> has rejections$/],
  },
  {
    subject: "requests",
    reason:
      "Shedding leaves no backlog that is answered after the overload, so the share answered is the owner's capacity.",
    programs: outpacing,
    changes: [/^overload, percent answered: (less|more)$/],
    amounts: [55, 75],
  },
  {
    subject: "requests",
    reason: "The same, at three times the capacity.",
    programs: outpacing,
    changes: ["flood, percent answered: less"],
    amounts: [20, 50],
  },
  {
    subject: "requests",
    reason: "The same with a long timeout, for which the owner has queued more before shedding begins.",
    programs: /^keyed-2min-timeout: .*flood/,
    changes: [/^(flood|overload), percent answered: less$/],
    amounts: [25, 70],
  },
  {
    subject: "requests",
    reason: "While requests are shed, the others are answered within about a second, and busy comes at once.",
    programs: outpacing,
    changes: [/^\S+, median seconds until (answer|busy): less$/],
    amounts: [0, 3],
  },
  {
    subject: "requests",
    reason: "A second flood meets the queue that the owner has accepted from the first, for a long timeout.",
    programs: /^keyed-2min-timeout: flood flood$/,
    changes: ["flood, percent answered: less"],
    amounts: [1, 25],
  },
  {
    subject: "requests",
    reason: "An overload leaves no backlog at the caller, behind which later requests would wait or time out.",
    programs: afterOutpacing,
    changes: [
      /^(burst|big-burst|pool|steady-load): has rejections -> completes$/,
      /^(burst|big-burst|pool), percent answered: more$/,
      /^(burst|big-burst|steady-load), median seconds until answer: less$/,
    ],
    amounts: [0, 100],
  },
  {
    subject: "requests",
    reason: "With a short timeout, most of such a pool times out in any case. Those that don't may wait for longer.",
    programs: /^keyed-5s-timeout: overload pool$/,
    changes: ["pool, median seconds until answer: more"],
    amounts: [0, 5],
  },
  {
    subject: "requests",
    reason: "The price of shedding: it goes on for 5 s, until the caller's slower pace shows.",
    programs: /^(keyed\S*|shards): flood steady-load$/,
    changes: ["steady-load: completes -> has rejections", "steady-load, percent answered: less"],
    amounts: [75, 100],
  },
];

/** The parent adds a job during the drain, and awaits a later one without it. */
const awaitsLaterJob =
  /^(?!other-worker).*drain .*((add-many|add\S* .*add\S*) .*await-last|add-and-forget add .*await)/;
/** The parent awaits its jobs in a loop, and a slot is free for the next ones. */
const loopsWithFreeSlots = /^(four-slots|rate-limit): .*drain .*await-each/;
/** An HTTP server of the draining process adds a job ahead of the awaited one. */
const hasOpenServer = /^(?!other-worker).*drain .*server-adds-long add .*await/;

const ofDrains: readonly Accepted[] = [
  {
    subject: "drains",
    reason: "A drain first starts the jobs that its process has added during the drain, before the awaited one.",
    programs: awaitsLaterJob,
    changes: [
      "children: are overtaken -> start in order",
      "children that the drain starts: more",
      "seconds of the drain: more",
    ],
    amounts: [2, 15],
  },
  {
    subject: "drains",
    reason: "A drain warns when it starts a job ahead of earlier ones, or no longer does so.",
    programs: /^(?!other-worker).*await/,
    changes: ["order: FAULT is broken without a warning -> none"],
  },
  {
    subject: "drains",
    reason: "A drain starts the later siblings of an awaited job, so a loop of waitFor uses all slots.",
    programs: loopsWithFreeSlots,
    changes: [
      "parent: is cut off -> finishes",
      "drain: rejects with timeout -> resolves",
      "a short child: is cut off -> is not cut off",
      "children that the drain starts: more",
      "seconds of the drain: less",
    ],
    amounts: [2, 15],
  },
  {
    subject: "drains",
    reason:
      "The price of order, as on 1.0: earlier siblings that need longer than the timeout keep the awaited job waiting.",
    programs:
      /^(one-slot|rate-limit): .*drain .*add-many .*await-last|^one-slot: .*drain .*(add|server-adds)-long add .*await/,
    changes: [
      "parent: finishes -> is cut off",
      "drain: resolves -> rejects with timeout",
      "a short child: is not cut off -> is cut off",
    ],
  },
  {
    subject: "drains",
    reason: "The price of order: an earlier sibling that outlasts the timeout is started and cut off.",
    programs: /^(?!other-worker).*drain .*add-long add .*await-last/,
    changes: ["a long child: is not cut off -> is cut off"],
  },
  {
    subject: "drains",
    reason: "A job that an open server adds during the drain can't be told from a sibling.",
    programs: hasOpenServer,
    changes: ["the unrelated job: is left alone -> is started by the drain", "seconds of the drain: more"],
    amounts: [9, 11],
  },
  {
    subject: "drains",
    reason: "If such a job is long, it takes the only slot.",
    programs: /^one-slot: .*drain .*server-adds-long add .*await/,
    changes: ["children that the drain starts: less"],
    amounts: [0, 1],
  },
];

const ofElections: readonly Accepted[] = [
  {
    subject: "elections",
    reason: "A declared pause no longer extends the lease of a leader that is cut off, so its runs don't overlap.",
    programs: /at-least-pause: .*cut-leader/,
    changes: ["cut-leader, seconds with two leaders: less"],
    amounts: [0, 0],
  },
  {
    subject: "elections",
    reason: "That leader stops before its successor starts, as it does without a declared pause.",
    programs: /at-least-pause: .*cut-leader/,
    changes: ["cut-leader, seconds without a leader: more"],
    amounts: [0, 7],
  },
  {
    subject: "elections",
    reason: "It stops just as early if too few candidates remain for a successor.",
    programs: /^two-at-least-pause: (?!join).*cut-|^at-least-pause: (drain|crash|cut)-\S+ cut-leader/,
    changes: [/^cut-(and-stall-)?leader, seconds without a leader: more$/],
    amounts: [40, 58],
  },
  {
    subject: "elections",
    reason: "Only its real stall extends the lease, so a leader that resumes while cut off stops within 5 s.",
    programs: /^at-least-pause: cut-and-stall-leader/,
    changes: ["cut-and-stall-leader, seconds with two leaders: less"],
    amounts: [0, 5],
  },
  {
    subject: "elections",
    reason: "The price: with atLeast 2 of two candidates, the task stops while the standby stalls.",
    programs: /^two-at-least-pause: (?!join).*stall-standby|^at-least-pause: (drain|crash|cut)-\S+ stall-standby/,
    changes: [
      "stall-standby: leaves the old leader -> leaves a new leader",
      /^stall-standby, (starts of the task|seconds without a leader): more$/,
    ],
    amounts: [1, 14],
  },
];

const ofShards: readonly Accepted[] = [
  {
    subject: "shards",
    reason: "A host that can open no shard stands back, so that its share runs elsewhere within a second.",
    programs: /join-broken/,
    changes: [
      "in the end: FAULT a shard stays down -> none",
      /^(join-broken|join|drain), (longest outage in seconds|seconds with a task not running): less$/,
    ],
    amounts: [0, 2],
  },
  {
    subject: "shards",
    reason: "The same, after an outage for lack of a second host, which the broken one ends.",
    programs: /^two-at-least-pause: (drain|crash|drain-beside-stall|cut) join-broken/,
    changes: [/^join-broken, (longest outage in seconds|seconds with a task not running): less$/],
    amounts: [0, 75],
  },
  {
    subject: "shards",
    reason: "The outage of a later fault is now its own, and no longer that of the broken host's shards.",
    programs: /: join-broken (crash|stall|drain-beside-stall|cut)$/,
    changes: [
      /^(crash|stall|drain-beside-stall|cut), (longest outage in seconds|seconds with a task not running): less$/,
    ],
    amounts: [0, 32],
  },
  {
    subject: "shards",
    reason: "The healthy hosts run the broken one's shards, so a fault costs one of them its whole share.",
    programs: /: (join-broken (crash|stall|cut)|cut join-broken)$/,
    changes: [/^(crash|stall|cut), losses of state: more$/, /^healing, shards that lose state: (more|less)$/],
    amounts: [0, 3],
  },
  {
    subject: "shards",
    reason:
      "All shards had lost their state for lack of a second host. Those of the broken one now answer, and show it.",
    programs: /^two-at-least-pause: (drain|crash|drain-beside-stall|cut) join-broken/,
    changes: ["join-broken, losses of state: more"],
    amounts: [6, 6],
  },
  {
    subject: "shards",
    reason: "A long poll ends at closingSignal, so it does not hold up a move.",
    programs: /drain-during-long-polls/,
    changes: [/^drain-during-long-polls, (seconds of the drain|longest outage in seconds): less$/],
    amounts: [0, 2],
  },
  {
    subject: "shards",
    reason: "A host that was frozen takes over its successor's state, and with atLeast keeps its own within its pause.",
    programs: /stall/,
    changes: [/^(stall|stall-beyond-pause), losses of state: less$/],
    amounts: [0, 3],
  },
  {
    subject: "shards",
    reason: "The same once a frozen host that was also cut off meets the others again.",
    programs: /: cut-and-stall$/,
    changes: ["healing, shards that lose state: less"],
    amounts: [0, 0],
  },
  {
    subject: "shards",
    reason: "A draining host passes its states to the hosts that answer, instead of waiting for a stalled one.",
    programs: /drain-beside-stall/,
    changes: [
      "drain-beside-stall, drain: rejects with timeout -> resolves",
      /^drain-beside-stall, (losses of state|seconds of the drain): less$/,
    ],
    amounts: [0, 6],
  },
  {
    subject: "shards",
    reason:
      "One host alone is fewer than atLeast, so shards wait for the stalled one. On 1.1, some were lost twice instead.",
    programs: /^at-least: .*drain-beside-stall/,
    changes: ["drain-beside-stall, longest outage in seconds: more"],
    amounts: [20, 30],
  },
];

/** A difference belongs to the first entry that matches it. */
export const accepted: readonly Accepted[] = [...ofMessages, ...ofRequests, ...ofDrains, ...ofElections, ...ofShards];
