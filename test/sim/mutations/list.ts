/** A bug, planted in the built code by a replacement that must fit in one place. */
export interface Mutation {
  readonly name: string;
  /** Under `dist/`. */
  readonly file: string;
  readonly from: string;
  readonly to: string;
  /** The promise that it breaks; `any` where the core itself runs wild. */
  readonly promise: string;
  /** The number of a run of the swarm that showed it, when it was measured. The search begins there. */
  readonly foundBy: number;
  /** Whether every test run looks for it, and not only the long ones. */
  readonly isShort?: boolean;
}

/** All of them. */
export const mutations: readonly Mutation[] = [
  {
    name: "what comes twice on a tree is delivered twice",
    file: "core/broadcast/broadcast.js",
    from: "if (!this.#history.add(now, batch, round, neighbor.slot)) {",
    to: "if (!this.#history.add(now, batch, round, neighbor.slot) && now < 0) {",
    promise: "once",
    foundBy: 2_442,
    isShort: true,
  },
  {
    name: "what is repaired is delivered, known or not",
    file: "core/broadcast/broadcast.js",
    from: "if (!this.#history.add(now, batch, round, neighbor.slot, ageMs))",
    to: "if (!this.#history.add(now, batch, round, neighbor.slot, ageMs) && now < 0)",
    promise: "once",
    foundBy: 2_442,
  },
  {
    name: "nothing waits for its turn",
    file: "core/history/sequencer.js",
    from: "if (seq > frontier)",
    to: "if (seq < 0)",
    promise: "in order",
    foundBy: 2_442,
    isShort: true,
  },
  {
    name: "what has waited goes out from its end",
    file: "core/history/sequencer.js",
    from: "const seqs = [...held.keys()].sort((a, b) => a - b);",
    to: "const seqs = [...held.keys()].sort((a, b) => b - a);",
    promise: "all of it, or told",
    foundBy: 2_442,
  },
  {
    name: "a gap is told with one message too few",
    file: "core/history/gaps.js",
    from: "this.tell(now, gapOf(origin, epoch, first, last));",
    to: "this.tell(now, gapOf(origin, epoch, first + 1, last));",
    promise: "all of it, or told",
    foundBy: 2_758,
  },
  {
    name: "holes are given up in silence",
    file: "core/history/gaps.js",
    from: "if (!this.#isNew || first !== 1)",
    to: "if (now < 0)",
    promise: "all of it, or told",
    foundBy: 2_758,
  },
  {
    name: "the last range of a repair is left out",
    file: "core/history/serve.js",
    from: "intersect(want.seqs, offered)",
    to: "intersect(want.seqs, offered).slice(0, -2)",
    promise: "all of it, or told",
    foundBy: 2_442,
  },
  {
    name: "nobody answers who asks for what is missing",
    file: "core/history/serve.js",
    from: "wants.set(key, { ...want, seqs: union(",
    to: "if (now < 0) wants.set(key, { ...want, seqs: union(",
    promise: "all of it, or told",
    foundBy: 2_442,
  },
  {
    name: "the accused does not refute",
    file: "core/directory/own-record.js",
    from: "this.#refuteTimer.setBy(Math.max(now, this.#refutedAt + pauseMs));",
    to: "",
    promise: "everyone agrees",
    foundBy: 2_856,
    isShort: true,
  },
  {
    name: "old accusations count after a refutation",
    file: "core/directory/directory.js",
    from: "record === undefined || !isAbout(accusation, record))",
    to: "record === undefined)",
    promise: "alive means alive",
    foundBy: 2_858,
  },
  {
    name: "nobody is ever buried",
    file: "core/directory/directory.js",
    from: "this.#table.bury(now, record, accusations);",
    to: "this.#table.clear(now, record);",
    promise: "everyone agrees",
    foundBy: 1_920,
  },
  {
    name: "a suspicion never ends",
    file: "core/failure/suspicion.js",
    from: "if (record === undefined || one.decideAt <= now)",
    to: "if (record === undefined)",
    promise: "any",
    foundBy: 1_920,
  },
  {
    name: "the history has no limit",
    file: "core/history/history.js",
    from: "this.#isOverfull(batch)",
    to: "this.#bytes > this.#config.retainedMaxBytes",
    promise: "bounded",
    foundBy: 2_758,
  },
  {
    name: "nobody is told of deleted keys",
    file: "core/state/feed.js",
    from: "if (entry === undefined || (this.isLegacy",
    to: "if (entry?.value === undefined || (this.isLegacy",
    promise: "latest is the same",
    foundBy: 649,
  },
  {
    name: "the presence of a running process is taken for that of an earlier one",
    file: "core/state/owners.js",
    from: "record.epoch > epoch ||",
    to: "record.epoch >= epoch ||",
    promise: "presence is true",
    foundBy: 649,
  },
  {
    name: "what waited for a link is given up when the link is up",
    file: "core/session/session.js",
    from: "this.reliable.write(now);",
    to: "this.reliable.giveUp(now, 'gone');",
    promise: "questions are answered",
    foundBy: 649,
  },
  {
    name: "an answer is taken for that of the next question",
    file: "core/session/questions.js",
    from: "return this.#byName.get(processKey)?.get(seq);",
    to: "return this.#byName.get(processKey)?.get(seq + 1) ?? this.#byName.get(processKey)?.get(seq);",
    promise: "questions are answered",
    foundBy: 2_762,
  },
  {
    name: "a slow answer is given up before its time",
    file: "core/session/sessions.js",
    from: "now + answerWithinMs",
    to: "now + 2000",
    promise: "questions are answered",
    foundBy: 2_762,
  },
  {
    name: "the numbers of direct messages begin again after a pause",
    file: "core/session/reliable-lane.js",
    from: "const wasActive = this.isActive;",
    to: "const wasActive = this.isActive; if (!wasActive) this.sentSeq = 0;",
    promise: "questions are answered",
    foundBy: 1_584,
  },
  {
    name: "the signature of a repair is not checked",
    file: "core/peer-core.js",
    from: "const verdict = signatures.judge(batch);",
    to: 'const verdict = message.type === "repair" ? "believed" : signatures.judge(batch);',
    promise: "own name only",
    foundBy: 1_649,
  },
  {
    name: "a batch that comes straight may be in any name",
    file: "core/straight/straight.js",
    from: "if (batch.origin !== origin || batch.epoch !== epoch)",
    to: "if (now < 0)",
    promise: "own name only",
    foundBy: 1_649,
  },
  {
    name: "a reader that was taken for dead is not told what it has missed",
    file: "core/straight/dispatch.js",
    from: "broadcast.lose(parcel);",
    to: ";",
    promise: "all of it, or told",
    foundBy: 2_276,
  },
  {
    name: "the signature of a goodbye is not checked",
    file: "core/directory/directory.js",
    from: "const verdict = this.#signatures.judge(statement);",
    to: 'const verdict = statement.hasLeft ? "believed" : this.#signatures.judge(statement);',
    promise: "own name only",
    foundBy: 2_299,
  },
  {
    name: "a subscription is ready before any other peer knows of it",
    file: "core/topics/polls.js",
    from: "if (!this.#awaitsAny(kind, ids()))",
    to: "if (now >= 0)",
    promise: "all of it, or told",
    foundBy: 1,
  },
];
