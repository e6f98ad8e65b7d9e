/**
 * The files of a replica, and what runs on them. Any error stops that, and never the process. It then starts again from
 * the files, which are the truth.
 */
import { fileTrouble } from "../../peer/storage/file-trouble.ts";
import type { Random } from "../../protocol/core/random.ts";
import { backoffMs } from "../../protocol/core/timing/backoff.ts";
import { emptyBase, firstBase, recoverAsOnlyVoter } from "../raft/bootstrap.ts";
import type { ReplicaId } from "../raft/types.ts";
import { FencedError, isDiskFull } from "../storage/damage.ts";
import type { Storage, Volume } from "../storage/types.ts";
import type { Output, ReplicaOptions, Runtime, View } from "./channel.ts";
import { DeploymentClock, skewAtStart } from "./clock.ts";
import { type History, idOfHistory, recovered } from "./history.ts";
import type { Label } from "./label.ts";
import { Links } from "./links.ts";
import { RaftDriver } from "./raft-driver.ts";
import { type Known, type Note, notesOf, Replacement } from "./rescue/replacement.ts";
import type { Service } from "./service.ts";
import type { ReplicaState, Voter } from "./survey.ts";

/** The backoff after the files have failed. They may stay unusable until an operator repairs them. */
const retryFirstMs = 250;
const retryMaxMs = 10_000;
/** The stored difference between the two clocks is written again once it is this far off. */
const skewToleranceMs = 250;
/** A machine's clock that has gone back, and has stayed there for this long, counts as corrected. */
const doubtMaxMs = 600_000;

/** What runs on open files. */
export interface Running {
  readonly storage: Storage;
  readonly driver: RaftDriver;
  readonly links: Links;
  readonly clock: DeploymentClock;
}

/** What the files need of their replica. */
export interface FileParts {
  readonly volume: Volume;
  readonly services: readonly Service[];
  readonly runtime: Runtime;
  readonly options: ReplicaOptions;
  readonly random: Random;
  view(): View;
  peerOf(id: ReplicaId): string | undefined;
  /** Runs code that a timer or the disk has started. What it throws comes back to {@link ReplicaFiles.fail}. */
  run(code: () => void): void;
  emit(output: Output): void;
  flush(): void;
  changed(): void;
  /** See `DriverParts.reconfigured`. */
  reconfigured(): void;
  /** The leadership has begun or ended, or the state has been replaced or closed. */
  restarted(): void;
}

/** The files belong to another network. */
class ForeignFilesError extends Error {}

/** Whether an error shows a mistake in the code, as opposed to trouble with the machine. */
const isBug = (error: unknown): boolean =>
  [TypeError, RangeError, ReferenceError, SyntaxError].some((kind) => error instanceof kind) ||
  /^broken invariant/.test((error as Error).message);

/** Opens, relabels and gives up the files of one replica. */
export class ReplicaFiles {
  label: Label;
  /** Undefined while the files are busy, and after a failure. */
  running: Running | undefined;
  /** Whether the files are being opened, synced for a new history, or closed. */
  isBusy = false;
  /** Why the files can't be used. */
  error: string | undefined;
  errorKind: ReplicaState["errorKind"];
  /** When they were last opened, by the machine's clock, but after any running replica with the same ID. */
  openedAt = 0;
  readonly #parts: FileParts;
  readonly #replacement: Replacement;
  #failures = 0;
  #cancelRetry: (() => void) | undefined;
  #draws = 0;
  #damagedAt = Number.NEGATIVE_INFINITY;
  #isClosed = false;

  constructor(parts: FileParts) {
    this.#parts = parts;
    this.label = this.#newLabel();
    this.#replacement = new Replacement({ ...parts, newLabel: () => this.#newLabel() });
  }

  /** Does nothing if they are open. Files that turn out to be new get the present {@link label}, under a new ID. */
  open(): void {
    const { run } = this.#parts;
    if (this.isBusy || this.running !== undefined) return;
    this.#cancelRetry?.();
    this.isBusy = true;
    this.#replacement.open(this.label.history).then(
      (storage) => (this.#isClosed ? storage.close() : run(() => closingOnError(storage, () => this.#opened(storage)))),
      (error) =>
        run(() => {
          throw error;
        }),
    );
  }

  /** Makes a replica without data a standby of this history. */
  join(history: History, voters: readonly Voter[]): void {
    const { storage, clock } = this.#halt()!;
    closingOnError(storage, () => this.#start(storage, { ...this.#newLabel(), history, voters }, clock));
  }

  /** Makes this replica the only voter of a new history: a first start, or a recovery. */
  beginHistory(): void {
    const { storage, clock, driver } = this.#halt()!;
    const { log } = storage;
    const { id, history } = this.label;
    const at = this.#parts.runtime.wallMs();
    closingOnError(storage, () => {
      const point = { index: log.lastIndex, term: log.termAt(log.lastIndex)!, now: driver.state.resources.now };
      const next: History =
        history === undefined
          ? { deployment: this.#drawId(), startedAt: at, recoveries: [] }
          : recovered(history, { id: this.#drawId(), at, ...point });
      const label = { ...this.label, history: next, voters: undefined };
      // The label comes first. Otherwise a crash could leave a second lone voter in the old history.
      storage.setLabel(JSON.stringify(label));
      if (log.lastIndex === emptyBase.index) storage.begin(firstBase(id));
      else recoverAsOnlyVoter(log, id);
      this.#start(storage, label, clock);
    });
  }

  /** Changes a part of the label on which no promise depends, so that by default no sync is made for it. */
  relabel(change: Partial<Label>, isLazy = true): void {
    const { storage } = this.running!;
    this.label = { ...this.label, ...change };
    storage.setLabel(JSON.stringify(this.label), isLazy);
    storage.write();
  }

  /** Stores how far the deployment's clock is from the machine's, if that has changed. */
  storeSkew(): void {
    const { running, label } = this;
    if (running === undefined || label.history === undefined) return;
    const { skewMs, now, isAlone } = running.clock;
    const earlierMs = label.doubt?.skewMs ?? label.skewMs;
    // A stored difference that is too high would start jobs early after a restart of all voters.
    const hasChanged = skewMs < label.skewMs || skewMs - label.skewMs >= skewToleranceMs;
    const doubt = isAlone && skewMs - earlierMs >= skewToleranceMs ? { skewMs: earlierMs, since: now } : undefined;
    if (hasChanged) {
      this.relabel({ skewMs, doubt }, false);
      // An idle deployment has no other sync. If this one fails, then so does the driver's next.
      running.storage.sync(() => {});
    } else if (label.doubt !== undefined && now - label.doubt.since >= doubtMaxMs) this.relabel({ doubt: undefined });
  }

  /**
   * Moves the files out of the way, and continues as an empty replica under a new ID.
   *
   * @param known - what the empty replica remembers, so that it begins no other deployment
   * @param rest - says into which history their data is to be imported
   * @returns where the files are now
   */
  setAside(reason: string, known: NonNullable<Note["replace"]>, rest?: Pick<Note, "winner" | "hasDiverged">): string {
    this.#halt()?.storage.close();
    this.isBusy = false;
    const path = this.#parts.volume.setAside(reason, JSON.stringify({ replace: known, ...rest } satisfies Note));
    this.label = this.#newLabel();
    this.open();
    return path;
  }

  /** Replaces damaged files. A disk that damages the new ones at once must not be filled with copies, so that waits. */
  replaceDamaged(error: Error, known: Known): void {
    try {
      const now = this.#parts.runtime.monotonicMs();
      if (this.#replacement.isPending || now < this.#damagedAt + retryMaxMs) throw error;
      this.#damagedAt = now;
      this.setAside("damaged", { ...known, damage: error.message });
    } catch (cause) {
      this.fail(cause);
    }
  }

  /** Writes the files again if they were deleted. The process must have the directory's lock. */
  relock(lockFile: string | undefined): void {
    const { volume } = this.#parts;
    if (lockFile !== undefined) volume.relock(lockFile);
    if (this.running?.storage.isHeld() === false || (this.running && volume.hasLostFiles()))
      this.#halt()!.storage.close();
    if (this.isBusy || this.running !== undefined) return;
    // A holder that is about to stop has no time to open them, but must still write them.
    this.#replacement.writeAgain(this.label.history);
    if (this.error === undefined || this.errorKind === "fenced") this.open();
  }

  /** Commits all that is applied to the database, and closes the files. */
  commitAndClose(done: () => void): void {
    const running = this.#halt();
    if (running === undefined) return void done();
    this.isBusy = true;
    running.driver.close(() => {
      running.storage.close();
      done();
    });
  }

  /** Closes the files for good. */
  close(done: () => void): void {
    try {
      this.storeSkew();
    } finally {
      this.#isClosed = true;
      this.#cancelRetry?.();
      this.#replacement.end();
      this.commitAndClose(() => {
        this.#parts.volume.end();
        done();
      });
    }
  }

  /** Stops after an error, and opens the files again later. */
  fail(error: unknown): void {
    const { runtime, run, emit, changed } = this.#parts;
    this.#halt()?.storage.close();
    this.isBusy = false;
    this.error = fileTrouble(error as Error);
    this.errorKind = isDiskFull(error) ? "full" : error instanceof ForeignFilesError ? "foreign" : undefined;
    this.#cancelRetry?.();
    if (isBug(error)) this.#reportFault(error);
    // Only the host knows whether this process may take the files again.
    if (error instanceof FencedError) {
      this.errorKind = "fenced";
      emit({ type: "fenced" });
    } else if (!this.#isClosed)
      this.#cancelRetry = runtime.after(backoffMs(this.#failures++, retryFirstMs, retryMaxMs), () =>
        run(() => this.open()),
      );
    changed();
  }

  #reportFault(error: unknown): void {
    this.#parts.emit({ type: "fault", message: (error as Error).stack ?? String(error) });
  }

  #newLabel(): Label {
    return { id: this.#drawId(), network: this.#parts.options.network, skewMs: 0 };
  }

  #drawId(): string {
    return `${this.#parts.options.idPrefix}${(++this.#draws).toString(36)}`;
  }

  #opened(storage: Storage): void {
    const { options, runtime, view, volume, emit } = this.#parts;
    const { network } = options;
    const { history, voters } = this.label;
    // Files that have vanished may have had acknowledged entries, so their ID must not come back.
    const label: Label =
      storage.label === undefined ? { ...this.#newLabel(), history, voters } : JSON.parse(storage.label);
    if (label.network !== network && label.network !== view().adoptFrom)
      throw new ForeignFilesError(
        `its queues and stores belong to the network ${JSON.stringify(label.network)}, and not to ${JSON.stringify(network)}. If you have renamed the network, pass adoptFrom or --adopt-from with the old name`,
      );
    // Of a directory and its copy, the one that was opened later gives up its files. A slow clock must not make that the
    // original, which may have confirmed calls since it was copied.
    const namesakes = view().others.filter(({ id }) => id === label.id);
    this.openedAt = Math.max(runtime.wallMs(), ...namesakes.map(({ openedAt }) => openedAt + 1));
    if (notesOf(volume).some(({ winner }) => winner !== undefined)) emit({ type: "superseded" });
    this.#start(
      storage,
      { ...label, network },
      new DeploymentClock(runtime, skewAtStart(label.skewMs, label.doubt, runtime.wallMs())),
    );
  }

  /** Stores a label, and starts Raft once that and all earlier changes of the log are durable. */
  #start(storage: Storage, label: Label, clock: DeploymentClock): void {
    const { run, changed } = this.#parts;
    this.isBusy = true;
    this.label = label;
    const text = JSON.stringify(label);
    if (label.history !== undefined && text !== storage.label) storage.setLabel(text);
    const assemble = (error: Error | undefined): void => {
      if (error !== undefined) throw error;
      this.running = this.#assemble(storage, clock);
      this.isBusy = false;
      this.error = this.errorKind = undefined;
      changed();
    };
    storage.sync((error) =>
      this.#isClosed ? storage.close() : run(() => closingOnError(storage, () => assemble(error))),
    );
  }

  #assemble(storage: Storage, clock: DeploymentClock): Running {
    const { id, history } = this.label;
    const parts = { ...this.#parts, storage, clock };
    const links = new Links({
      ...parts,
      history: history === undefined ? "" : idOfHistory(history),
      driver: () => driver,
      post: (to, bytes) => parts.emit({ type: "message", to, bytes }),
    });
    const driver: RaftDriver = new RaftDriver({
      ...parts,
      id,
      send: (message) => links.send(message),
      sendSnapshot: (to) => links.sendSnapshot(to),
      onFault: (error) => this.#reportFault(error),
      // A disk may take the small writes of a start, and fail at the first real one. So only a commit ends the backoff.
      committed: () => {
        this.#failures = 0;
      },
    });
    return { storage, driver, links, clock };
  }

  /** Stops all that runs on the files, and leaves them open. */
  #halt(): Running | undefined {
    const { running } = this;
    this.running = undefined;
    running?.driver.end();
    this.#parts.restarted();
    running?.links.end();
    return running;
  }
}

function closingOnError(storage: Storage, code: () => void): void {
  try {
    code();
  } catch (error) {
    storage.close();
    throw error;
  }
}
