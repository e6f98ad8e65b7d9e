/**
 * What a data directory does when its holder shuts down. It only says that it leaves, and waits. The leader then moves the
 * votes by its usual rules, and the announcements show when it has finished.
 */
import { isAtRest } from "../deployment/placement.ts";
import { type Host, mayLead, type Survey, stays } from "../deployment/survey.ts";
import { Condition } from "../queue/group/condition.ts";
import { undoAdvice } from "../queue/group/voter-shortage.ts";
import type { DirectoryView } from "./directory-view.ts";

/** Machines that are stopped together announce that within this time of each other. */
const togetherMs = 250;
/** How long the last voters wait for a new machine. Its process may have joined, and still be opening its files. */
const successorMs = 2_000;
/** How long a leader that gives up its files waits for another voter to lead. */
const passLeadMs = 2_000;
/** How long a standby that leaves waits for the leader to notice that. The leader may be stalled. */
const heardMs = 1_000;
/** How long an offer waits for the next step toward new voters. A supervisor may allow only 10 s for a shutdown. */
const offerStepMs = 8_000;
/** Busy machines make each change slow. This is the default timeout of a drain, which makes the same changes. */
const offerMaxMs = 25_000;
/** A process that still runs this long after its offer is not shutting down, and may vote again. */
const offerMs = 60_000;

/** The shutdown of one process of a directory. */
export class Departure {
  /** Whether the directory passes its vote on. */
  isDraining = false;
  /** Whether this process is about to give up the files, perhaps only to another process of the directory. */
  isExiting = false;
  readonly #directory: DirectoryView;
  /** Unlike the directory's condition, it lasts while the peer closes. */
  readonly #changes: Condition;
  #cancelOffer: (() => void) | undefined;
  #handingOver: Promise<void> | undefined;
  /** The directory's replica as it was last announced. It is remembered after its holder has closed or crashed. */
  #lastSeen: Host | undefined;

  constructor(directory: DirectoryView) {
    const { peer, hooks, announcements, requests } = directory;
    this.#directory = directory;
    this.#changes = new Condition(hooks.schedule);
    hooks.schedule.whenEnded(() => this.#changes.end());
    announcements.onChange(() => {
      this.#lastSeen = directory.replica ?? this.#lastSeen;
      this.changed();
    });
    requests.onChange(() => this.changed());
    peer.onDrain(() => this.handOverIfDraining());
    hooks.explainDrain(() => (this.#handingOver === undefined ? undefined : "the handover to other data directories"));
    hooks.onClose(async () => this.#reportKeptVote());
  }

  /** Whether the directory may be about to stop without a drain. */
  get isOffering(): boolean {
    return this.#cancelOffer !== undefined;
  }

  changed(): void {
    const { host, hooks, peer } = this.#directory;
    this.#changes.notify();
    // A draining process may get the files late, or be left as the last one of its directory.
    const isDue = hooks.hasDrainBegun && !hooks.isClosing && host?.state !== undefined && !this.isDraining;
    if (isDue && this.#handingOver === undefined && (!this.isExiting || this.#mustPassVote))
      peer.onDrain(() => this.handOverIfDraining());
  }

  /** Resolves when the deployment no longer depends on this process, or nothing more can be done about that. */
  handOverIfDraining(): Promise<void> | undefined {
    const { hooks, host } = this.#directory;
    if (!hooks.hasDrainBegun || host?.state === undefined) return undefined;
    this.#handingOver ??= Promise.resolve()
      .then(() => this.#handOver())
      .finally(() => {
        this.#handingOver = undefined;
      });
    return this.#handingOver;
  }

  /** Lets another voter lead, if there is one that stays. */
  async passLead(): Promise<void> {
    this.isExiting = true;
    this.#directory.host?.refresh();
    await this.#changes.until(() => {
      const { survey, announcements } = this.#directory;
      const { own } = announcements;
      return (
        own?.leadership === undefined ||
        !survey.hasMajority ||
        !survey.healthyVoters.some((one) => one !== own && mayLead(one))
      );
    }, passLeadMs);
  }

  /** Resolves once this process's replica is one of several, and does not lead. */
  whenFollowing(): Promise<unknown> {
    return this.#changes.until(() => {
      const { own } = this.#directory.announcements;
      return own !== undefined && own.leadership === undefined && own.voters.some(({ id }) => id !== own.id);
    });
  }

  /**
   * Offers the directory's vote to others, unless another of its processes stays. It is for a process that is probably
   * about to exit without a drain, and resolves within a bounded time.
   */
  async offer(): Promise<void> {
    const { hooks, host, announcements } = this.#directory;
    if (host === undefined || !this.#isLastProcess || !this.#hasStrangers) return;
    this.#openOffer();
    const { schedule } = hooks;
    const deadline = schedule.now + offerMaxMs;
    let isOver = false;
    const wait = async (): Promise<void> => {
      for (let hasChanged = true; hasChanged && !this.#isAtRest && schedule.now < deadline;) {
        const before = this.#progress;
        const isDue = (): boolean => this.#isAtRest || this.#progress !== before;
        hasChanged = await this.#changes.until(isDue, Math.min(offerStepMs, deadline - schedule.now));
      }
      if (!this.#changes.isEnded && !this.#isAtRest && this.#directory.survey.isVoter(announcements.own?.id))
        hooks.warn(
          "this data directory is still a voter, because the other machines were too slow to take its place. Keep its disk until hearsay queue status no longer lists it",
        );
      isOver = true;
    };
    void wait();
    // A plain `await` would hang in a test network whose time nobody advances.
    await schedule.runner.settle(() => isOver, Number.POSITIVE_INFINITY);
  }

  /** Does nothing during a drain. A long one would otherwise get the vote back, and end with it. */
  withdrawOffer(): void {
    if (!this.isOffering || this.#directory.hooks.hasDrainBegun) return;
    this.#cancelOffer!();
    this.#cancelOffer = undefined;
    this.#directory.host?.refresh();
  }

  #openOffer(): void {
    this.#cancelOffer?.();
    this.#cancelOffer = this.#directory.hooks.schedule.after(offerMs, () => this.withdrawOffer());
    this.#directory.host?.refresh();
  }

  /** Changes with each step toward new voters. To fill a learner takes several round trips, and so is a step of its own. */
  get #progress(): string {
    const { voters, hosts } = this.#directory.survey;
    return JSON.stringify([voters, hosts.filter(({ hasData }) => hasData).length]);
  }

  get #isLastProcess(): boolean {
    return this.#directory.siblings.every(({ isLeaving }) => isLeaving);
  }

  /** Whether any process outside the directory runs. Those inside can open the files themselves. */
  get #hasStrangers(): boolean {
    const { peer, siblings } = this.#directory;
    const present = peer.peers({ where: { status: ["alive", "suspect"], dialect: "native", isObserver: false } });
    return present.some(({ isSelf, id }) => !isSelf && !siblings.some((sibling) => sibling.id === id));
  }

  /**
   * Whether the directory must pass its vote on. If others could take it, that is so even while the directory has other
   * processes: those may be about to end too, and none of them would pass it on.
   */
  get #mustPassVote(): boolean {
    if (this.#isLastProcess && this.#hasStrangers) return true;
    const { survey, announcements } = this.#directory;
    if (!survey.isVoter(announcements.own?.id) || survey.hosts.length < 2) return false;
    const hasSpare = survey.hosts.some(({ id, isRetiring }) => !survey.isVoter(id) && !isRetiring);
    return hasSpare || survey.leadership?.hasShrunk === true;
  }

  /** Whether the leader has heard what this process has announced, as far as that matters, and has acted on it. */
  get #isAtRest(): boolean {
    const { survey, announcements, host } = this.#directory;
    const { own } = announcements;
    if (host === undefined || own === undefined || own.error !== undefined) return true;
    if (!own.isDraining === this.isDraining || !own.isOffering === this.isOffering) return false;
    if (!survey.hasMajority) return true;
    if (survey.leader === undefined || !survey.isVoter(own.id))
      return survey.leader !== undefined && !survey.leadership!.learners.includes(own.id);
    // A directory that has just started has yet to join.
    return isAtRest(survey) && !survey.kin.some((one) => one.history === undefined && one.error === undefined);
  }

  async #handOver(): Promise<void> {
    const directory = this.#directory;
    const { schedule, drainDeadline } = directory.hooks;
    const changes = this.#changes;
    const halfTimeAt = (schedule.now + drainDeadline) / 2;
    const halfLeftMs = (): number => Math.max(0, halfTimeAt - schedule.now);
    const ownId = (): string | undefined => directory.announcements.own?.id;
    const wait = async (isOver: () => boolean, maxMs: number): Promise<void> => {
      if (halfLeftMs() > 0) await changes.until(isOver, Math.min(maxMs, halfLeftMs()));
    };
    if (!this.#mustPassVote && directory.survey.voters.length > 0 && !directory.survey.isVoter(ownId())) {
      // The leader would prefer this standby to a new machine, although the directory's other processes may end next.
      this.#openOffer();
      await wait(() => this.#isHeard || this.#mustPassVote, heardMs);
      // A learner may get its vote all the same, and must then pass it on like any voter.
      await wait(() => !this.#isLearner || this.#mustPassVote, Number.POSITIVE_INFINITY);
    }
    if (!this.#mustPassVote) return await this.passLead();
    const hadCompany = directory.survey.voters.length > 1;
    this.isDraining = this.isExiting = true;
    directory.host?.refresh();
    await wait(() => this.#isHeard, heardMs);
    await changes.until(() => this.#isAtRest);
    // A voter that left at once could be missed by a majority that turns out to stop with it, and still has results to store.
    if (directory.survey.hasMajority && directory.survey.isVoter(ownId()))
      await changes.until(() => this.#isEndingMajority, Math.min(togetherMs, halfLeftMs()));
    // Voters can be replaced only while a majority of them still runs.
    if (this.#isEndingMajority) {
      await changes.until(
        () => !this.#isEndingMajority,
        Math.min(this.#mayGrow ? successorMs : togetherMs, halfLeftMs()),
      );
      await changes.until(() => this.#isAtRest);
    }
    await this.passLead();
    const awaited = (): "results" | "jobs" | undefined =>
      this.#isEndingMajority ? directory.survey.leadership?.awaits : undefined;
    // A result that comes later stays with its worker until a majority is back.
    await changes.until(() => awaited() === undefined, halfLeftMs());
    await changes.until(() => awaited() !== "results");
    await changes.until(() => this.#isAtRest);
    if (this.#isEndingMajority && !changes.isEnded) this.#reportLostMajority(directory.survey, hadCompany);
  }

  /**
   * Announcements lag behind the log, so a standby may have got a vote that they don't show yet. It knows only from an
   * announcement that the leader has made after hearing that the standby leaves.
   */
  get #isHeard(): boolean {
    const { survey, announcements } = this.#directory;
    const { own } = announcements;
    if (own === undefined || own.error !== undefined || !survey.hasMajority || survey.isVoter(own.id)) return true;
    return survey.leadership?.leaving?.includes(own.id) === true;
  }

  get #isLearner(): boolean {
    const { survey, announcements } = this.#directory;
    return survey.hasMajority && survey.leadership?.learners.some((id) => id === announcements.own?.id) === true;
  }

  get #isEndingMajority(): boolean {
    const { survey, announcements } = this.#directory;
    return survey.isMajorityLeaving && survey.isVoter(announcements.own?.id);
  }

  /** Whether some running peer may be about to announce a directory that could take a vote. */
  get #mayGrow(): boolean {
    const { peer, requests, announcements } = this.#directory;
    const isKnown = (id: string | undefined): boolean =>
      announcements.all.some((host) => host.peer === id) ||
      requests.processes.some((one) => one.id === id && one.isLeaving);
    return peer
      .peers({ where: { status: ["alive", "suspect"], dialect: "native", isObserver: false } })
      .some(({ id }) => !isKnown(id));
  }

  /**
   * Reports a drain that stops the queues for processes that keep running. They would only see their calls time out.
   *
   * @param hadCompany - whether there were other voters when the drain began. They may have passed their votes on since
   */
  #reportLostMajority(survey: Survey, hadCompany: boolean): void {
    const { requests, hooks, peer } = this.#directory;
    const undo = undoAdvice(
      survey.hosts.map((host) => ({ ...host, isDraining: host.isDraining === true, isVoter: survey.isVoter(host.id) })),
    );
    // A deployment with one voter is expected to stop with it, unless a retired directory could have taken its vote.
    if ((survey.voters.length === 1 && !hadCompany && undo === "") || !this.#isLastProcess) return;
    const isLeaving = (id: string): boolean =>
      id === peer.id || requests.processes.some((one) => one.id === id && one.isLeaving);
    const isUsed = (name: string): boolean =>
      requests.byQueue.get(name)?.some(({ id, use }) => use !== undefined && !isLeaving(id)) === true;
    if (!this.#directory.names.some(isUsed)) return;
    const message = `the queues and stores lose the majority of their voters with this shutdown, although other processes still use them. Their calls wait until a stopped voter is started again with its disk. ${undo}If ${undo ? "no voter" : "none"} returns, run: hearsay queue recover`;
    hooks.emit({ type: "storage", code: "majority-lost", path: hooks.dataDirectory!.path, message });
  }

  /**
   * Reports a drain that ends the directory's last process while the directory still votes. Only a holder passes the vote
   * on, so that happens if the holder has just closed or crashed.
   */
  #reportKeptVote(): void {
    const { hooks, siblings, survey, host } = this.#directory;
    const last = this.#lastSeen;
    if (!hooks.hasDrainBegun || hooks.schedule.isEnded || host !== undefined) return;
    if (last === undefined || last.isDraining || !last.voters.some(({ id }) => id === last.id)) return;
    // A holder that drains too will pass the vote on. One that closes withdraws its replica before it leaves the network.
    if (
      this.#directory.replica !== undefined ||
      siblings.some(({ process, isLeaving }) => process !== last.process && !isLeaving)
    )
      return;
    if (!survey.hosts.some((one) => stays(one) && !survey.isVoter(one.id))) return;
    const { path } = hooks.dataDirectory!;
    const message = `the data directory ${path} stops as a voter, although a standby could take its vote, because the process that held its files has not drained. Keep its disk until hearsay queue status no longer lists it. Before you remove a machine, run: hearsay queue retire`;
    hooks.emit({ type: "storage", code: "seats-kept", path, message });
  }
}
