/** What a server counts for `INFO`. */

/** The totals of one command. */
export interface CommandTotals {
  calls: number;
  /** The time spent running the command, excluding waits for other peers. */
  ms: number;
  /** Calls that were refused before they ran, and those that ran and gave an error. */
  rejected: number;
  failed: number;
}

/** The totals of one server, since its start. */
export class Statistics {
  connections = 0;
  rejectedConnections = 0;
  inputBytes = 0;
  outputBytes = 0;
  errorReplies = 0;
  /** By the name of the command. Only known commands have an entry. */
  readonly commands = new Map<string, CommandTotals>();

  /** Returns the mutable totals of a known command. */
  of(name: string): CommandTotals {
    return this.commands.getOrInsertComputed(name, () => ({ calls: 0, ms: 0, rejected: 0, failed: 0 }));
  }
}
