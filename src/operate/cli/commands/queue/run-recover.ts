/** `hearsay queue recover` and `hearsay keys recover`: give up the missing voters of queues and stores that wait for them. */
import { setTimeout as sleep } from "node:timers/promises";
import { type Queue, type QueueStatus, type RecoveryResult, recoverQueue } from "../../../../durable/queue/index.ts";
import {
  checkHasReplica,
  commandFor,
  contentOf,
  Directory,
  describeFirstStartWait,
  isStore,
  listQueuesAndStoresWithin,
  storeOfQueue,
  titleOf,
  upgradeTroubleOf,
  withVisitor,
} from "../../../../durable/queue/internal.ts";
import { countedQueues, deploymentOf, subjectOf } from "../../../../durable/queue-admin/deployments.ts";
import { surveyQueue, unopenedQueues } from "../../../../durable/queue-admin/survey.ts";
import { addressesOf, lostMajorityText } from "../../../../durable/queue-admin/voters.ts";
import { HearsayError } from "../../../../peer/api/errors.ts";
import { type ExtensionHooks, extensionKey } from "../../../../peer/api/extension.ts";
import type { Peer } from "../../../../peer/api/peer.ts";
import { counted, printable } from "../../../../peer/observe/format.ts";
import { exitAlone, exitFailed, exitFine } from "../../exit-codes.ts";
import { Failure, failureOf } from "../../failure.ts";
import type { ObserverOptions } from "../../observer.ts";
import { type Output, withProgress } from "../../terminal/output.ts";
import { StandardInput } from "../../terminal/standard-input.ts";
import { withObserverStore } from "../keys/observer-store.ts";
import { isConfirmed } from "./confirm.ts";
import { answeringMajority } from "./missing-voters.ts";
import { withObserverQueue } from "./observer-queue.ts";
import { withQueueObserver } from "./queue-observer.ts";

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

/** Recovers one queue, or all queues and stores that lack replicas. Resolves with the exit code. */
export function runRecover(name: string | undefined, options: RecoverOptions): Promise<number> {
  if (name === undefined) return recoverAll(options, "queue or store");
  return withInput((input) =>
    withObserverQueue(
      name,
      options,
      (_queue, output, peer) => new Recovery(peer, output, options).runNamed(name, input),
      "recovery",
    ),
  );
}

/** Like {@link runRecover}, for `hearsay keys recover`, which leaves queues alone. */
export function runStoreRecover(name: string | undefined, options: RecoverOptions): Promise<number> {
  if (name === undefined) return recoverAll(options, "store");
  return withInput((input) =>
    withObserverStore(
      name,
      options,
      ({ queue }, output, peer) => new Recovery(peer, output, options).runNamed(queue.name, input),
      "recovery",
    ),
  );
}

function recoverAll(options: RecoverOptions, kind: "store" | "queue or store"): Promise<number> {
  const use = { access: "change", unfinished: "stopped before the recovery was complete" } as const;
  return withInput((input) =>
    withQueueObserver(options, use, async (peer, output) => {
      const all = await withProgress(output, "waiting for the queues", storedNames(peer, options.timeout));
      const names = kind === "store" ? all.filter(isStore) : all;
      if (names.length === 0)
        throw new Failure(kind === "store" ? "no store was found" : "no stored queue was found", exitAlone);
      return new Recovery(peer, output, options).run(names, input);
    }),
  );
}

function withInput(work: (input: StandardInput) => Promise<number>): Promise<number> {
  const input = new StandardInput();
  return work(input).finally(() => input.close());
}

/** The queues and stores of the data directory, or of the network if there is no data directory. */
async function storedNames(peer: Peer, waitMs: number): Promise<string[]> {
  const directory = Directory.of(peer);
  const known = await listQueuesAndStoresWithin(peer, { waitMs });
  const stored = known.filter(({ name, replicas }) => directory?.hasFile(name) ?? replicas > 0);
  return [...new Set([...stored.map(({ name }) => name), ...unopenedQueues(peer).keys()])];
}

/** What identifies a queue or store in a line of JSON. */
function identityOf(name: string): object {
  return isStore(name) ? { name: storeOfQueue(name), isStore: true } : { name };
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

  /**
   * An import from the files of an earlier release may wait for directories although the deployment has its majority. Such
   * a queue has no status yet. It is recovered only by its name, because that also gives up a file that can't be read.
   */
  async runNamed(name: string, input: StandardInput): Promise<number> {
    const wait = await withProgress(this.#output, "waiting for the queues", this.#importWaitOf(name));
    if (wait === undefined) return await this.run([name], input);
    const risk = `A recovery imports the most advanced copy that is there, and the ${contentOf(name)} that only the others have are lost`;
    this.#output.warning(`${titleOf(name)} ${upgradeTroubleOf(wait).text}. ${risk}`);
    await this.#confirm([name], input, false);
    await withProgress(this.#output, "recovering", this.#recover([{ name }]));
    if (this.#failure !== undefined) throw this.#failure;
    return exitFine;
  }

  async run(names: readonly string[], input: StandardInput): Promise<number> {
    let waiting = await this.#waitingAmong(names);
    if (waiting.length > 0) {
      await this.#search();
      waiting = await this.#waitingAmong(waiting.map((status) => status.name));
    }
    if (waiting.length === 0) throw this.#failure ?? new Failure("nothing was recovered", exitFailed);
    // The queues and stores of one deployment are recovered together.
    const groups = [...Map.groupBy(waiting, (status) => deploymentOf(status) ?? status).values()];
    for (const [status] of groups) await this.#refuseIfRunning(status!);
    for (const group of groups) this.#output.warning(riskText(group));
    const waitingNames = waiting.map(({ name }) => name);
    await this.#confirm(waitingNames, input, waiting.every(isFirstStart));
    await withProgress(this.#output, "recovering", Promise.all(groups.map((group) => this.#recover(group))));
    await this.#warnOfOtherStores(names);
    if (this.#failure !== undefined) throw this.#failure;
    return exitFine;
  }

  async #confirm(names: readonly string[], input: StandardInput, isHarmless: boolean): Promise<void> {
    if (this.#options.yes) return;
    if (!process.stdin.isTTY && !isHarmless)
      throw new Failure("nothing was recovered: without a terminal, pass --yes to accept that", exitFailed);
    if (process.stdin.isTTY && !(await isConfirmed(input, `Recover ${countedQueues(names)}?`)))
      throw new Failure("nothing was recovered", exitFailed);
  }

  /** What the import of a queue has waited for, if only a recovery or the missing directories can end that. */
  async #importWaitOf(name: string): Promise<string | undefined> {
    const listing = { name, replicas: 1, workers: 0 };
    const { importWait } = await surveyQueue(this.#peer, listing, this.#options.timeout);
    return importWait?.includes(commandFor(name, "recover")) ? importWait : undefined;
  }

  async #visit<Result>(name: string, use: (queue: Queue) => Promise<Result>): Promise<Result> {
    await checkHasReplica(this.#peer, name, { waitMs: this.#options.timeout });
    return withVisitor(this.#peer, name, use);
  }

  /** Shards and elections create stores by themselves, so an operator who names each queue may not know of them. */
  async #warnOfOtherStores(handled: readonly string[]): Promise<void> {
    const { timeout: waitMs } = this.#options;
    const others = (await storedNames(this.#peer, waitMs)).filter((name) => isStore(name) && !handled.includes(name));
    const surveys = others.map((name) => surveyQueue(this.#peer, { name, replicas: 1, workers: 0 }, waitMs));
    for (const { status } of await withProgress(this.#output, "checking the stores", Promise.all(surveys))) {
      const text = status && lostMajorityText(status, this.#peer);
      if (text) this.#output.warning(text);
    }
  }

  async #waitingAmong(names: readonly string[]): Promise<QueueStatus[]> {
    const { timeout: waitMs } = this.#options;
    const read = (name: string): Promise<QueueStatus | undefined> =>
      this.#visit(name, (queue) => queue.status({ waitMs })).catch((error) => this.#fail(name, error));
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
      const message = `${titleOf(name)} needs no recovery, because ${reason}`;
      this.#output.warning(message);
      this.#output.jsonLine({ ...identityOf(name), isRecovered: false, message });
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

  async #refuseIfRunning(status: QueueStatus): Promise<void> {
    const addresses = await answeringMajority(this.#peer, status);
    if (addresses === undefined) return;
    const remedy =
      "Repeat this command with the application's HEARSAY_PEERS or HEARSAY_SEEDS, HEARSAY_LISTEN and secret. If other programs have those addresses now, stop them first";
    throw new Failure(
      `nothing was recovered, because a majority of the voters may be running: ${addresses.join(", ")} accepted a connection. ${remedy}`,
      exitFailed,
    );
  }

  async #recover(group: readonly Pick<QueueStatus, "name">[]): Promise<void> {
    const { timeout: waitMs, copies } = this.#options;
    const { name: first } = group[0]!;
    try {
      const result = await this.#visit(first, (queue) => recoverQueue(queue, { copies, waitMs }));
      for (const { name } of group) this.#print(name, result);
    } catch (error) {
      for (const { name } of group) this.#fail(name, error);
    }
  }

  #print(name: string, result: RecoveryResult): void {
    const { voters, copies, missingReplicas } = result;
    const what = isStore(name) ? `the store ${storeOfQueue(name)}` : name;
    this.#output.line(printable(`Recovered ${what} with ${counted(voters.length, "voter")} and copies: ${copies}`));
    this.#output.jsonLine({ ...identityOf(name), isRecovered: true, ...result });
    if (missingReplicas > 0)
      this.#output.warning(
        `${titleOf(name)} waits for ${counted(missingReplicas, "more replica")}. Start new machines with empty data directories, or repeat this command with --copies ${copies - missingReplicas}`,
      );
  }

  #fail(name: string, error: unknown): undefined {
    if (!(error instanceof HearsayError) || error.code === "closed") throw error;
    this.#output.warning(error.message);
    this.#output.jsonLine({ ...identityOf(name), isRecovered: false, error: error.code, message: error.message });
    this.#failure ??= new Failure(`${titleOf(name)} was not recovered`, failureOf(error).exitCode, error);
  }
}

/** Whether no data is known that a recovery could give up. */
function isFirstStart({ founding }: QueueStatus): boolean {
  return founding?.cause === "unanswered" || founding?.cause === "too-few";
}

function riskText(group: readonly QueueStatus[]): string {
  const { name, voting, founding } = group[0]!;
  const names = group.map((status) => status.name);
  const [hasQueues, hasStores] = [!names.every(isStore), names.some(isStore)];
  if (founding !== undefined) {
    const items = [hasQueues && "job", hasStores && "key"].filter(Boolean).join(" or ");
    return `${subjectOf(names)} ${describeFirstStartWait(name, founding).text}. A recovery begins it without any ${items} that other machines have`;
  }
  const absent = voting?.voters.filter(({ isPresent }) => !isPresent) ?? [];
  const who =
    absent.length === 0
      ? "its missing replicas"
      : `${absent.length < voting!.voters.length ? `${absent.length} of its ${voting!.voters.length}` : "all its"} voters (last seen at ${addressesOf(absent)})`;
  const risks = [
    hasQueues && "Jobs that only they had are lost, and jobs that only they saw finished or removed may run again",
    hasStores && "Writes that only they had are lost, and locks that only they knew of are granted again",
  ];
  return `recovering ${subjectOf(names)} gives up ${who}. ${risks.filter(Boolean).join(". ")}`;
}
