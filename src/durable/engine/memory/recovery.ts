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
}

/** Decides when one replica recovers its group, and reports what that may have cost. */
export class AutomaticRecovery {
  readonly #parts: RecoveryParts;
  /** By ID, the voters as they were last announced. */
  #lastSeen = new Map<string, Host>();
  #cancelWait: (() => void) | undefined;
  /** The group as it was when the replica was last asked to recover it. */
  #asked: { readonly survey: Survey; readonly own: Host; readonly unexcused: readonly Voter[] } | undefined;
  #calls = 0;

  constructor(parts: RecoveryParts) {
    this.#parts = parts;
  }

  /** Call it after each change of the announcements, or of a process's status. */
  review(): void {
    const { hooks, host } = this.#parts;
    const { survey } = host;
    const seen = survey.voters.flatMap(({ id }) => survey.hostOf(id) ?? this.#lastSeen.get(id) ?? []);
    if (survey.voters.length > 0) this.#lastSeen = new Map(seen.map((one) => [one.id, one]));
    this.#reportIfRecovered();
    if (!this.#isDue(survey)) return void this.end();
    this.#cancelWait ??= hooks.schedule.after(settleMs, () => this.#recover());
  }

  end(): void {
    this.#cancelWait?.();
    this.#cancelWait = undefined;
  }

  #isDue(survey: Survey): boolean {
    const { copies } = this.#parts;
    const own = this.#parts.own();
    if (survey.history === undefined || survey.hasMajority || !knowsMost(survey, own)) return false;
    if (survey.kin.length >= copies()) return true;
    // Fewer survivors take no new jobs. But only as a leader can one store results, or save its jobs in a drain.
    return this.#isWhole(survey) || (own!.isDraining === true && this.#haveMissingEnded(survey));
  }

  /** Whether nothing can be missing: half of the voters have each committed entry, and the others have made no more. */
  #isWhole(survey: Survey): boolean {
    return 2 * survey.healthyVoters.length >= survey.voters.length && this.#haveMissingEnded(survey);
  }

  #haveMissingEnded(survey: Survey): boolean {
    const hasEnded = ({ id }: Voter): boolean => {
      const status = this.#parts.host.statusOf(this.#lastSeen.get(id)?.process ?? "");
      return status === "left" || status === "exited";
    };
    return survey.voters.every((voter) => survey.isHealthy(voter.id) || hasEnded(voter));
  }

  #recover(): void {
    const { host, own, copies } = this.#parts;
    const { survey } = host;
    this.#cancelWait = undefined;
    if (!this.#isDue(survey)) return;
    // A voter that drains hands its jobs over, or reports them as lost itself.
    const unexcused = survey.voters.filter(({ id }) => !survey.isHealthy(id) && !this.#lastSeen.get(id)?.isDraining);
    this.#asked = { survey, own: own()!, unexcused: this.#isWhole(survey) ? [] : unexcused };
    // Nothing waits for the reply. The announcements show the result, and the wait begins again if there is none.
    host.send({ type: "recover", id: 0, call: `automatic ${++this.#calls}`, copies: copies() });
    this.review();
  }

  #reportIfRecovered(): void {
    const { queue, hooks, own } = this.#parts;
    const [asked, now] = [this.#asked, own()];
    if (asked === undefined || now?.history === undefined) return;
    if (isSameHistory(now.history, asked.own.history)) return;
    this.#asked = undefined;
    const { survey, unexcused } = asked;
    // A replica that joins the history of another takes a new ID.
    if (now.id !== asked.own.id) return;
    // If most voters are accounted for, so are the jobs.
    if (2 * unexcused.length < survey.voters.length) return;
    const where = unexcused.map(({ address }) => address).join(", ");
    const message = `${titleOf(queue)} continues without ${unexcused.length} of its ${survey.voters.length} voters (last seen at ${where}). If they have changes that the running replicas lack, jobs may be missing or run again until they return`;
    hooks.emit({ type: "storage", code: "queue-recovered", path: "", message });
    if (asked.own.hasData) return;
    const text = `no running replica of ${titleOf(queue)} has its earlier jobs, so it continues empty. To keep jobs when all of their replicas fail, give the peers a dataDir`;
    hooks.emit({ type: "storage", code: "jobs-missing", path: "", message: text });
  }
}
