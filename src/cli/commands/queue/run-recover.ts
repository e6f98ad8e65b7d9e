/** `hearsay queue recover`: gives up the missing voters of one queue, or of all queues that wait for theirs. */
import { setTimeout as sleep } from "node:timers/promises";
import { HearsayError } from "../../../api/errors.js";
import { type ExtensionHooks, extensionKey } from "../../../api/extension.js";
import type { Peer } from "../../../api/peer.js";
import { counted, printable } from "../../../observe/format.js";
import { type QueueStatus, type RecoveryResult, recoverQueue } from "../../../queue/index.js";
import { DirectoryStorage, describeFoundingWait } from "../../../queue/internal.js";
import { knownQueues, unopenedQueues, withQueue } from "../../../queue-admin/survey.js";
import { addressesOf } from "../../../queue-admin/voters.js";
import { exitAlone, exitFailed, exitFine } from "../../exit-codes.js";
import { Failure, failureOf } from "../../failure.js";
import type { ObserverOptions } from "../../observer.js";
import { type Output, withProgress } from "../../terminal/output.js";
import { StandardInput } from "../../terminal/standard-input.js";
import { isConfirmed } from "./confirm.js";
import { withObserverQueue } from "./observer-queue.js";
import { withQueueObserver } from "./queue-observer.js";

/** The flags of `hearsay queue recover`. */
export interface RecoverOptions extends ObserverOptions {
  readonly copies?: number;
  readonly yes?: boolean;
}

/**
 * How long to wait for missing voters before giving them up. A replica that has just started, possibly in this command,
 * has not met the others yet, and a machine has no replica while its files pass to another process. Neither case means
 * that a voter is lost.
 */
const searchMs = 5_000;

/** Recovers the queues that lack replicas. Resolves with the exit code. */
export function runRecover(name: string | undefined, options: RecoverOptions): Promise<number> {
  const input = new StandardInput();
  const work = (peer: Peer, output: Output): Promise<number> => new Recovery(peer, output, options).run(name, input);
  const running =
    name === undefined
      ? withQueueObserver(options, { access: "change", unfinished: "stopped before the recovery was complete" }, work)
      : withObserverQueue(name, options, (_queue, output, peer) => work(peer, output), "recovery");
  return running.finally(() => input.close());
}

/** One run of the command. A queue that fails does not keep the others from being recovered. */
class Recovery {
  readonly #peer: Peer;
  readonly #output: Output;
  readonly #options: RecoverOptions;
  #failure: Failure | undefined;

  constructor(peer: Peer, output: Output, options: RecoverOptions) {
    this.#peer = peer;
    this.#output = output;
    this.#options = options;
  }

  async run(name: string | undefined, input: StandardInput): Promise<number> {
    let waiting = await this.#waitingAmong(name === undefined ? await this.#allNames() : [name]);
    if (waiting.length > 0) {
      await this.#search();
      waiting = await this.#waitingAmong(waiting.map((status) => status.name));
    }
    if (waiting.length === 0) throw this.#failure ?? new Failure("nothing was recovered", exitFailed);
    for (const status of waiting) this.#output.warning(riskText(status));
    const question = `Recover ${counted(waiting.length, "queue")}?`;
    if (process.stdin.isTTY && !this.#options.yes && !(await isConfirmed(input, question)))
      throw new Failure("nothing was recovered", exitFailed);
    await withProgress(this.#output, "recovering", Promise.all(waiting.map((status) => this.#recover(status.name))));
    if (this.#failure !== undefined) throw this.#failure;
    return exitFine;
  }

  /** The names of the data directory's queues, or of the network's queues if there is no data directory. */
  async #allNames(): Promise<string[]> {
    const directory = DirectoryStorage.of(this.#peer);
    const known = await withProgress(
      this.#output,
      "waiting for the queues",
      knownQueues(this.#peer, this.#options.timeout),
    );
    const stored = known.filter(({ name, replicas }) => directory?.hasFile(name) ?? replicas > 0);
    const names = new Set([...stored.map(({ name }) => name), ...unopenedQueues(this.#peer).keys()]);
    if (names.size === 0) throw new Failure("no stored queue was found", exitAlone);
    return [...names];
  }

  async #waitingAmong(names: readonly string[]): Promise<QueueStatus[]> {
    const { timeout: waitMs } = this.#options;
    const read = (name: string): Promise<QueueStatus | undefined> =>
      withQueue(this.#peer, name, waitMs, (queue) => queue.status({ waitMs })).catch((error) =>
        this.#fail(name, error),
      );
    const waiting: QueueStatus[] = [];
    for (const status of await withProgress(this.#output, "waiting for the queues", Promise.all(names.map(read)))) {
      if (status === undefined) continue;
      const { name, voting, replicas, copies } = status;
      // A voter that has been given the last votes is a majority by itself, but still needs its copies.
      const needsOnlyMajority = voting?.needsMajority && voting.voters.length >= copies;
      const lacksMajority = voting?.needsMajority && !voting.hasMajority;
      if (status.founding !== undefined || lacksMajority || (!needsOnlyMajority && replicas.length < copies)) {
        waiting.push(status);
        continue;
      }
      const reason = voting?.needsMajority ? "a majority of its voters is in reach" : "it has enough replicas";
      const message = `the queue ${JSON.stringify(name)} needs no recovery, because ${reason}`;
      this.#output.warning(message);
      this.#output.jsonLine({ name, isRecovered: false, message });
    }
    return waiting;
  }

  async #search(): Promise<void> {
    const { hasContacts }: ExtensionHooks = Reflect.get(this.#peer, extensionKey);
    if (!hasContacts)
      this.#output.warning(
        "this command has no seeds or peers, so it can't tell whether the other machines still run, unless a running process of the directory sees them. If they may run, stop it now, and repeat it with the application's HEARSAY_PEERS or HEARSAY_SEEDS, HEARSAY_LISTEN and secret",
      );
    this.#output.note(`Waiting ${searchMs / 1_000}s for the missing voters …`);
    await sleep(searchMs, undefined, { ref: false });
  }

  async #recover(name: string): Promise<void> {
    const { timeout: waitMs, copies } = this.#options;
    try {
      this.#print(name, await withQueue(this.#peer, name, waitMs, (queue) => recoverQueue(queue, { copies, waitMs })));
    } catch (error) {
      this.#fail(name, error);
    }
  }

  #print(name: string, result: RecoveryResult): void {
    const { voters, copies, missingReplicas } = result;
    this.#output.line(printable(`Recovered ${name} with ${counted(voters.length, "voter")} and copies: ${copies}`));
    this.#output.jsonLine({ name, isRecovered: true, ...result });
    if (missingReplicas > 0)
      this.#output.warning(
        `the queue ${JSON.stringify(name)} waits for ${counted(missingReplicas, "more replica")}. Start new machines with empty data directories, or repeat this command with --copies ${copies - missingReplicas}`,
      );
  }

  #fail(name: string, error: unknown): undefined {
    if (!(error instanceof HearsayError) || error.code === "closed") throw error;
    this.#output.warning(error.message);
    this.#output.jsonLine({ name, isRecovered: false, error: error.code, message: error.message });
    this.#failure ??= new Failure(
      `the queue ${JSON.stringify(name)} was not recovered`,
      failureOf(error).exitCode,
      error,
    );
  }
}

function riskText({ name, voting, founding }: QueueStatus): string {
  if (founding !== undefined)
    return `the queue ${JSON.stringify(name)} ${describeFoundingWait(name, founding).text}. A recovery begins it without any job that other machines have`;
  const absent = voting?.voters.filter(({ isPresent }) => !isPresent) ?? [];
  const who =
    absent.length === 0
      ? "its missing replicas"
      : `${absent.length} of its ${voting!.voters.length} voters (last seen at ${addressesOf(absent)})`;
  return `recovering the queue ${JSON.stringify(name)} gives up ${who}. Jobs that only they had are lost, and jobs that only they saw finished or removed may run again`;
}
