/** The store that has the states of `serve`, and what callers are told when it fails. */
import { HearsayError } from "../../peer/api/errors.ts";
import {
  bytesOfSteps,
  checkedSizeOf,
  type JobOptions,
  type KeyStep,
  openStore,
  type StagedJob,
  type StoreClient,
  stepsMax,
} from "../keys/internal.ts";
import { callFailure } from "./protocol.ts";
import type { Reporter } from "./reporter.ts";
import type { Runtime, ShardCounts } from "./runtime.ts";

/** A call that has waited this long for its state goes back to its caller, whose timeout can then name the cause. */
const readMaxMs = 5_000;
const replaced = "another host has changed the state meanwhile, so this call has changed nothing";
const overtaken = "another host has changed the state since, so this call skips whenStored. It may have taken effect";

function stepOf(key: string, text: string | undefined, ifVersion?: number): KeyStep {
  return text === undefined ? { do: "delete", key, ifVersion } : { do: "set", key, text, ifVersion };
}

/** Reads and writes states as JSON texts. Each write names the version that it replaces. */
export class StateStore {
  readonly #runtime: Runtime;
  readonly #reporter: Reporter;
  readonly #counts: ShardCounts;
  readonly #name: string;
  readonly #opening: Promise<void>;
  #client: StoreClient | undefined;

  constructor(runtime: Runtime, reporter: Reporter, name: string) {
    this.#runtime = runtime;
    this.#reporter = reporter;
    this.#counts = runtime.countsOf(name);
    const storeName = `shards/${name}`;
    this.#name = JSON.stringify(storeName);
    this.#opening = openStore(runtime.peer, storeName).then((client) => {
      this.#client = client;
    });
    // Each read reports the error.
    this.#opening.catch(() => {});
  }

  /** The largest state in bytes. It is known once a state has been read. */
  get stateMaxBytes(): number {
    return this.#client!.valueMaxBytes;
  }

  /** @throws an `AnswerError` for the caller if no further try can succeed, and otherwise the reason for the wait */
  async read(key: string): Promise<{ readonly text: string | undefined; readonly version: number }> {
    try {
      if (this.#client === undefined && !(await this.#runtime.within(readMaxMs, this.#opening)))
        throw new HearsayError("timeout", "it has not opened yet");
      return await this.#client!.read(key, { waitMs: readMaxMs });
    } catch (cause) {
      const { code, message } = cause as HearsayError;
      if (code === "bad-option") throw callFailure(code, message);
      throw this.#report("timeout", `the store ${this.#name} can't be read`, cause);
    }
  }

  /** @returns the new version. @throws an error for the caller */
  write(key: string, text: string | undefined, ifVersion: number): Promise<number> {
    return this.#client!.write(key, text, { ifVersion }).then(this.#confirmed, this.#failed);
  }

  /** Like {@link write}, for a state that has not changed. */
  check(key: string, version: number): Promise<number> {
    return this.#client!.versionOf(key).then((now) => this.#confirmed(now === version ? now : undefined), this.#failed);
  }

  /** Like {@link check}, for a state that the store has already confirmed. */
  async checkStillLatest(key: string, version: number): Promise<void> {
    const now = await this.#client!.versionOf(key).catch(this.#failed);
    if (now !== version) throw this.failure("gone", `in the store ${this.#name}, ${overtaken}`);
  }

  /** Prepares a job for {@link writeWithJobs}. A state must have been read. */
  stage(queue: unknown, payload: unknown, options: JobOptions): StagedJob {
    return this.#client!.stage(queue, payload, options);
  }

  /** @throws an error for the caller, unless a state and its jobs fit into one transaction */
  checkSize(key: string, text: string | undefined, jobs: readonly StagedJob[]): void {
    try {
      checkedSizeOf([stepOf(key, text), ...jobs], this.stateMaxBytes);
    } catch (cause) {
      this.#failed(cause as HearsayError);
    }
  }

  /** How many of the first outcomes can share a write: their jobs and the last one's state must fit a transaction. */
  countSharing(key: string, outcomes: readonly { text: string | undefined; jobs: readonly StagedJob[] }[]): number {
    let [steps, bytes] = [1, 0];
    for (const [at, { text, jobs }] of outcomes.entries()) {
      steps += jobs.length;
      if (steps === 1) continue;
      bytes += bytesOfSteps(jobs);
      if (at > 0 && (steps > stepsMax || bytes + bytesOfSteps([stepOf(key, text)]) > this.stateMaxBytes)) return at;
    }
    return outcomes.length;
  }

  /** Like {@link write}, or like {@link check} if the state is unchanged, in one transaction with some jobs. */
  writeWithJobs(
    key: string,
    { text, version, isChanged }: { text: string | undefined; version: number; isChanged: boolean },
    jobs: readonly StagedJob[],
  ): Promise<number> {
    const step: KeyStep = isChanged ? stepOf(key, text, version) : { do: "check", key, ifVersion: version };
    return this.#client!.transact([step, ...jobs]).then(
      (done) => this.#confirmed(done && (step.do === "set" ? done.version : step.do === "check" ? version : 0)),
      this.#failed,
    );
  }

  /** Counts and reports a write that has failed. @returns the error for its callers */
  failure(code: "gone" | "busy" | "too-large" | "bad-option", what: string, cause?: unknown): Error {
    this.#counts.failedWrites++;
    return callFailure(code, this.#report(code, what, cause).message);
  }

  async close(): Promise<void> {
    await this.#opening.then(() => this.#client!.close()).catch(() => {});
  }

  readonly #confirmed = (version: number | undefined): number => {
    if (version === undefined) throw this.failure("gone", `in the store ${this.#name}, ${replaced}`);
    return version;
  };

  readonly #failed = (cause: HearsayError): never => {
    if (cause.code === "busy" || cause.code === "too-large" || cause.code === "bad-option")
      throw this.failure(cause.code, `the store ${this.#name} has refused the state, so it is unchanged`, cause);
    throw this.failure("gone", `the store ${this.#name} has not confirmed the call, which may take effect`, cause);
  };

  #report(code: HearsayError["code"], what: string, cause: unknown): HearsayError {
    const message = cause === undefined ? what : `${what}: ${(cause as Error).message}`;
    const error = new HearsayError(code, message, cause === undefined ? {} : { cause });
    if (!this.#runtime.isEnded) this.#reporter.report(error);
    return error;
  }
}
