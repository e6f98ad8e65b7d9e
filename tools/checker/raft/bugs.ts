/** Bugs that the fuzzer must find from random seeds. Each one drops a rule of Raft. */
import type { Edit } from "../edits.ts";
import type { Property } from "./history.ts";

/** A change to the sources, and the property that it violates. */
export interface RaftBug {
  readonly violates: Property;
  /** The random seed that the tests try first, because it has revealed the bug before. */
  readonly foundBy: number;
  readonly edits: readonly Edit[];
}

function bug(violates: Property, foundBy: number, file: string, from: string, to = ""): RaftBug {
  return { violates, foundBy, edits: [{ file: `src/durable/raft/${file}.ts`, from, to }] };
}

/** The bugs, by their names for `--plant`. */
export const raftBugs: Readonly<Record<string, RaftBug>> = {
  // Elections
  "second-vote": bug("election safety", 8, "raft", "(this.#storage.vote ?? from) === from && "),
  "unsynced-vote": bug(
    "election safety",
    1567,
    "raft",
    "this.#saveVote(this.term, from);",
    "this.#storage.saveVote(this.term, from);",
  ),
  "votes-of-another-process": bug(
    "election safety",
    432,
    "raft",
    "if (!this.#outbox.hasSynced(election.sync)) return;",
  ),
  "vote-for-longer-log": bug("state machine safety", 38, "log", "lastLogTerm === this.lastTerm ?", "true ?"),
  "removed-voter-never-campaigns": bug(
    "liveness",
    78,
    "raft",
    "this.#log.mayBeVoter(this.id)",
    "this.#log.isVoter(this.id)",
  ),
  // Replication
  "reply-before-sync": bug("leader completeness", 1, "outbox", "this.send(message);", "this.sendNow(message);"),
  "commit-of-earlier-term": bug("leader completeness", 11, "leader", "if (index >= this.#firstIndex) "),
  "commit-beyond-message": bug(
    "state machine safety",
    11,
    "raft",
    "Math.min(request.leaderCommit, lastNewIndex)",
    "Math.min(request.leaderCommit, log.lastIndex)",
  ),
  "late-message-truncates": bug(
    "no false loss",
    3,
    "raft",
    "!log.has(prevLogIndex + 1 + offset, term)",
    "prevLogIndex + offset >= log.commitIndex",
  ),
  "old-rejection-is-a-loss": bug(
    "no false loss",
    3,
    "leader",
    'if (reason !== "mismatch") {\n      this.#exclude(from, progress, reason);',
    'if (retryIndex < progress.matchIndex) {\n      this.#exclude(from, progress, "entriesLost");',
  ),
  "snapshot-drops-later-entries": bug(
    "no false loss",
    228,
    "raft",
    "!this.#log.has(base.index, base.term)",
    "base.index > this.commitIndex",
  ),
  "dead-member-is-probed": bug(
    "silence when idle",
    2,
    "leader",
    "(progress.isExcluded || this.#replica.down.has(id))",
    "progress.isExcluded",
  ),
  // Changes of members
  "change-before-own-commit": bug(
    "leader completeness",
    1447,
    "leader",
    "if (!this.hasCommittedInTerm) return undefined;",
  ),
  "overlapping-changes": bug(
    "leader completeness",
    6,
    "leader",
    "!this.acceptsProposals || this.#log.isChangePending",
    "!this.acceptsProposals",
  ),
  "members-outlive-their-entry": bug("leader completeness", 705, "log", "this.#configuration.index > after || "),
  // Reads
  "read-before-own-commit": bug(
    "linearizable reads",
    3,
    "leader",
    "this.#reads.size === 0 || !this.hasCommittedInTerm",
    "this.#reads.size === 0",
  ),
  "read-on-old-echo": bug("linearizable reads", 26, "leader", "round: ++this.#readRound", "round: this.#readRound"),
  "answer-without-directory": bug(
    "linearizable reads",
    18,
    "outbox",
    "this.requireSync();\n    this.send(message);",
    'if (message.type !== "AppendEntriesReply" || message.matchIndex > message.commitIndex) this.requireSync();\n    this.send(message);',
  ),
  "lease-after-transfer": bug("linearizable reads", 65, "leader", "this.#hasSentTimeoutNow = true;"),
  "promise-lost-in-restart": bug(
    "linearizable reads",
    90,
    "raft",
    "isAlone ? -Infinity : options.now() + options.leaseMs",
    "-Infinity",
  ),
  "lease-without-promise": bug(
    "linearizable reads",
    38,
    "raft",
    "this.#promisedUntilMs = this.#options.now() + this.#options.leaseMs;",
  ),
};
