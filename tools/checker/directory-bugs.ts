/** The planted bugs of the workload `directories`. They affect which process holds the files, and takeovers. */
import type { Guarantee } from "./common/checks/violation.ts";
import type { Edit } from "./edits.ts";

const holder = "src/durable/engine/holder.ts";

function directoryBug(violates: Guarantee, foundBy: number, ...edits: Edit[]) {
  return { violates, foundBy, workload: "directories", edits } as const;
}

/** The bugs, keyed by their names for `--plant`. `planted-bugs.ts` explains the fields. */
export const directoryBugs = {
  // A starting process treats the lock as stale, so it takes files that another process has open.
  "two-holders": directoryBug("a file has one owner", 1, {
    file: holder,
    from: 'if (maxPauseMs !== undefined) this.#enter("waiting");',
    to: 'if (this.state === "starting") return true;',
  }),
  // A late call does not make its process probe the holder, so only the failure detector reveals a stall.
  "late-call-ignored": directoryBug("prompt takeover", 73, { file: holder, from: "lateCalls.onLate = probe;", to: "" }),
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
};
