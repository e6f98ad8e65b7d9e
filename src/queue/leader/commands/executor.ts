/**
 * Runs batches of commands at the leader. It remembers the results of each sender's last batch, so a command that is
 * sent again runs only once in a term. Across terms, the handlers must recognize a resent command themselves.
 */
import { lruSet } from "../../../core/collections/lru.js";
import { itemBytes, pack, unpack } from "../../protocol/batch.js";
import type { Command, CommandName, CommandResult, Handlers } from "../../protocol/commands.js";
import type { Change, CommandsRequest, WithRecords } from "../../protocol/messages.js";
import type { Term } from "../../replication/term.js";

/** Clients don't announce themselves, so nothing tells when one has gone. The least recent ones are forgotten. */
const sendersMax = 256;

/** The executor of one term. */
export class Executor {
  readonly #term: Term;
  readonly #handlers: Handlers<CommandName>;
  /** By lane and member, and then by the command's number. */
  readonly #lastResults = new Map<string, Map<number, CommandResult>>();

  constructor(term: Term, handlers: Handlers<CommandName>) {
    this.#term = term;
    this.#handlers = handlers;
  }

  /** Runs commands until their results fill a page. The sender repeats the rest. */
  run({ lane, member, commands, records: page }: CommandsRequest & WithRecords): Change {
    const sender = `${lane} ${member}`;
    const known = this.#lastResults.get(sender);
    const outdated = lane === "read" ? undefined : this.#term.whyOutdated;
    const byNumber = new Map<number, CommandResult>();
    const answered: CommandResult[] = [];
    let bytes = 0;
    for (const command of unpack<Command>(commands, page)) {
      const result = known?.get(command.number) ?? this.#runOne(command, member, outdated);
      byNumber.set(command.number, result);
      bytes += itemBytes(result.reason ?? result.value, result.records);
      if (bytes > this.#term.group.pageBytes && answered.length > 0) break;
      answered.push(result);
    }
    if (lane !== "read") lruSet(this.#lastResults, sender, byNumber, sendersMax);
    const [results, records] = pack(answered);
    return { isApplied: true, results, records };
  }

  #runOne(
    { name, args, number, records = [], isResent = false }: Command,
    member: string,
    outdated: string | undefined,
  ): CommandResult {
    if (outdated !== undefined) return { refusal: "failed", reason: outdated };
    if (!Object.hasOwn(this.#handlers, name))
      return { refusal: "failed", reason: `its leader does not know the command ${name}: upgrade all replicas` };
    return this.#handlers[name](args as never, { member, number, records, isResent });
  }
}
