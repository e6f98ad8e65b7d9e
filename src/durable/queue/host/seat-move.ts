/**
 * Waits until one queue can do without a retiring directory. Any process of that directory can wait: it sends `offer` in
 * the holder's name, and then reads the queue's status.
 */
import { HearsayError } from "../../../peer/api/errors.ts";
import type { ExtensionHooks } from "../../../peer/api/extension.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import { Endpoint } from "../endpoint/endpoint.ts";
import { repeatDelayMs } from "../group/condition.ts";
import type { Group } from "../group/group.ts";
import { isLasting, type ReplicaMember } from "../group/members.ts";
import { Requests } from "../group/storage-requests.ts";
import { isStore, titleOf } from "../model/store-name.ts";
import type { QueueStatus, VoterStatus } from "../types.ts";
import { statusOf } from "./seat-wait.ts";

/** How long a queue may have no machine to take a seat before the retirement fails. New ones may still be starting. */
const searchMs = 10_000;

/** What the wait needs of its directory. */
export interface LeavingDirectory {
  /** Whether the directory has a file of the queue that it has not left to other replicas. */
  keeps(queue: string): boolean;
  /** Why the holder can't store a queue. */
  errorOf(queue: string): string | undefined;
  /** Whether a peer is one of the directory's processes. */
  hasPeer(id: string): boolean;
}

/**
 * - `moving`: the leader or the holder has more to do.
 * - `stuck`: nothing changes unless a machine starts.
 * - `unneeded`: the queue does not work, and the directory has no seat that could help it.
 * - `free`: the queue works without the directory.
 */
type Finding =
  | { readonly state: "moving" | "stuck" | "unneeded"; readonly why: string; readonly advice?: string }
  | { readonly state: "free"; readonly why?: undefined; readonly advice?: undefined };

const moving = (why: string): Finding => ({ state: "moving", why });
const stuck = (why: string): Finding => ({ state: "stuck", why });
const filling = moving("is copying its data to the new voters");

/** The wait for one queue. */
export class SeatMove {
  readonly #peer: Peer;
  readonly #hooks: ExtensionHooks;
  readonly #queue: string;
  readonly #directory: LeavingDirectory;
  #why = "has not answered";

  constructor(peer: Peer, hooks: ExtensionHooks, queue: string, directory: LeavingDirectory) {
    this.#peer = peer;
    this.#hooks = hooks;
    this.#queue = queue;
    this.#directory = directory;
  }

  /** What it waits for, as a sentence. */
  get hindrance(): string {
    return `${titleOf(this.#queue)} ${this.#why}`;
  }

  /**
   * @param isWanted - is asked before each look at the queue
   * @returns the voters that continue the queue. Undefined if the wait is no longer wanted, or the file is gone
   * @throws HearsayError as a rejection: `failed` if no machine can take the seat; whatever `isWanted` throws
   */
  async run(isWanted: () => boolean): Promise<readonly VoterStatus[] | undefined> {
    const { schedule } = this.#hooks;
    const endpoint = Endpoint.acquire(this.#peer, this.#hooks, this.#queue);
    let before: { readonly key: string; readonly since: number } | undefined;
    try {
      for (let round = 0; isWanted() && this.#directory.keeps(this.#queue); round++) {
        const { state, why, advice = "", voters } = await this.#look(endpoint);
        const key = JSON.stringify([state, voters.map(({ id }) => id)]);
        // A status may show a list that is not confirmed yet, so the same result is needed twice. The leader's reply to
        // the `offer` between the two shows that the list is confirmed.
        if (state === "free" && key === before?.key) return voters;
        if (key !== before?.key) before = { key, since: schedule.now };
        this.#why = why ?? "is confirming its voters";
        const hasLasted = schedule.now - before.since >= searchMs;
        if (hasLasted && state === "unneeded") return voters;
        if (hasLasted && state === "stuck") throw new HearsayError("failed", this.hindrance + advice);
        await endpoint.group.changes.until(() => false, repeatDelayMs(state === "free" ? 0 : round));
      }
      return undefined;
    } finally {
      // The replica's own hold reports what goes wrong at its end.
      await endpoint.release().catch(() => {});
    }
  }

  async #look(endpoint: Endpoint): Promise<Finding & { readonly voters: readonly VoterStatus[] }> {
    const { group } = endpoint;
    const own = group.replicas.find(({ id, replica }) => replica.isRetiring && this.#directory.hasPeer(id));
    const error = own === undefined ? this.#directory.errorOf(this.#queue) : undefined;
    if (own === undefined && error === undefined)
      return { ...moving("waits for the process that holds its file"), voters: [] };
    const isAtRest = own === undefined || (await group.call(group.leader, { op: "offer", member: own.name }))?.ok;
    const status = group.leader && (await statusOf(endpoint));
    const voters = status?.voting?.voters ?? [];
    // The seat of a file that can't be opened shows as missing, until a standby has taken it.
    if (own === undefined && (voters.length === 0 || voters.some(({ isPresent }) => !isPresent)))
      return { ...stuck(`misses a voter, which may be this directory: ${error}`), voters };
    if (status === undefined) return { ...moving(`has not answered: ${group.explain(undefined)}`), voters };
    const finding = isAtRest ? judge(status, group, own) : filling;
    const isEarly = finding.state === "stuck" && this.#isBeingJoined(group);
    return { ...(isEarly ? moving("waits for a machine that is joining it") : finding), voters };
  }

  /** Whether a process stores the queue, but is no replica yet. It must first learn the members, which can take long. */
  #isBeingJoined({ members }: Group): boolean {
    const requests = Requests.of(this.#peer, this.#hooks).byQueue.get(this.#queue) ?? [];
    return requests.some(({ id, stored }) => stored && !members.some((one) => one.id === id && one.replica));
  }
}

/** Judges whether a queue still needs the directory. Call it only once the leader has finished changing the voters. */
function judge(status: QueueStatus, group: Group, own: ReplicaMember | undefined): Finding {
  const { voting, copies, replicas, missingCopies } = status;
  if (own !== undefined && !replicas.some(({ id }) => id === own.id)) return moving("has not met this directory yet");
  const isSeated = ({ address }: ReplicaMember): boolean =>
    voting?.voters.some((voter) => voter.isPresent && voter.address === address) ?? true;
  if (missingCopies > 0 && (voting?.needsMajority ? !voting.hasMajority : replicas.length < copies))
    return { state: own && isSeated(own) ? "stuck" : "unneeded", why: `is unavailable: ${group.explain(undefined)}` };
  if (replicas.some(({ awaitsSeat }) => awaitsSeat)) return filling;
  const retiring = group.replicas.filter(({ replica }) => replica.isRetiring);
  // A seat that has only moved to another retiring directory would still be lost when the two stop.
  const seated = retiring.filter(isSeated);
  if (seated.length === 0 && missingCopies === 0 && group.replicas.filter(isLasting).length >= copies)
    return { state: "free" };
  // With one copy, the only seat is the leader's, and moves when the next leader has been filled.
  if (copies === 1 && replicas.some(({ role, isSynced }) => role === "follower" && !isSynced)) return filling;
  const other = seated.find(({ name }) => name !== own?.name);
  const whose = other === undefined ? "this one's place" : `the seat at ${other.address}, which is retiring too`;
  const undo = retiring.some(({ name }) => name !== own?.name) ? ", or undo the retirement of one that stays" : "";
  const survives = other === undefined && (voting?.failuresTolerated ?? 0) > 0;
  const kind = isStore(group.queue) ? "store" : "queue";
  const otherwise = survives
    ? `. If you stop this one all the same, the ${kind} keeps running with a missing voter`
    : "";
  const advice = `. Start one with the same service and an empty data directory${undo}${otherwise}`;
  return { state: "stuck", why: `has no machine that can take ${whose}`, advice };
}
