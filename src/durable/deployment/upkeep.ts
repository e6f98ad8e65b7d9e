/** What a leader does for the deployment as a whole: it keeps the resources, the settings and the voters as they should be. */
import { isDeepStrictEqual } from "node:util";
import type { Input, Runtime, View, Wish } from "./channel.ts";
import type { DeploymentClock } from "./clock.ts";
import { askedCopiesOf, severalCopies, wishedCopies } from "./copies.ts";
import { deploymentResource } from "./entry.ts";
import { isAtRest, nextMembers, wantedVoters } from "./placement.ts";
import type { RaftDriver } from "./raft-driver.ts";
import { type DeploymentChange, encodeDeploymentChange } from "./replicated-state.ts";
import type { Settings, VoterRecord } from "./resources.ts";
import { majorityOf, mayLead, type Survey } from "./survey.ts";

/**
 * How long a voter must be missing before the next one that leaves passes its vote to the last. Only the time tells a
 * shutdown of three machines from a deployment of two that once had a third. Safety does not depend on it.
 */
const shrunkAfterMs = 600_000;
/**
 * How long a new deployment takes no call while it gathers its voters. If the first two served, the crash of either would
 * stop it although a third was running. The wait is short, because a directory may be stalled.
 */
const gatherMs = 1_000;
/**
 * How long an erased name stays after its last process has closed it. If that process crashed before the other replicas
 * had heard of the close, the next leader would otherwise create the name again.
 */
const dropAfterMs = 250;
const votersMin = 3;

/** What the upkeep needs of its replica. */
export interface UpkeepParts {
  readonly driver: RaftDriver;
  readonly clock: DeploymentClock;
  readonly runtime: Runtime;
  readonly wishes: ReadonlyMap<string, Wish>;
  run(code: () => void): void;
  /** Asks for another {@link Upkeep.review}. */
  changed(): void;
}

/** Whether a process has the name open. Otherwise it is forgotten once it is erased. */
export function isInUse(wish: Wish | undefined): boolean {
  return wish !== undefined && !wish.isUnused;
}

/** The duties of one term. */
export class Upkeep {
  /** Set by a recovery, until the settings have it. */
  operatorsCopies: number | undefined;
  readonly #parts: UpkeepParts;
  /** The names whose wish or state has changed since they were looked at. */
  readonly #names: Set<string>;
  /** The names with a change that is not applied yet. The settings have the empty name. */
  readonly #proposed = new Set<string>();
  /** The answers to `locate` that are still owed. */
  readonly #locating = new Set<(home?: string) => void>();
  /** The erased names that no process uses, each with its timer until it may be dropped. */
  readonly #unused = new Map<string, { isDue: boolean; cancel(): void }>();
  #isGathering: boolean;
  #hasShrunk = false;
  /** What the `copies` of the resources depend on besides their wishes, as of the last review. */
  #company = "";
  /** The members that the last review has called for, if they differ from Raft's. */
  #plan: { readonly survey: Survey; readonly wanted: readonly string[] } | undefined;
  #timer: { readonly at: number; cancel(): void } | undefined;
  readonly #cancelGathering: (() => void) | undefined;

  constructor(parts: UpkeepParts) {
    const { driver, wishes, runtime, run, changed } = parts;
    const { byName } = driver.state.resources;
    this.#parts = parts;
    this.#names = new Set([...wishes.keys(), ...byName.keys()]);
    this.#isGathering = byName.size === 0;
    const endGathering = (): void => {
      this.#isGathering = false;
      changed();
    };
    if (this.#isGathering) this.#cancelGathering = runtime.after(gatherMs, () => run(endGathering));
  }

  get hasShrunk(): boolean {
    return this.#hasShrunk;
  }

  /** Whether all that was decided so far has been applied. */
  get isSettled(): boolean {
    return this.#proposed.size === 0 && this.operatorsCopies === undefined;
  }

  /** Up to three voters, or as many as give the highest `copies` a majority. */
  get votersMax(): number {
    const { byId, settings } = this.#parts.driver.state.resources;
    let most = 0;
    for (const { row } of byId.values()) most = Math.max(most, askedCopiesOf(row, settings));
    return Math.max(votersMin, 2 * most - 1);
  }

  /** Looks at a name again in the next review. */
  touch(name: string): void {
    if (this.#names.size === 0) this.#parts.changed();
    this.#names.add(name);
  }

  /** Proposes what the announcements and the wishes call for. */
  review(survey: Survey, view: View): void {
    const { driver } = this.#parts;
    const isResting = isAtRest(survey);
    const isAlone = survey.kin.length === 1 && survey.voters.length === 1;
    const company = `${isAlone} ${survey.voters.length}`;
    if (company !== this.#company) for (const name of this.#parts.wishes.keys()) this.#names.add(name);
    this.#company = company;
    // An entry that can't be committed would only make this replica step down.
    if (survey.hasMajority) this.#reviewSettings(survey, view);
    // A directory that has just named this one as the first voter has yet to join it.
    this.#isGathering &&= !(isResting && survey.hosts.length === survey.kin.length);
    if (survey.hasMajority && !this.#isGathering) for (const name of this.#names) this.#reviewName(name, isAlone);
    const wanted = wantedVoters(survey);
    const isPlanned = survey.hasMajority && (!isResting || driver.raft.members.learners.length > 0);
    this.#plan = isPlanned ? { survey, wanted } : undefined;
    if (isResting) this.#passLead(survey);
  }

  /** Makes the next change of the members once Raft allows it, as when a learner has caught up. */
  step(): boolean {
    const { driver } = this.#parts;
    const { raft } = driver;
    if (this.#plan === undefined || raft.isChangePending || !raft.acceptsProposals) return false;
    const { survey, wanted } = this.#plan;
    const next = nextMembers(survey, raft.members.voters, wanted, (learner) => raft.isCaughtUp(learner));
    if (isDeepStrictEqual(next, raft.members) || !driver.changeMembers(next)) return false;
    // The next plan needs announcements that show this change.
    this.#plan = undefined;
    return true;
  }

  /** Proposes a change of one name, unless another is on its way. The caller then asks again after the next review. */
  change(change: DeploymentChange & { readonly name: string }): void {
    if (!this.#proposed.has(change.name)) this.#propose(change.name, change);
  }

  /** Stores the home of a name. @param own - the ID of this deployment */
  locate(
    { name, home, replaces }: Extract<Input, { type: "locate" }>,
    own: string,
    answer: (home?: string) => void,
  ): void {
    const { driver } = this.#parts;
    this.#locating.add(answer);
    driver.propose(deploymentResource, encodeDeploymentChange({ type: "locate", name, home, replaces }), () => {
      const { byName, homes } = driver.state.resources;
      if (this.#locating.delete(answer)) answer(byName.has(name) ? own : homes.get(name)?.home);
    });
  }

  end(): void {
    for (const answer of this.#locating) answer();
    this.#locating.clear();
    for (const { cancel } of this.#unused.values()) cancel();
    this.#cancelGathering?.();
    this.#timer?.cancel();
  }

  #propose(key: string, change: DeploymentChange): void {
    this.#proposed.add(key);
    this.#parts.driver.propose(deploymentResource, encodeDeploymentChange(change), () => {
      this.#proposed.delete(key);
      this.#parts.changed();
    });
  }

  #reviewName(name: string, isAlone: boolean): void {
    if (this.#proposed.has(name)) return;
    this.#names.delete(name);
    const { state } = this.#parts.driver;
    const resource = state.resources.byName.get(name);
    const wish = this.#parts.wishes.get(name);
    if (resource !== undefined && !isInUse(wish) && state.serviceOf(name)[1].isErased(resource))
      return void this.#dropWhenDue(name);
    this.#unused.get(name)?.cancel();
    this.#unused.delete(name);
    if (resource === undefined && (!wish?.mayCreate || wish.needsClaim)) return;
    const limits = wish?.limits ?? {};
    const { copies, raisedCopies } = wishedCopies(
      resource?.row.copies,
      wish,
      this.#parts.driver.members.voters.length,
      isAlone,
    );
    const isCurrent =
      resource !== undefined &&
      resource.row.copies === copies &&
      resource.row.raisedCopies === raisedCopies &&
      resource.limits.maxJobs === limits.maxJobs &&
      resource.limits.maxBytes === limits.maxBytes;
    if (!isCurrent) this.#propose(name, { type: "configure", name, limits, copies, raisedCopies });
  }

  #dropWhenDue(name: string): void {
    const { runtime, run } = this.#parts;
    const ring = (): void => {
      unused.isDue = true;
      this.touch(name);
    };
    const unused = this.#unused.getOrInsertComputed(name, () => ({
      isDue: false,
      cancel: runtime.after(dropAfterMs, () => run(ring)),
    }));
    if (!unused.isDue) return;
    this.#unused.delete(name);
    this.#propose(name, { type: "drop", name });
  }

  #reviewSettings(survey: Survey, view: View): void {
    const { resources } = this.#parts.driver.state;
    const { settings } = resources;
    const voters = this.#voterRecords(survey);
    const running = survey.kin.filter((one) => !one.error && !view.predecessors?.includes(one.process)).length;
    const copies = view.hasContacts || running > 1 ? severalCopies : settings.copies;
    const highest = (this.votersMax + 1) / 2;
    const copiesMax = this.operatorsCopies ?? settings.copiesMax;
    const isEveryVoterKnown = survey.healthyVoters.length === survey.voters.length;
    const next: Settings = {
      version: Math.max(
        settings.version,
        isEveryVoterKnown ? Math.min(...survey.healthyVoters.map((one) => one.version)) : 0,
      ),
      spaceBytes: spaceOf(survey, resources.usedBytes),
      copies,
      copiesMax: copiesMax !== undefined && running > copiesMax && running >= highest ? undefined : copiesMax,
      voters,
    };
    this.#watchAbsence(voters);
    if (this.#proposed.has("")) return;
    this.operatorsCopies = undefined;
    const keys = Object.keys(next) as (keyof Settings)[];
    if (keys.some((key) => JSON.stringify(next[key]) !== JSON.stringify(settings[key])))
      this.#propose("", { type: "settings", settings: next });
  }

  #voterRecords(survey: Survey): Record<string, VoterRecord> {
    const { clock, driver } = this.#parts;
    const stored = driver.state.resources.settings.voters;
    // A learner's address must be known before it votes, because the deployment may stop in the very next moment.
    const { voters, learners } = driver.raft.members;
    const latest = [...voters, ...learners].flatMap((id) => survey.hostOf(id) ?? []);
    const recordOf = (id: string, address: string): VoterRecord =>
      survey.isHealthy(id) ? { address } : { address, absentSince: stored[id]?.absentSince ?? clock.now };
    const members = [...latest, ...survey.voters].sort((one, other) => (one.id < other.id ? -1 : 1));
    return Object.fromEntries(members.map(({ id, address }) => [id, recordOf(id, address)]));
  }

  #watchAbsence(voters: Record<string, VoterRecord>): void {
    const { clock, driver, runtime, run, changed } = this.#parts;
    const ids = driver.members.voters;
    const at = Math.min(...ids.map((id) => voters[id]?.absentSince ?? Number.POSITIVE_INFINITY)) + shrunkAfterMs;
    const hasShrunk = ids.length < votersMin || at <= clock.now;
    if (hasShrunk !== this.#hasShrunk) changed();
    this.#hasShrunk = hasShrunk;
    if (this.#timer?.at === at) return;
    this.#timer?.cancel();
    const ring = (): void => {
      this.#timer = undefined;
      changed();
    };
    const isAwaited = !hasShrunk && Number.isFinite(at);
    this.#timer = isAwaited ? { at, cancel: runtime.after(at - clock.now, () => run(ring)) } : undefined;
  }

  /** A leader that is about to stop lets another voter lead first, so that no call waits for an election. */
  #passLead(survey: Survey): void {
    const { raft } = this.#parts.driver;
    const own = survey.hostOf(raft.id);
    if (own === undefined || mayLead(own) || !raft.acceptsProposals) return;
    const heirs = survey.healthyVoters.filter((one) => one !== own && mayLead(one));
    const [heir] = heirs.sort((one, other) => raft.matchIndexOf(other.id) - raft.matchIndexOf(one.id));
    if (heir !== undefined && raft.isCaughtUp(heir.id)) raft.transferLeadership(heir.id);
  }
}

/**
 * The space of the smallest voter. A voter whose disk something else has filled can't even hold what is stored, and is
 * about to fail. It must not stop the others, if those are a majority.
 */
function spaceOf(survey: Survey, usedBytes: number): number {
  const spaces = survey.healthyVoters.map(({ spaceBytes }) => spaceBytes).sort((one, other) => other - one);
  const fitting = spaces.filter((bytes) => bytes > usedBytes).length;
  return spaces[Math.max(fitting, majorityOf(survey.voters)) - 1]!;
}
