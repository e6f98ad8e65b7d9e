/**
 * Keeps each name in one deployment, when named services share a network. That deployment is the name's *home*.
 *
 * Each leader stores the homes of the names that it sees elsewhere, so that it begins none of them again while their
 * service is down. Before it creates a name, it claims that name at the oldest deployment in reach, whose log orders such
 * claims. Deployments that can't reach each other may still both begin a name. When they meet, the later one gives way,
 * and imports its data into the earlier one.
 */
import { compareHistories } from "../deployment/history.ts";
import type { FoundingWait } from "../deployment/status.ts";
import { areKin, type Host, Survey } from "../deployment/survey.ts";
import { repeatDelayMs } from "../queue/group/condition.ts";
import { memberOf, queuePrefix } from "../queue/group/members.ts";
import type { DirectoryView } from "./directory-view.ts";

const claimTopic = "\u0001hearsay/homes";
const claimTimeoutMs = 2_000;
/** How long a new name waits for the directories of other services to begin their deployment, which may want it too. */
const startingMs = 1_000;
/** How long a home must have led without a name before that counts as deleted. It may have claimed it a moment ago. */
const absentMs = 3_000;

/** Asks a leader to store the home of a name, unless it knows another one than `replaces`. It answers with the home. */
interface Claim {
  readonly name: string;
  readonly home: string;
  readonly replaces?: string | undefined;
}

/** The names of other deployments, as one process of a directory deals with them. Only the leader's process acts. */
export class Homes {
  readonly #directory: DirectoryView;
  readonly #changed: (names: Iterable<string>) => void;
  /** The names that this deployment may create, because it has claimed them. */
  readonly #claimed = new Set<string>();
  readonly #claiming = new Set<string>();
  /** The deployments that an operator has given up, until they lead again. */
  readonly #givenUp = new Set<string>();
  /** The names that an operator has recovered, until their home is known. After a first start, only a claim tells it. */
  readonly #recovered = new Set<string>();
  /** By name, since when its home has led without it. */
  readonly #absentSince = new Map<string, number>();
  #cancelReview: (() => void) | undefined;
  #isWatching = false;

  /** @param changed - gets the names whose wish may be different now */
  constructor(directory: DirectoryView, changed: (names: Iterable<string>) => void) {
    const { hooks } = directory;
    this.#directory = directory;
    this.#changed = changed;
    hooks.answer(claimTopic, async ({ payload }) => {
      const { name, home, replaces } = JSON.parse(payload.toString()) as Claim;
      return Buffer.from(JSON.stringify({ home: await directory.host?.locate(name, home, replaces) }));
    });
  }

  /** Whether another deployment has a name, or may be about to. */
  isElsewhere(name: string): boolean {
    return this.#directory.host?.homes.has(name) === true || this.#announcersOf(name).length > 0;
  }

  /** Whether the deployment may create a name that its processes want. If that takes a claim, this makes it. */
  mayCreate(name: string): boolean {
    const { host } = this.#directory;
    if (host === undefined || host.names.has(name)) this.#claimed.delete(name);
    if (this.isElsewhere(name)) return false;
    if (host?.state?.leadership === undefined || host.names.has(name) || this.#strangers.length === 0) return true;
    if (!this.#claimed.has(name) && !this.#claiming.has(name)) void this.#claim(name);
    return this.#claimed.has(name);
  }

  /** Only a leader claims names. A replica that becomes one must not create those that it has wanted until then. */
  needsClaim(name: string): boolean {
    return this.#strangers.length > 0 && !this.#claimed.has(name);
  }

  /** What the calls of a name wait for, if its home is known and none of that deployment's replicas runs. */
  waitOf(name: string): FoundingWait | undefined {
    const isMissing = this.#directory.host?.homes.has(name) === true && this.#announcersOf(name).length === 0;
    return isMissing ? { cause: "elsewhere", addresses: [] } : undefined;
  }

  /** An operator says that the home of a name is gone for good. This deployment may then begin all names of that home. */
  async giveUp(name: string): Promise<void> {
    this.#recovered.add(name);
    await this.#forgetGivenUp();
  }

  /** Stores the homes that the announcements show, gives way to earlier names, and forgets the homes of deleted ones. */
  review(): void {
    const { host, peer, hooks } = this.#directory;
    if (host?.state?.leadership === undefined || hooks.isClosing || hooks.schedule.isEnded) return;
    const leaders = this.#strangers.filter((one) => this.#isLeading(one));
    for (const { history } of leaders) this.#givenUp.delete(history!.deployment);
    void this.#forgetGivenUp();
    if (leaders.length === 0) return void this.#absentSince.clear();
    this.#watch();
    const seen = new Map<string, string>();
    for (const entry of peer.presence(`${queuePrefix}*`).list()) {
      const leader = leaders.find((one) => one.peer === entry.peer.id);
      const replica = leader && memberOf(entry)?.replica;
      if (replica?.createdAt === undefined) continue;
      const [name, home] = [entry.map.slice(queuePrefix.length), leader!.history!.deployment];
      seen.set(name, home);
      const createdAt = host.names.get(name)?.createdAt ?? Number.NEGATIVE_INFINITY;
      if ((replica.createdAt - createdAt || (home < host.state.history!.deployment ? -1 : 1)) < 0)
        host.send({ type: "giveWay", name, home });
    }
    for (const [name, home] of seen)
      if (!host.names.has(name) && host.homes.get(name) !== home) void host.locate(name, home, host.homes.get(name));
    const { now } = hooks.schedule;
    const isAbsent = (name: string): boolean =>
      !seen.has(name) && leaders.some((one) => one.isListed && one.history!.deployment === host.homes.get(name));
    for (const name of this.#absentSince.keys()) if (!isAbsent(name)) this.#absentSince.delete(name);
    for (const [name, home] of host.homes) {
      if (!isAbsent(name)) continue;
      if (now - this.#absentSince.getOrInsert(name, now) >= absentMs) void host.locate(name, undefined, home);
      else this.#reviewAfter(absentMs);
    }
  }

  async #forgetGivenUp(): Promise<void> {
    const { host } = this.#directory;
    if (host === undefined) return;
    for (const name of this.#recovered) {
      if (this.waitOf(name) !== undefined) this.#givenUp.add(host.homes.get(name)!);
      if (host.homes.has(name) || host.names.has(name)) this.#recovered.delete(name);
    }
    if (this.#givenUp.size === 0) return;
    const lost = [...host.homes].filter(([, home]) => this.#givenUp.has(home));
    await Promise.all(lost.map(([name, home]) => host.locate(name, undefined, home)));
  }

  /** The replicas of other deployments, and the empty directories of other services. */
  get #strangers(): readonly Host[] {
    const { own, others } = this.#directory.announcements;
    return own === undefined ? [] : others.filter((one) => !areKin(one, own));
  }

  #isLeading(host: Host): boolean {
    if (host.leadership === undefined) return false;
    const { leader, hasMajority } = new Survey(this.#directory.announcements.others, host);
    return leader === host && hasMajority;
  }

  /** The replicas of other deployments that have a name. */
  #announcersOf(name: string): Host[] {
    const strangers = this.#strangers;
    // A closing peer can no longer look, so any of them may have it.
    if (strangers.length === 0 || this.#directory.hooks.isClosing) return [...strangers];
    const entries = this.#directory.peer.presence(queuePrefix + name).list();
    const has = ({ peer }: Host): boolean =>
      entries.some((entry) => entry.peer.id === peer && memberOf(entry)?.replica?.createdAt !== undefined);
    return strangers.filter(has);
  }

  /** A network with one deployment never follows the members of all its queues. */
  #watch(): void {
    if (this.#isWatching) return;
    this.#isWatching = true;
    const { peer, hooks } = this.#directory;
    const names = new Set<string>();
    const tell = hooks.schedule.once(() => {
      this.#changed([...names]);
      names.clear();
    });
    void (async () => {
      for await (const { map } of peer.presence(`${queuePrefix}*`).changes()) {
        names.add(map.slice(queuePrefix.length));
        tell();
      }
    })();
  }

  #reviewAfter(delayMs: number): void {
    this.#cancelReview ??= this.#directory.hooks.schedule.after(delayMs, () => {
      this.#cancelReview = undefined;
      this.review();
    });
  }

  async #claim(name: string): Promise<void> {
    const directory = this.#directory;
    const { changes, hooks, announcements } = directory;
    const isStarting = ({ history, leadership, error }: Host): boolean =>
      error === undefined &&
      leadership === undefined &&
      (history === undefined || history.startedAt > hooks.schedule.clockMs() - startingMs);
    this.#claiming.add(name);
    await changes.until(() => !this.#strangers.some(isStarting), startingMs);
    let replaces: string | undefined;
    for (let failures = 0; !changes.isEnded && announcements.own?.leadership !== undefined; failures++) {
      const { own } = announcements;
      const leaders = [own, ...this.#strangers.filter((one) => this.#isLeading(one))];
      const [oldest] = leaders.sort((one, other) => compareHistories(one.history!, other.history!));
      const claim: Claim = { name, home: own.history!.deployment, replaces };
      const payload = Buffer.from(JSON.stringify(claim));
      const answer = oldest === own ? undefined : await hooks.ask(oldest!.peer, claimTopic, payload, claimTimeoutMs);
      const home: string | undefined = oldest === own ? claim.home : answer && JSON.parse(answer.toString()).home;
      if (home === claim.home) this.#claimed.add(name);
      if (home !== undefined && this.#givenUp.has(home)) replaces = home;
      else if (home === claim.home || (home && (await directory.host?.locate(name, home, undefined)))) break;
      await changes.until(() => false, repeatDelayMs(failures));
    }
    this.#claiming.delete(name);
    this.#changed([name]);
  }
}
