/** Answers `recover`. Only an operator can know that the missing voters are gone for good, and not merely out of reach. */
import { defaultRaftSettings } from "../raft/host.ts";
import type { Input, Output, Runtime, View } from "./channel.ts";
import { copiesOf } from "./copies.ts";
import { isAtRest } from "./placement.ts";
import type { ReplicaFiles } from "./replica-files.ts";
import { votersOf } from "./replication-status.ts";
import type { RecoveryResult, VoterStatus } from "./status.ts";
import type { Survey } from "./survey.ts";
import type { Upkeep } from "./upkeep.ts";

/** How long a reply waits for the voters' answers, and then for the voters on which the deployment settles. */
const settleMaxMs = 2_000;

/** What the recoveries need of their replica. */
export interface RecoveryParts {
  readonly files: ReplicaFiles;
  readonly runtime: Runtime;
  survey(): Survey;
  view(): View;
  /** Set while the replica leads. */
  upkeep(): Upkeep | undefined;
  run(code: () => void): void;
  emit(output: Output): void;
  changed(): void;
}

/** The last recovery. It is remembered, because a resend would otherwise be told that a majority is in reach. */
interface Granted {
  readonly call: string;
  readonly missing: readonly VoterStatus[];
  /** The operator's `copies`, until a leader has taken them. */
  copies: number | undefined;
  /** The requests that wait for the result. */
  readonly ids: number[];
  isOverdue: boolean;
}

/** The recoveries of one replica. */
export class Recoveries {
  readonly #parts: RecoveryParts;
  #last: Granted | undefined;

  constructor(parts: RecoveryParts) {
    this.#parts = parts;
  }

  take(request: Extract<Input, { type: "recover" }>): void {
    const { files, runtime, run, changed, upkeep } = this.#parts;
    const [survey, view] = [this.#parts.survey(), this.#parts.view()];
    const { id, call } = request;
    changed();
    if (this.#last?.call === call) return void this.#last.ids.push(id);
    if (files.running === undefined || survey.hosts[0]?.process !== view.self.process)
      return void this.#answer(id, "later");
    if (!survey.hasMajority) {
      // The survivor with the most recent log continues, so every survivor must have said how far its log goes.
      if (survey.hosts.some(({ error, position }) => error === undefined && position === undefined))
        return void this.#answer(id, "later");
      this.#grant(request);
      return void files.beginHistory();
    }
    if (upkeep() === undefined) return void this.#answer(id, "later");
    // Voters that have just ended are still announced, so only their answers show that they are in reach.
    let isAnswered = false;
    const giveUp = (): void => {
      isAnswered = true;
      this.#answer(id, "later");
    };
    const cancel = runtime.after(settleMaxMs, () => run(giveUp));
    const decide = (): void => {
      if (isAnswered) return;
      cancel();
      const { kin, voters } = this.#parts.survey();
      // With a majority, only a lack of machines for the `copies` is left to recover from. That needs no new history.
      if (this.#highestCopies > Math.max(kin.length, voters.length)) this.#grant(request);
      else this.#answer(id, "needless");
    };
    // A read would still pass on the lease that their earlier answers have granted.
    const read = (): void => (upkeep() === undefined ? undefined : files.running?.driver.read(decide));
    runtime.after(defaultRaftSettings.leaseMs, () => run(read));
  }

  /** Gives a leader the operator's `copies`. Call it before each review of its upkeep. */
  instruct(upkeep: Upkeep): void {
    if (this.#last?.copies === undefined) return;
    upkeep.operatorsCopies = this.#last.copies;
    this.#last.copies = undefined;
  }

  /** Replies once the deployment has the voters that it can get now. */
  review(): void {
    const [last, survey] = [this.#last, this.#parts.survey()];
    if (last === undefined || last.ids.length === 0) return;
    const isDone = this.#parts.upkeep()?.isSettled ?? (survey.leader !== undefined && survey.hasMajority);
    const hasSettled = isAtRest(survey) && survey.hosts.length === survey.kin.length;
    if (!last.isOverdue && !(isDone && hasSettled)) return;
    const copies = isDone && this.#parts.files.running !== undefined ? this.#highestCopies : undefined;
    const missingReplicas = Math.max(0, (copies ?? 0) - survey.kin.length);
    for (const id of last.ids.splice(0))
      this.#answer(
        id,
        copies === undefined ? "later" : { missing: last.missing, voters: votersOf(survey), copies, missingReplicas },
      );
  }

  #grant({ id, call, copies }: Extract<Input, { type: "recover" }>): void {
    const { runtime, run, changed } = this.#parts;
    const survey = this.#parts.survey();
    const missing = votersOf(survey).filter(({ isPresent }) => !isPresent);
    const isLone = !this.#parts.view().hasContacts && survey.kin.length === 1;
    const granted = { call, missing, copies: copies ?? (isLone ? 1 : undefined), ids: [id], isOverdue: false };
    for (const waiting of this.#last?.ids ?? []) this.#answer(waiting, "later");
    this.#last = granted;
    runtime.after(settleMaxMs, () =>
      run(() => {
        granted.isOverdue = true;
        changed();
      }),
    );
    changed();
  }

  #answer(id: number, result: RecoveryResult | "needless" | "later"): void {
    this.#parts.emit({ type: "recovered", id, result });
  }

  get #highestCopies(): number {
    const { byId, settings } = this.#parts.files.running!.driver.state.resources;
    const all = byId.size === 0 ? [{}] : Array.from(byId.values(), ({ row }) => row);
    return all.reduce<number>((most, options) => Math.max(most, copiesOf(options, settings)), 0);
  }
}
