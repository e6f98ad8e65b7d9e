/**
 * Generates plans in which several processes change the same keys and settings while leaders fail and return. They test
 * that a confirmed call is never undone. Each call has its own payload, priority and delay, so a read or a run names
 * the call that it has seen.
 */
import { Dice } from "../common/dice.ts";
import { type Call, isKind, type Plan, type Slot, type Step } from "../common/plan.ts";
import { farMs } from "./client.ts";
import { Changes } from "./draw-changes.ts";
import { withContacts } from "./draw-contacts.ts";
import { type Cast, evenSplit, failovers, freeze, stall } from "./draw-failovers.ts";

/** Replicas start one after another, so that their order of succession is known. */
const staggerMs = 400;
/** All replicas have met by then. */
const setUpMs = 6_000;
/** An episode adds its jobs this long before its fault. */
const leadMs = 4_000;
/** After this long, a new leader has usually taken over. */
const takeoverMs = 8_000;
/** A job that fails when its episode begins expires after the takeover, and before the old leader returns. */
const keepFailed = { ageMs: 15_000 };

/** What a plan's calls are about. Each topic is left out at random, because one can hide the bugs of another. */
interface Topics {
  /** Whether all calls add, purge or count delayed jobs. The plan then has no other topic. */
  readonly backlog: boolean;
  readonly purges: boolean;
  readonly expiry: boolean;
  readonly pause: boolean;
  readonly settings: boolean;
  readonly schedules: boolean;
}

/** One fault with the calls around it. */
interface Episode {
  readonly number: number;
  readonly atMs: number;
  readonly forMs: number;
  readonly cast: Cast;
  /**
   * Whether the leader has no calls around the fault. A leader with an unconfirmed change waits for its followers
   * anyway, so only an idle one depends on its lease.
   */
  readonly isIdle: boolean;
}

/**
 * Most plans have three replicas and two copies. With four or five replicas and two copies, both sides of a partition
 * can continue.
 *
 * @param isStalling - whether each fault is a stall of the leader, for replicas that will be given `maxPauseMs`
 */
export function drawContentionPlan(randomSeed: number, { isStalling = false } = {}): Plan {
  const dice = new Dice(randomSeed * 613 + 41);
  const [count, copies] = dice.oneIn(3)
    ? dice.pick([
        [2, 2],
        [4, 2],
        [5, 2],
        [5, 2],
        [5, 3],
      ])
    : [3, 2];
  const canSplit = count >= 2 * copies;
  const [latencyMaxMs, syncMs] = [dice.pick([1, 2, 2, 5, 10]), dice.pick([1, 1, 5])];
  const slots = drawSlots(dice, count, syncMs);
  const backlog = !canSplit && dice.oneIn(7);
  const has = (): boolean => !backlog && dice.oneIn(canSplit ? 2 : 3);
  const topics = { backlog, purges: has(), expiry: has(), pause: has(), settings: has(), schedules: has() };
  const script = new Script(dice, topics, slots.length);
  const all = [...slots.keys()];
  let cast: Cast = { replicas: all.slice(0, count), clients: all.slice(count), callMs: 3 * latencyMaxMs + syncMs + 2 };
  let atMs = setUpMs + 2 * leadMs;
  for (let number = 0, episodes = dice.pick([1, 1, 2, 2, 3]); number < episodes; number++) {
    const forMs = dice.between(13_000, 18_000);
    const isIdle = !backlog && dice.oneIn(5);
    const failover = isIdle && dice.oneIn(2) ? freeze : dice.pick(failovers);
    const faults = (isStalling ? stall : canSplit && !dice.oneIn(4) ? evenSplit : failover)(dice, cast, forMs);
    script.steps.push(...faults.map((step) => ({ ...step, atMs: atMs + step.atMs })));
    script.play({ number, atMs, forMs, cast, isIdle });
    // A replica that restarts, or is left out for a stall, becomes the last in the order of succession.
    const restarted = faults
      .filter((step) => "downMs" in step || (isStalling && count > copies))
      .map(({ slot }) => slot);
    cast = { ...cast, replicas: [...cast.replicas.filter((slot) => !restarted.includes(slot)), ...restarted] };
    atMs += forMs + leadMs + dice.pick([3_000, 8_000]);
  }
  return withContacts({
    randomSeed,
    latencyMaxMs,
    ...(dice.oneIn(2) ? { seeds: 1, contacts: 0 } : { seeds: 0, contacts: count }),
    queue: { copies },
    features: { settings: topics.expiry ? { keepFailed } : {}, claims: false },
    slots,
    steps: script.steps.toSorted((one, other) => one.atMs - other.atMs),
  });
}

function drawSlots(dice: Dice, count: number, syncMs: number): Slot[] {
  const storage = dice.oneIn(5) ? ({ store: "memory" } as const) : ({ store: "directory", syncMs } as const);
  const replicas = Array.from({ length: count }, (_none, index) => ({
    concurrency: dice.pick([0, 2, 2]),
    startMs: index * staggerMs,
    ...storage,
  }));
  return [...replicas, ...dice.repeat(1, 2, (index) => ({ concurrency: index === 0 ? 2 : 0, startMs: staggerMs }))];
}

/** Collects the steps of one plan. */
class Script {
  readonly steps: Step[] = [];
  readonly #dice: Dice;
  readonly #topics: Topics;
  readonly #slots: number;
  readonly #changes: Changes;

  constructor(dice: Dice, topics: Topics, slots: number) {
    this.#dice = dice;
    this.#topics = topics;
    this.#slots = slots;
    this.#changes = new Changes(dice);
    if (topics.settings) this.#call(setUpMs, [this.#changes.configure()]);
    else if (topics.expiry) this.#call(setUpMs, [{ kind: "configure" }]);
    if (topics.schedules) this.#call(setUpMs, [this.#changes.schedule("kept")]);
    if (topics.backlog) this.#call(setUpMs, [{ kind: "add", times: 20, delayMs: farMs }]);
  }

  play(episode: Episode): void {
    const dice = this.#dice;
    const { atMs, forMs, cast } = episode;
    if (episode.isIdle) {
      this.#postpone(episode, false);
      if (this.#topics.expiry) this.#retry(episode);
      return;
    }
    const times = [
      ...dice.repeat(2, 3, () => atMs - dice.between(500, leadMs)),
      // The fault strikes while the leader applies, replicates or answers these calls.
      ...dice.repeat(4, 6, () => atMs - dice.between(-2, cast.callMs)),
      ...dice.repeat(1, 3, () => atMs + dice.between(0, 1_500)),
      ...dice.repeat(3, 5, () => atMs + dice.between(1_500, forMs)),
      ...dice.repeat(2, 4, () => atMs + forMs + dice.between(-20, dice.pick([20, 2_500]))),
    ];
    for (const time of times) this.#call(time, this.#drawCalls(episode));
    if (this.#topics.backlog) return;
    if (dice.oneIn(2)) this.#postpone(episode, dice.oneIn(2));
    if (dice.oneIn(3)) this.#replace(episode);
    if (this.#topics.expiry) this.#retry(episode);
    if (this.#topics.pause) this.#pause(episode);
  }

  /** A call, often followed by a read of its result. Some get a short timeout, which ends while no leader answers. */
  #drawCalls({ number }: Episode): Call[] {
    const [dice, changes] = [this.#dice, this.#changes];
    const { backlog, purges, settings, schedules } = this.#topics;
    const key = `hot-${number}-${dice.between(1, 2)}`;
    let calls: Call[] = [changes.onKey(key), { kind: "get", key }];
    if (backlog) calls = [changes.onBacklog(), { kind: "count", state: "delayed" }];
    else if (settings && dice.oneIn(4)) calls = [changes.onSettings(), { kind: "settings" }];
    else if (schedules && dice.oneIn(4)) calls = [changes.onSchedule("changed"), { kind: "schedules" }];
    else if (purges && dice.oneIn(8)) calls[0] = changes.purge();
    if (dice.oneIn(5)) calls[0] = { ...calls[0]!, callTimeoutMs: dice.pick([2_500, 6_000]) };
    return isKind(calls[0]!, calls[1]!.kind) || dice.oneIn(3) ? calls.slice(0, 1) : calls;
  }

  /** The new leader postpones a job that becomes due at the old leader. If contested, the old leader changes it too. */
  #postpone(episode: Episode, isContested: boolean): void {
    const { number, atMs, forMs, cast, isIdle } = episode;
    const [key, changes] = [`postponed-${number}`, this.#changes];
    // Starting a job is a change, after which a leader is no longer idle. So in half of the idle episodes, the job
    // never becomes due.
    const dueMs = isIdle && this.#dice.oneIn(2) ? changes.far() : this.#dice.between(takeoverMs + 2_000, forMs);
    this.#call(atMs - leadMs, [changes.add(key, { delayMs: leadMs + dueMs })]);
    this.#call(atMs + takeoverMs, [changes.update(key, changes.far())], this.#survivorOf(episode));
    if (isContested)
      for (const afterMs of [10, this.#dice.between(20, forMs)])
        this.#call(
          atMs + afterMs,
          [{ ...changes.update(key, leadMs + dueMs), callTimeoutMs: 2_500 }],
          cast.replicas[0],
        );
    // A frozen leader makes this call as it wakes, before it has heard of its successor.
    this.#call(atMs + forMs - 1, [{ kind: "get", key }], cast.replicas[0]);
    this.#call(atMs + forMs + 2_500, [{ kind: "get", key }]);
  }

  /** The leader replaces a job by one of several pages, and fails between the pages. It is also the caller. */
  #replace({ number, atMs, cast }: Episode): void {
    const [key, changes] = [`replaced-${number}`, this.#changes];
    this.#call(atMs - leadMs, [changes.add(key, { delayMs: changes.far() })]);
    this.#call(atMs - this.#dice.between(1, cast.callMs >> 1), [changes.largeReplacement(key)], cast.replicas[0]);
    this.#call(atMs + takeoverMs, [{ kind: "get", key }]);
  }

  /** The new leader retries a failed job while its retention ends at the old leader. */
  #retry(episode: Episode): void {
    const { number, atMs, forMs } = episode;
    const key = `retried-${number}`;
    this.#call(atMs - leadMs, [this.#changes.add(key, { refuses: true })]);
    this.#call(atMs + takeoverMs, [{ kind: "retry", key }], this.#survivorOf(episode));
    this.#call(atMs + forMs + 2_500, [{ kind: "get", key }]);
  }

  /** Jobs become due during a pause, which begins before the fault, with it, or under the new leader. */
  #pause(episode: Episode): void {
    const dice = this.#dice;
    const { number, atMs, forMs, cast } = episode;
    const afterMs = dice.pick([-leadMs, -dice.between(0, cast.callMs), takeoverMs, takeoverMs]);
    // With standbys, the first pause comes before the fault, because a standby that is cut off would not learn of it.
    const pauseMs = atMs + (number === 0 && cast.replicas.length > 3 ? -leadMs : afterMs);
    this.#call(atMs - leadMs, [{ kind: "add", times: 2, delayMs: leadMs + dice.between(takeoverMs + 2_000, forMs) }]);
    this.#call(pauseMs, [{ kind: "pause" }], this.#survivorOf(episode));
    for (const slot of [cast.replicas[0], cast.replicas.at(-1)])
      this.#call(atMs + takeoverMs + 2_000, [{ kind: "add" }], slot);
    this.#call(atMs + forMs + 2_500, [{ kind: "resume" }], cast.clients.at(-1));
  }

  /** A slot that most faults leave with the majority. */
  #survivorOf({ cast }: Episode): number {
    return this.#dice.pick([cast.replicas.at(-1)!, cast.clients.at(-1)!]);
  }

  /** One process makes these calls in turn. */
  #call(atMs: number, calls: readonly Call[], slot = this.#dice.between(0, this.#slots - 1)): void {
    this.steps.push({ atMs, slot, do: "calls", stages: calls.map((call) => [call]) });
  }
}
