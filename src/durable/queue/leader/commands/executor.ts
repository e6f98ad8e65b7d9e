/**
 * Runs batches of commands at the leader. A batch's changes and its results are one group of the log, so whichever
 * leader has the changes also has the results, and a command that is sent again runs only once.
 */

import { itemBytes, pack, unpack } from "../../protocol/batch.ts";
import { type Command, type CommandName, type CommandResult, type Handlers, lanes } from "../../protocol/commands.ts";
import type { Answer, Request } from "../../protocol/messages.ts";
import type { Log } from "../../replication/log.ts";
import type { Term } from "../../replication/term.ts";
import { mayBeForgotten, tooLate } from "./late-resends.ts";

/** The results of a batch's first commands. */
export interface BatchResults extends Pick<Answer<"commands">, "results" | "records"> {
  readonly hasStartedJob: boolean;
}

type StoredResults = Record<number, CommandResult>;

/** Commands that are safe to run twice, like reads, so their results are not stored. A worker never resends a claim. */
const repeatable: ReadonlySet<CommandName> = new Set([
  "claim",
  "renew",
  "stage",
  "bulkVerdicts",
  "takeLock",
  "releaseLock",
]);

/** Whether a command's result is stored, so that a resend returns it instead of running again. */
function isRemembered(name: CommandName): boolean {
  return lanes[name] !== "read" && lanes[name] !== "status" && !repeatable.has(name);
}

/** Calls the handler of each command, unless the store has its result from an earlier try. */
export class Executor {
  readonly #term: Term;
  readonly #log: Log;
  readonly #handlers: Handlers<CommandName>;

  constructor(term: Term, log: Log, handlers: Handlers<CommandName>) {
    this.#term = term;
    this.#log = log;
    this.#handlers = handlers;
  }

  /** Runs commands until their results fill a page. The sender repeats the rest. */
  run(batch: Request<"commands">): BatchResults {
    return this.#term.atomically(() => this.#run(batch));
  }

  #run({ lane, member, commands, records: page, resentForMs = 0 }: Request<"commands">): BatchResults {
    const { copy, group } = this.#term;
    const sender = `${lane} ${member}`;
    const known = copy.store.calls.get(sender);
    let earlier: StoredResults | undefined;
    // The members of a JSON object. A real object with these numbers as its keys would be slow to fill and to encode.
    const kept: string[] = [];
    const answered: CommandResult[] = [];
    const { position } = this.#log;
    let last = 0;
    let bytes = 0;
    let hasStartedJob = false;
    for (const command of unpack<Command>(commands, page)) {
      const { name, number } = command;
      const remembers = isRemembered(name);
      // A command that changes the queue runs only while the reply is at most half full. Its result can take a whole
      // page, and unlike the result of a read, it can't be dropped and computed again.
      if (bytes > group.pageBytes / (remembers ? 2 : 1)) break;
      let result: CommandResult | undefined;
      if (remembers && known !== undefined && number <= known.last) {
        earlier ??= JSON.parse(known.results) as StoredResults;
        // An `add` without a stored result runs again, because it recognizes its jobs by their IDs.
        result = earlier[number] ?? (name === "add" ? undefined : {});
      }
      if (remembers && mayBeForgotten(this.#term, command, resentForMs, known !== undefined)) result ??= tooLate;
      const freeBytes = answered.length === 0 ? Number.POSITIVE_INFINITY : group.jobMaxBytes - bytes;
      result ??= this.#runOne(command, member, freeBytes);
      const resultBytes = itemBytes(result.reason ?? result.value, result.records);
      if (result.refusal === "deferred" || (resultBytes > freeBytes && !remembers && name !== "claim")) break;
      bytes += resultBytes;
      answered.push(result);
      hasStartedJob ||= name === "claim" && result.records !== undefined;
      const hasContent = result.value !== undefined || result.refusal !== undefined;
      // An `add` needs its result only if a duplicate has had an effect, such as a new delay for the job that stays.
      const isNeeded =
        name !== "add" || (hasContent && this.#log.position > position && resultBytes <= group.pageBytes);
      if (!remembers || !isNeeded) continue;
      last = number;
      if (hasContent) kept.push(`"${number}":${JSON.stringify(result)}`);
    }
    if (last > 0) this.#term.write({ type: "calls", sender, last, results: `{${kept.join()}}` });
    const [results, records] = pack(answered);
    return { results, records, hasStartedJob };
  }

  #runOne(
    { name, args, number, records = [], isResent = false }: Command,
    member: string,
    freeBytes: number,
  ): CommandResult {
    if (!Object.hasOwn(this.#handlers, name))
      return { refusal: "failed", reason: `its leader does not know the command ${name}: upgrade all replicas` };
    return this.#handlers[name](args as never, { member, number, records, isResent, freeBytes });
  }
}
