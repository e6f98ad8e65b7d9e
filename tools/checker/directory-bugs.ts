/** The planted bugs of the workload `directories`. They affect which process holds the files, and takeovers. */
import type { Guarantee } from "./common/checks/violation.ts";
import type { Plan } from "./common/plan.ts";
import type { Edit } from "./edits.ts";

const holder = "src/durable/queue/host/holder.ts";
const journal = "src/durable/queue/file/journal.ts";

function directoryBug(violates: Guarantee, foundBy: number, ...edits: Edit[]) {
  return { violates, foundBy, workload: "directories", edits } as const;
}

function hasLongFreeze({ steps, slots }: Plan): boolean {
  return steps.some((step) => step.do === "freeze" && step.forMs > (slots[step.slot]!.maxPauseMs ?? 30_000));
}

/** The bugs, keyed by their names for `--plant`. `planted-bugs.ts` explains the fields. */
export const directoryBugs = {
  // A starting process treats the lock as stale, so it opens files that another process has open.
  "two-holders": directoryBug("a file has one owner", 1, {
    file: holder,
    from: 'if (maxPauseMs !== undefined) this.#enter("waiting");',
    to: 'if (this.state === "starting") return true;',
  }),
  "unread-file": directoryBug("no job lost", 3, {
    file: journal,
    from: "await this.#restore(content, this.#owner.store);",
    to: "{};",
  }),
  // A holder that was replaced during a stall ignores both the directory's lock and the refusals of its file.
  "displaced-holder-serves": {
    ...directoryBug(
      "a file has one owner",
      47,
      { file: holder, from: "if (!this.#keepsLock()) return", to: "if (false) return" },
      {
        file: journal,
        from: "await this.#watchdog.append(bytes);",
        to: "await this.#watchdog.append(bytes).catch(() => {});",
      },
      { file: journal, from: "if (!this.#locked.isHeld()) this.#fail", to: "if (false) this.#fail" },
    ),
    needs: hasLongFreeze,
  },
  // The simulator's file stands in for `DiskFile`, which checks its lock after each write.
  "unfenced-write": directoryBug("a file has one owner", 57, {
    file: "src/sim/data-directory/virtual-folder.ts",
    from: 'this.#checkLock();\n    if (this.isGone()) throw new Error("it was deleted or replaced");',
    to: "",
  }),
  // A call waits for its timeout although its socket has closed.
  "unnoticed-reset": directoryBug("prompt takeover", 2, {
    file: "src/peer/api/short-path/internal-calls.ts",
    from: "this.#giveUp(({ channel }) => channel === closed);",
    to: "",
  }),
  // A holder that wakes sees that a worker's connection has closed, and declines the result that is still in the pipe.
  "declined-last-call": directoryBug("no job repeated", 6, {
    file: "src/peer/api/short-path/channels.ts",
    from: "return channel.wasLinked;",
    to: "return this.#isLinked(channel);",
  }),
  // The same holder calls the worker first, which ends their session, and then refuses the result.
  "refused-last-report": directoryBug("no job repeated", 100_001, {
    file: "src/durable/queue/leader/worker-link.ts",
    from: "(!this.isReconciled && session === this.#endedSession)",
    to: "false",
  }),
  "restless-files": directoryBug("files stay", 1, {
    file: holder,
    from: "holderNow()?.hasWorked === true",
    to: "holderNow() !== undefined",
  }),
};
