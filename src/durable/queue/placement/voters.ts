/** The leader's upkeep of the voters and of `copies`, so that users configure neither. */
import { type Membership, majorityOf, markFor, type Voter, type VoterList } from "../consensus/voter-list.ts";
import { isStore, titleOf } from "../model/store-name.ts";
import type { ReachableReplica, Replication } from "../replication/replication.ts";
import type { Term } from "../replication/term.ts";
import type { VoterStatus, VotingStatus } from "../types.ts";
import { agreedCopies, chooserOf, copiesInForce, type Wish } from "./copies.ts";
import { has, isDirectory, type Seating, seatingOf, servicesOf, voterOf } from "./nominees.ts";
import { firstBinding, nextMembership, withLastVotesPassed } from "./voter-changes.ts";
import { wantedVoters } from "./voter-plan.ts";

const defaultCopies = 2;

function textOf({ voters, copies, chosenBy, services, mark }: Membership): string {
  return JSON.stringify([voters.map((voter) => JSON.stringify(voter)).sort(), copies, chosenBy, services, mark]);
}

/** Moves the stored list toward the wanted one, for one term. */
export class Voters {
  readonly #term: Term;
  readonly #replication: Replication;
  /** The wanted voters that must be filled for their seats. Empty until the leader is elected and has a quorum. */
  #wanted: readonly Voter[] = [];
  #isAsWanted = false;
  /** A change of a binding list that waits until the voters have answered this round. */
  #proposal: { readonly to: Membership; readonly round: number } | undefined;

  constructor(term: Term, replication: Replication) {
    this.#term = term;
    this.#replication = replication;
  }

  /** Whether a replica must hold a copy, because it is or will be a voter. */
  needsCopyAt(copyId: string | undefined): boolean {
    const { list, needsMajority } = this.#replication.consensus;
    if (needsMajority && list.voters.some(({ id }) => id === copyId)) return true;
    return this.#wanted.some(({ id }) => id === copyId);
  }

  /** Whether a draining replica has passed on its seat, or keeps it because no other replica can take it. */
  mayLeave(copyId: string | undefined): boolean {
    const { isSettled, list } = this.#replication.consensus;
    return this.isAtRest || (isSettled && !list.voters.some(({ id }) => id === copyId));
  }

  /** Whether the list has no change left that the leader could make. */
  get isAtRest(): boolean {
    const { consensus, isReconciled, lacksReplicas } = this.#replication;
    return !consensus.needsMajority || lacksReplicas || (consensus.isSettled && isReconciled && this.#isAsWanted);
  }

  /**
   * Whether only a recovery lets the queue continue. A voter that has been left the only seat is a majority by
   * itself, but accepts no job without `copies` replicas.
   */
  get needsRecovery(): boolean {
    const { consensus, reachable, lacksReplicas, isShortOfCopies } = this.#replication;
    return lacksReplicas || (isShortOfCopies && reachable.length < consensus.copies);
  }

  /** Whether the queue stops when the draining replicas have left, although it works now. */
  get isMajorityLeaving(): boolean {
    const { consensus, reachable, lacksReplicas } = this.#replication;
    const staying = reachable.filter(({ member }) => !member.replica.isDraining).map(({ progress }) => progress);
    return consensus.needsMajority && !lacksReplicas && !consensus.isQuorum((replica) => staying.includes(replica));
  }

  /** Undefined before the first list. */
  get status(): VotingStatus | undefined {
    const { consensus, reachable, lacksReplicas } = this.#replication;
    const { list, needsMajority, missingFollowers } = consensus;
    if (list.voters.length === 0) return undefined;
    const voters = list.voters.map((voter) => this.#statusOf(voter)).sort((a, b) => (a.address < b.address ? -1 : 1));
    const hasMajority = needsMajority
      ? !lacksReplicas
      : voters.filter(({ isPresent }) => isPresent).length >= majorityOf(list);
    // With fewer voters than wanted, `add` needs more replicas than a majority does.
    const failuresTolerated = Math.max(0, Math.min(-missingFollowers, reachable.length - consensus.copies));
    const owners = needsMajority && !hasMajority && { services: servicesOf(list, reachable) ?? [] };
    return { voters, needsMajority, hasMajority, failuresTolerated, ...owners };
  }

  /**
   * The binding list with which a queue without voters begins. All replicas have the whole of a queue that has never had
   * a job. Of any other, such as one from release 0.7, only the leader is known to.
   */
  get firstList(): Membership | undefined {
    const seating = this.#seating([], this.#copiesToStore);
    const { isBlank } = this.#term.copy.store;
    const nominees = seating.nominees.filter(({ isLeader }) => isBlank || isLeader);
    const filled = nominees.map((one) => ({ ...one, isFilled: true }));
    const others = seating.nominees.filter((one) => !nominees.includes(one));
    const voters = wantedVoters({ ...seating, nominees: filled });
    return firstBinding({ ...seating, nominees: [...filled, ...others] }, voters);
  }

  /** Decides `copies`, and makes the next change that is due. Call it after the replicas or their sessions have changed. */
  review(): void {
    const { consensus } = this.#replication;
    this.#isAsWanted = false;
    this.#proposal = undefined;
    this.#setCopies(copiesInForce(this.#stored, this.#wishes));
    if (consensus.needsMajority) this.#reviewBinding();
    else this.#reviewOpen();
  }

  /**
   * Makes the proposed change once a majority of its voters has answered. Voters that fail together are declared dead
   * one by one. Replacing the first of them without this check would leave a list that can't be confirmed, and whose
   * majority needs one more machine.
   *
   * A majority of the present list must answer too. Otherwise a leader that has lost half of its voters could go on with
   * a new machine, and whether the queue waits would depend on which of them happened to lead.
   */
  advance(): void {
    if (this.#proposal === undefined) return;
    const { to, round } = this.#proposal;
    const hasAnswered = ({ id }: Voter): boolean => {
      const progress = this.#replicaWith(id)?.progress;
      return progress?.isDurable === true && progress.grant.round >= round;
    };
    const hasMajority = (list: Membership): boolean => list.voters.filter(hasAnswered).length >= majorityOf(list);
    if (hasMajority(to) && hasMajority(this.#replication.consensus.list)) this.#change(to);
  }

  /**
   * Makes the leader the only voter, because only it has all that the reachable replicas have. The seats then move as
   * usual. The list of a directory binds at once, or two new machines could continue the queue without it.
   */
  recover(asked: number | undefined): void {
    const replication = this.#replication;
    // A lone directory without seeds or peers could never get a second copy.
    const copies = asked ?? (replication.links.length === 0 && this.#term.settings.copies === 1 ? 1 : undefined);
    const { list, needsMajority } = replication.consensus;
    const voter = voterOf(replication.reachable[0]!, list);
    const stored = copies ?? (list.copies || Math.min(replication.consensus.copies, defaultCopies));
    const isInMemory = !needsMajority && list.voters.some(({ kind }) => kind === "temporary");
    const mark = voter.kind === "directory" && stored > 1 && !isInMemory ? markFor(list.since) : undefined;
    replication.step({
      type: "recover",
      to: { voters: [voter], copies: stored, mark, ...(copies && { chosenBy: "operator" }) },
    });
    this.#term.write({ type: "replicaCount", count: replication.reachable.length });
    this.#setCopies(copiesInForce(this.#stored, this.#wishes));
  }

  /** The stored membership. A queue without a list inherits `copies: 1` if its directory remembers that for others. */
  get #stored(): VoterList {
    const { list } = this.#replication.consensus;
    const copies = list.copies === 0 ? this.#term.settings.directory?.copies : undefined;
    return copies === 1 ? { ...list, copies, chosenBy: "operator" } : list;
  }

  get #wishes(): Wish[] {
    return this.#replication.reachable.map(({ member: { replica }, progress: { copyId } }) => ({
      ...replica,
      copyId,
      wantedCopies: replica.wantedCopies ?? replica.copies,
    }));
  }

  /** @param voters - the stored voters, with `isExcused` brought up to date */
  #seating(voters: readonly Voter[], copies: number): Seating {
    const { reachable, consensus } = this.#replication;
    const known = reachable.filter(({ progress }) => progress.copyId !== undefined);
    const distinct = known.filter(({ progress }) => this.#replicaWith(progress.copyId!)!.progress === progress);
    const list = { ...consensus.list, voters, services: servicesOf(consensus.list, reachable) };
    return seatingOf(distinct, reachable, list, copies);
  }

  #want(voters: readonly Voter[], { nominees }: Seating): void {
    this.#wanted = nominees.filter((one) => isDirectory(one) && has(voters, one.voter)).map(({ voter }) => voter);
  }

  /**
   * The replica that has this copy ID. One with a session is preferred, because a directory's previous process may
   * still be a member after the next one has taken over its files.
   */
  #replicaWith(copyId: string): ReachableReplica | undefined {
    const claimants = this.#replication.reachable.filter(({ progress }) => progress.copyId === copyId);
    return claimants.find(({ progress }) => progress.state !== "voting") ?? claimants[0];
  }

  #statusOf({ id, address }: Voter): VoterStatus {
    const replica = this.#replicaWith(id);
    if (replica === undefined) return { id, address, isPresent: false };
    const link = this.#replication.linkTo(replica.member.name);
    const error = link === undefined ? this.#term.copy.journal?.error?.message : (link.fileError ?? link.unfitError);
    return { id, address: replica.member.address, isPresent: true, ...(error !== undefined && { error }) };
  }

  #reviewBinding(): void {
    const { list, isSettled, phase } = this.#replication.consensus;
    if (phase !== "elected") return;
    const { now } = this.#term.copy;
    const seating = this.#seating(list.voters, this.#copiesToStore);
    const wanted = withLastVotesPassed(seating, wantedVoters(seating), now);
    this.#want(wanted, seating);
    const to = isSettled ? nextMembership(seating, wanted, now) : undefined;
    if (to === undefined) return;
    this.#isAsWanted = textOf(to) === textOf(list);
    if (!this.#isAsWanted) this.#proposal = { to, round: this.#replication.ask() };
  }

  #reviewOpen(): void {
    const { consensus, isReconciled, isElected } = this.#replication;
    const stored = this.#stored;
    const hasDrained = ({ id }: Voter): boolean => this.#replicaWith(id)?.member.replica.isDraining === true;
    const excusing = (voters: readonly Voter[], isExcused: (voter: Voter) => boolean): Voter[] =>
      voters.map((voter) => ({ ...voter, isExcused: voter.isExcused || isExcused(voter) || undefined }));
    if (!isElected || !isReconciled || consensus.missingFollowers > 0) {
      this.#change({ ...consensus.list, voters: excusing(stored.voters, hasDrained) });
      return;
    }
    const copies = this.#copiesToStore;
    const chosenBy = chooserOf(stored, copies, this.#wishes);
    const reported = this.#reportRecovery(stored, copies);
    const current = excusing(stored.voters, (voter) => reported.includes(voter));
    const seating = this.#seating(current, copies);
    const { services } = seating.list;
    this.#want(wantedVoters(seating), seating);
    const filled = seating.nominees.map((one) => ({ ...one, isAvailable: one.isAvailable && one.isFilled }));
    const voters = wantedVoters({ ...seating, nominees: filled });
    const binding = firstBinding(seating, voters);
    if (binding === undefined) this.#change({ voters: excusing(voters, hasDrained), copies, chosenBy, services });
    else this.#change(consensus.isSettled ? binding : { voters: current, copies, chosenBy, services });
  }

  /**
   * The `copies` to persist. A value that the replicas can't meet, or that only a script wants, is not stored, and so
   * lasts only as long as its process.
   */
  get #copiesToStore(): number {
    const { consensus, reachable } = this.#replication;
    const asked = this.#wishes.flatMap(({ asksForCopies, wantedCopies }) => (asksForCopies ? wantedCopies : []));
    const copies = Math.min(consensus.copies, Math.max(defaultCopies, consensus.list.copies, ...asked));
    return copies <= reachable.length ? copies : consensus.list.copies;
  }

  /** Warns if the queue continues without a majority of its voters, or with fewer copies. @returns the missing voters */
  #reportRecovery(stored: Membership, copies: number): readonly Voter[] {
    const { group, settings, copy } = this.#term;
    const absent = stored.voters.filter(({ id }) => this.#replicaWith(id) === undefined);
    const isWeaker = copies < stored.copies && agreedCopies(stored, this.#wishes) === undefined;
    const missing = absent.filter(({ isExcused }) => isWeaker || !isExcused);
    if (missing.length === 0 || (!isWeaker && 2 * missing.length < stored.voters.length)) return [];
    // The only voter's file was damaged, which has been reported.
    if (stored.voters.length === 1 && copy.journal?.damagedFiles !== undefined) return missing;
    const where = missing.map(({ address }) => address).join(", ");
    const fewer = isWeaker ? `, and with copies: ${copies} instead of ${stored.copies}` : "";
    const risk = isStore(group.queue)
      ? "those writes are lost. If they return, their diverged keys are set aside"
      : "jobs may be missing or run again until they return";
    const message = `${titleOf(group.queue)} continues without ${missing.length} of its ${stored.voters.length} voters (last seen at ${where})${fewer}. If they have changes that the running replicas lack, ${risk}`;
    if (!settings.isInspected)
      group.hooks.emit({ type: "storage", code: "queue-recovered", path: settings.storage?.path ?? "", message });
    return missing;
  }

  #change(to: Membership): void {
    if (textOf(to) !== textOf(this.#replication.consensus.list)) this.#replication.step({ type: "change", to });
  }

  #setCopies(copies: number): void {
    if (copies !== this.#replication.consensus.copies) this.#replication.step({ type: "copies", copies });
  }
}
