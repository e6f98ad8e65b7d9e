/**
 * Retires a data directory. The only state is a marker file in the directory, which each holder reads and announces. The
 * leader then moves the vote by its usual rules, and any process of the directory can wait for that.
 */
import { closedError, HearsayError } from "../../peer/api/errors.ts";
import { abortable } from "../../peer/api/scheduling/waiting.ts";
import { fileTrouble } from "../../peer/storage/file-trouble.ts";
import { severalCopies } from "../deployment/copies.ts";
import { isAtRest } from "../deployment/placement.ts";
import { votersOf, votingOf } from "../deployment/replication-status.ts";
import type { RetirementResult } from "../deployment/status.ts";
import { majorityOf } from "../deployment/survey.ts";
import { memberOf, queuePrefix } from "../queue/group/members.ts";
import { describeShortage, voterShortageOf } from "../queue/group/voter-shortage.ts";
import { isStore, storeOfQueue } from "../queue/model/store-name.ts";
import type { DirectoryView } from "./directory-view.ts";

/** How long an undo waits for the holder to announce it. A busy holder notices the change later by itself. */
const undoMaxMs = 5_000;
/** How long no machine may be there to take the vote before the retirement fails. New ones may still be starting. */
const searchMs = 10_000;

/**
 * - `moving`: the leader or the holder has more to do.
 * - `stuck`: nothing changes unless a machine starts.
 * - `unneeded`: the deployment does not work, and the directory has no vote that could help it.
 * - `free`: the deployment works without the directory.
 */
interface Finding {
  readonly state: "moving" | "stuck" | "unneeded" | "free";
  readonly why: string;
  readonly advice?: string;
}

/** One process's view of its directory's retirement. */
export class Retirement {
  /** The mark as of the last {@link check}. */
  isMarked: boolean;
  /** What {@link retire} is waiting for. */
  progress: string | undefined;
  readonly #directory: DirectoryView;

  constructor(directory: DirectoryView) {
    const { hooks, peer } = directory;
    const { path } = hooks.dataDirectory!;
    this.#directory = directory;
    this.isMarked = hooks.dataDirectory!.readRetiring();
    if (this.isMarked && !hooks.peer(peer.id)!.isObserver)
      hooks.warn(
        `the data directory ${path} is retiring, so it takes no vote. If this machine stays, run: hearsay queue retire --undo`,
      );
  }

  /** Reads the mark. A cached value would let a new holder take the vote back after another process has retired it. */
  check(): boolean {
    const isMarked = this.#directory.hooks.dataDirectory!.readRetiring();
    if (isMarked === this.isMarked) return isMarked;
    this.isMarked = isMarked;
    this.#directory.publishTraits();
    return isMarked;
  }

  /** See `retireDirectory`. */
  async retire({ waitMs, signal }: { waitMs: number; signal: AbortSignal | undefined }): Promise<RetirementResult> {
    const { schedule, dataDirectory } = this.#directory.hooks;
    const { path } = dataDirectory!;
    const wasMarked = this.check();
    let isOver = false;
    try {
      return await abortable<RetirementResult>(signal, ({ resolve, reject }) => {
        this.#passVote(() => isOver).then(resolve, reject);
        return schedule.after(waitMs, () => {
          const message = `the data directory ${path} can't be stopped yet after ${waitMs} ms: ${this.progress ?? "its deployment is not known"}. It stays retiring, so wait again, or undo that`;
          reject(new HearsayError("timeout", message));
        });
      });
    } catch (error) {
      isOver = true;
      if (!(error instanceof HearsayError) || error.code !== "failed") throw error;
      if (!wasMarked) await this.undo();
      throw new HearsayError("failed", `the data directory ${path} can't retire: ${error.message}`);
    } finally {
      this.progress = undefined;
    }
  }

  /** See `reinstateDirectory`. */
  async undo(): Promise<boolean> {
    const wasMarked = this.check();
    await this.#mark(false);
    await this.#directory.changes.until(() => !this.#directory.replica?.isRetiring, undoMaxMs);
    return wasMarked;
  }

  async #passVote(isOver: () => boolean): Promise<RetirementResult> {
    const directory = this.#directory;
    const { changes, announcements, requests, hooks } = directory;
    await changes.until(() => announcements.isReady && requests.isReady);
    await directory.whenOpen();
    if (!isOver() && !changes.isEnded) await this.#mark(true);
    for (let finding = this.#look(); !isOver(); finding = this.#look()) {
      if (changes.isEnded) throw closedError();
      if (!this.check()) throw new HearsayError("failed", "another call has undone its retirement");
      const { state, why, advice = "" } = finding;
      if (state === "free") break;
      this.progress = `its deployment ${why}`;
      const hasChanged = (): boolean => isOver() || !this.isMarked || this.#look().why !== why;
      if (
        (await changes.until(hasChanged, state === "moving" ? Number.POSITIVE_INFINITY : searchMs)) ||
        changes.isEnded
      )
        continue;
      if (state === "unneeded") break;
      throw new HearsayError("failed", this.progress + advice);
    }
    const voters = hooks.schedule.isEnded ? [] : votersOf(directory.survey);
    const names = hooks.schedule.isEnded ? [] : directory.names;
    const resultOf = (name: string): RetirementResult["queues"][number] => ({
      name: storeOfQueue(name) ?? name,
      voters,
    });
    return {
      queues: names.filter((name) => !isStore(name)).map(resultOf),
      stores: names.filter(isStore).map(resultOf),
    };
  }

  #look(): Finding {
    if (this.#directory.changes.isEnded) return { state: "moving", why: "is closed" };
    const { survey, replica, error, names, peer } = this.#directory;
    if (survey.history === undefined && error === undefined && (replica !== undefined || !this.#directory.hasDatabase))
      return { state: "free", why: "" };
    // The vote of files that can't be opened shows as missing, until a standby has taken it.
    if (error !== undefined && (survey.voters.length === 0 || survey.healthyVoters.length < survey.voters.length))
      return { state: "stuck", why: `misses a voter, which may be this directory: ${error}` };
    if (error === undefined && !replica?.isRetiring)
      return { state: "moving", why: "waits for the process that holds its files" };
    const isVoter = survey.isVoter(replica?.id);
    if (!survey.hasMajority) {
      const shortage = voterShortageOf(votingOf(survey, severalCopies));
      const cause = shortage === undefined ? "has no voters" : describeShortage(names[0] ?? "", shortage, []).text;
      return { state: isVoter ? "stuck" : "unneeded", why: `is unavailable: it ${cause}` };
    }
    if (!isAtRest(survey) || survey.kin.some((one) => one.history === undefined && one.error === undefined))
      return { state: "moving", why: "is copying its data to the new voters" };
    // A vote that has only moved to another retiring directory would still be lost when the two stop.
    const retiring = survey.healthyVoters.filter(({ isRetiring }) => isRetiring);
    const entries = peer.presence(`${queuePrefix}*`).list();
    const copies = entries
      .filter((entry) => entry.peer.id === survey.leader!.peer)
      .map((entry) => memberOf(entry)?.replica?.copies ?? 0);
    const needed = copies.reduce((most, one) => Math.max(most, one), majorityOf(survey.voters));
    // Without a queue or a store, nothing is lost with the directory.
    if (names.length === 0 || (retiring.length === 0 && survey.healthyVoters.length >= needed))
      return { state: "free", why: "" };
    const other = retiring.find((one) => one !== replica);
    const whose = other === undefined ? "this one's place" : `the vote at ${other.address}, which is retiring too`;
    const undo = survey.hosts.some((one) => one.isRetiring && one !== replica)
      ? ", or undo the retirement of one that stays"
      : "";
    const survives = other === undefined && survey.healthyVoters.length > needed;
    const otherwise = survives
      ? ". If you stop this one all the same, the queues keep running with a missing voter"
      : "";
    const advice = `. Start one with the same service and an empty data directory${undo}${otherwise}`;
    return { state: "stuck", why: `has no machine that can take ${whose}`, advice };
  }

  async #mark(isRetiring: boolean): Promise<void> {
    const directory = this.#directory.hooks.dataDirectory!;
    await directory.writeRetiring(isRetiring).catch((cause: Error) => {
      const message = `cannot record in ${directory.path} whether it is retiring: ${fileTrouble(cause)}`;
      throw new HearsayError("storage", message, { cause });
    });
    this.check();
  }
}
