/**
 * Continues a group in memory that has lost the majority of its voters. A voter on a disk may return with its log, so an
 * operator must decide for a data directory. A voter in memory never returns once it has ended, so nobody could do better
 * than the survivors.
 *
 * They can't tell an end from a partition, however. So they continue only when `copies` of them are together: with up to
 * 2 × `copies` − 1 replicas, only one side of a partition has that many, and one of them has each confirmed call.
 */
import type { ExtensionHooks } from "../../../peer/api/extension.ts";
import { isSameHistory } from "../../deployment/history.ts";
import type { Host, Survey, Voter } from "../../deployment/survey.ts";
import { titleOf } from "../../queue/model/store-name.ts";
import type { ReplicaHost } from "../replica-host.ts";
import { knowsMost } from "./hosts.ts";

/**
 * How long the majority must be missing. Announcements arrive one by one, when a partition heals or a change of the
 * voters is committed, and a recovery makes all other replicas copy the queue again.
 */
const settleMs = 250;

/** What a recovery needs of its replica. */
export interface RecoveryParts {
  readonly queue: string;
  readonly hooks: ExtensionHooks;
  readonly host: ReplicaHost;
  own(): Host | undefined;
  copies(): number;
  /** This replica is about to continue the group without a copy. */
  onEmpty(): void;
}

/** The voters that a recovery would give up. */
interface Loss {
  readonly voters: number;
  /** Those that have not drained. One that drains hands its jobs over, or reports them as lost itself. */
  readonly unexcused: readonly Voter[];
  /** Whether all that are missing have provably ended. */
  readonly isFinal: boolean;
  /** Whether nothing can be missing: half of the voters have each committed entry, and the others have made no more. */
  readonly isHarmless: boolean;
}

/** Decides when one replica recovers its group, and reports what that may have cost. */
export class AutomaticRecovery {
  readonly #parts: RecoveryParts;
  /** The voters that a leader has last announced. They may still be in force, although the survivors have a later change. */
  #committed: readonly Voter[] = [];
  /** By ID, the voters as they were last announced. */
  #lastSeen = new Map<string, Host>();
  #cancelWait: (() => void) | undefined;
  /** The replica as it was when it was last asked to recover its group. */
  #asked: { readonly own: Host; readonly loss: Loss } | undefined;
  #calls = 0;

  constructor(parts: RecoveryParts) {
    this.#parts = parts;
  }

  /** Call it after each change of the announcements, or of a process's status. */
  review(): void {
    const { hooks, host } = this.#parts;
    const { survey } = host;
    if (survey.leader !== undefined) this.#committed = survey.voters;
    const seen = this.#votersOf(survey).flatMap(({ id }) => survey.hostOf(id) ?? this.#lastSeen.get(id) ?? []);
    this.#lastSeen = new Map(seen.map((one) => [one.id, one]));
    this.#reportIfRecovered();
    if (!this.#isDue(survey)) return void this.end();
    this.#cancelWait ??= hooks.schedule.after(settleMs, () => this.#recover());
  }

  end(): void {
    this.#cancelWait?.();
    this.#cancelWait = undefined;
  }

  #votersOf(survey: Survey): Voter[] {
    return [...survey.voters, ...this.#committed.filter(({ id }) => !survey.isVoter(id))];
  }

  #lossOf(survey: Survey): Loss {
    const voters = this.#votersOf(survey);
    const missing = voters.filter(({ id }) => !survey.isHealthy(id));
    const isFinal = missing.every(({ id }) => {
      const status = this.#parts.host.statusOf(this.#lastSeen.get(id)?.process ?? "");
      return status === "left" || status === "exited";
    });
    const hasHalf = (some: readonly Voter[]): boolean =>
      2 * some.filter(({ id }) => survey.isHealthy(id)).length >= some.length;
    return {
      voters: voters.length,
      unexcused: missing.filter(({ id }) => !this.#lastSeen.get(id)?.isDraining),
      isFinal,
      isHarmless: isFinal && hasHalf(survey.voters) && hasHalf(this.#committed),
    };
  }

  #isDue(survey: Survey): boolean {
    const own = this.#parts.own();
    if (survey.history === undefined || survey.hasMajority || !knowsMost(survey, own)) return false;
    if (survey.kin.length >= this.#parts.copies()) return true;
    // Fewer survivors take no new jobs. But only as a leader can one store results, or save its jobs in a drain.
    const { isFinal, isHarmless } = this.#lossOf(survey);
    return isHarmless || (isFinal && own!.isDraining === true);
  }

  #recover(): void {
    const { host, own, copies } = this.#parts;
    const { survey } = host;
    this.#cancelWait = undefined;
    if (!this.#isDue(survey)) return;
    this.#asked = { own: own()!, loss: this.#lossOf(survey) };
    if (!own()!.hasData) this.#parts.onEmpty();
    // Nothing waits for the reply. The announcements show the result, and the wait begins again if there is none.
    host.send({ type: "recover", id: 0, call: `automatic ${++this.#calls}`, copies: copies() });
    this.review();
  }

  #reportIfRecovered(): void {
    const { queue, hooks, own } = this.#parts;
    const [asked, now] = [this.#asked, own()];
    if (asked === undefined || now?.history === undefined || isSameHistory(now.history, asked.own.history)) return;
    this.#asked = undefined;
    const { voters, unexcused, isHarmless } = asked.loss;
    // A replica that joins the history of another takes a new ID. And if most voters are accounted for, so are the jobs.
    if (now.id !== asked.own.id || isHarmless || 2 * unexcused.length < voters) return;
    const where = unexcused.map(({ address }) => address).join(", ");
    const message = `${titleOf(queue)} continues without ${unexcused.length} of its ${voters} voters (last seen at ${where}). If they have changes that the running replicas lack, jobs may be missing or run again until they return`;
    hooks.emit({ type: "storage", code: "queue-recovered", path: "", message });
    if (asked.own.hasData) return;
    const text = `no running replica of ${titleOf(queue)} has its earlier jobs, so it continues empty. To keep jobs when all of their replicas fail, give the peers a dataDir`;
    hooks.emit({ type: "storage", code: "jobs-missing", path: "", message: text });
  }
}
