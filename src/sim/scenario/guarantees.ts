/**
 * Checks the guarantees of the protocol against a run.
 *
 * Some guarantees are checked all the time: no message comes twice or out of order, and no running peer is declared
 * dead. Others are checked at the end, some time after the last fault: all peers have all messages or know which are
 * lost, all agree on the member list and the shared maps, the overlay is connected, and no limit is exceeded.
 */

import type { PeerConfig } from "../../protocol/core/config.ts";
import type { Envelope } from "../../protocol/core/model/batch.ts";
import type { PeerId } from "../../protocol/core/model/identity.ts";
import type { PeerEvent } from "../../protocol/core/peer-events.ts";
import { fieldsOf, type TraceLine } from "../trace/trace-lines.ts";
import { forgeryMarker } from "./forgeries.ts";
import { type OverloadMonitor, recoveryGraceMs } from "./overload-monitor.ts";
import { type ProcessKey, processKeyOf, type SimulatedPeer } from "./simulated-peer.ts";

/**
 * The name of a guarantee that is checked in a scenario.
 *
 * - Messages: `once`, `in order`, `all of it, or told`, `own name only`.
 * - Membership: `alive means alive`, `everyone agrees`, `overlay connected`, `bounded`.
 * - Shared maps: `latest is the same`, `presence is true`.
 * - Requests: `questions are answered`. Every request settles, answers match their requests, and none times out between
 *   healthy peers.
 * - Overload: `calm again`, which is checked only with `processors`.
 */
export type PromiseName =
  | "once"
  | "in order"
  | "all of it, or told"
  | "alive means alive"
  | "everyone agrees"
  | "bounded"
  | "own name only"
  | "overlay connected"
  | "latest is the same"
  | "presence is true"
  | "questions are answered"
  | "calm again";

/** A violated guarantee, with its evidence from the trace. */
export interface Violation {
  /** The guarantee that was violated. */
  readonly promise: PromiseName;
  /** What went wrong, in words. */
  readonly message: string;
  /** The two contradicting lines of the trace. A line shows an event, or a state that the monitor has read. */
  readonly lines: readonly [TraceLine, TraceLine];
}

/** Time without any fault after which no peer may be declared dead. */
export const calmNeededMs = 30_000;
/** Maximum number of violations that are kept. */
const violationsMax = 20;

/** Parts of the run that the monitor needs. */
export interface GuaranteeWorld {
  /** Virtual milliseconds since the start of the run. */
  readonly at: number;
  /** Whether packets are lost until the end of the run. */
  readonly isLossy: boolean;
  /** When the network's last fault ended, in milliseconds since 1970. */
  readonly calmSince: number;
  /** Like `calmSince`, but CPU overload does not count as a fault. */
  readonly faultlessSince?: number;
  /** Undefined unless CPU time is simulated. */
  readonly overloadMonitor?: OverloadMonitor | undefined;
  readonly now: number;
  /** All processes of peers so far. */
  readonly processes: readonly SimulatedPeer[];
  readonly mapWorkload: {
    /** The first violated guarantee of shared maps or requests. */
    violation(at: number, honest: readonly SimulatedPeer[], calmSince: number): Violation | undefined;
  };
  /** For unretained messages: the first violated guarantee, and the first thing that a subscriber still waits for. */
  readonly unretained?: Record<"violation" | "unsettled", (honest: readonly SimulatedPeer[]) => Violation | undefined>;
  write(line: TraceLine): void;
}

/** A peer whose member list is wrong about another peer. */
interface Disagreement {
  readonly peer: SimulatedPeer;
  readonly other: SimulatedPeer;
  readonly message: string;
  /** How long this may persist after the recovery period, in milliseconds. */
  readonly graceMs: number;
}

/** Two peers without a connection over the overlay. */
interface CutOff {
  readonly one: SimulatedPeer;
  readonly other: SimulatedPeer;
  readonly reached: number;
  readonly running: number;
}

/**
 * The grace period for a split overlay. A few random neighbors can form a closed group, which detects that and rejoins.
 */
const splitOverlayGraceMs = 60_000;
/**
 * The grace period for a peer that was unresponsive. Flap damping makes others wait longer each time before they
 * readmit it.
 */
const flapDampingGraceMs = 120_000;
/**
 * The grace period for a false suspicion. With packet loss, three unanswered probes in a row can happen, and the
 * suspect refutes only when the news reaches it.
 */
const suspectGraceMs = 20_000;
/**
 * The grace period for reporting lost unretained messages. A report needs a connection, and the redial backoff grows to
 * half a minute.
 */
const redialGraceMs = 20_000;

/** The grace period after a peer returns. It may know of lost messages, which the other peers need time to report. */
const lossReportGraceMs = 10_000;

/**
 * The grace period for a replayed record. A new peer knows of earlier deaths only second-hand, so such a record can
 * revive a dead peer in its member list. The new peer needs a round of health checks to correct that.
 */
const replayedGraceMs = 30_000;

/**
 * Checks a run, and collects violations.
 *
 * The final checks follow the recovery period, which is the scenario's `calmMs` without faults. Some backoffs in the
 * protocol can outlast it, so {@link graceMs} extends the run while one of them explains what is still wrong.
 */
export class GuaranteeMonitor {
  readonly violations: Violation[] = [];
  readonly #world: GuaranteeWorld;
  readonly #config: PeerConfig;
  readonly #promises: readonly PromiseName[] | undefined;
  /** Trace line of each publication, for later violations. */
  readonly #publishedAt = new Map<string, TraceLine>();
  readonly #backdatedMs = new Map<string, number>();
  /** How long after the recovery period the monitor first saw a running peer under suspicion. */
  #suspectAfterMs: number | undefined;
  /** How long after the recovery period the monitor last saw the peers disagree. */
  #disagreedAfterMs = 0;

  /** @param promises - the guarantees to check. Default: all */
  constructor(world: GuaranteeWorld, config: PeerConfig, promises?: readonly PromiseName[]) {
    this.#promises = promises;
    this.#world = world;
    this.#config = config;
  }

  /** Records that a peer has published a message. */
  published({ id, epoch }: SimulatedPeer, line: TraceLine): void {
    this.#publishedAt.set(`${id}/${epoch}/${line.seq}`, line);
  }

  /**
   * Records that a message's timestamp precedes its publication. That happens in a process that waits for the CPU,
   * because calls into it use the time of its overdue timer.
   */
  backdated({ id, epoch }: SimulatedPeer, seq: number, byMs: number): void {
    this.#backdatedMs.set(`${id}/${epoch}/${seq}`, byMs);
  }

  /** Checks a message that has arrived at a peer: it must be neither forged nor a duplicate. */
  arrived(peer: SimulatedPeer, envelope: Envelope): void {
    if (envelope.topic === forgeryMarker) {
      this.#reportBadDelivery(
        "own name only",
        `peer ${peer.number} was given the forged ${nameOf(envelope)}`,
        peer,
        envelope,
      );
    }
    const received = peer.received.getOrInsertComputed(processKeyOf(envelope), () => new Set<number>());
    if (received.has(envelope.seq))
      this.#reportBadDelivery("once", `peer ${peer.number} was given ${nameOf(envelope)} twice`, peer, envelope);
    received.add(envelope.seq);
  }

  /** Checks a message that is delivered to the application: it must be in order, and skipped messages need a `gap`. */
  ordered(peer: SimulatedPeer, envelope: Envelope): void {
    const key = processKeyOf(envelope);
    const before = peer.lastDeliveredSeq.get(key);
    const { seq } = envelope;
    peer.lastDeliveredSeq.set(key, seq);
    if (before !== undefined && seq <= before) {
      this.#reportBadDelivery(
        "in order",
        `peer ${peer.number} was given ${nameOf(envelope)} after #${before}`,
        peer,
        envelope,
      );
    }
    for (let missing = (before ?? seq - 1) + 1; missing < seq; missing++) {
      if (isGap(peer, key, missing)) continue;
      this.#reportBadDelivery(
        "all of it, or told",
        `peer ${peer.number} was given ${nameOf(envelope)}, and #${missing} not`,
        peer,
        envelope,
      );
      break;
    }
  }

  onEvent(peer: SimulatedPeer, event: PeerEvent): void {
    if (event.type === "caught-up") peer.hasReportedCaughtUp = true;
    else if (event.type === "gap") {
      const key = processKeyOf(event);
      peer.gaps.getOrInsertComputed(key, (): [number, number][] => []).push([event.first, event.last]);
      const origin = this.#world.processes.find(({ id, epoch }) => id === event.origin && epoch === event.epoch);
      // A hostile neighbor can advertise messages that don't exist. A peer that is catching up reports them as a gap,
      // which is harmless, because it still accepts those sequence numbers later.
      const wasAdvertised = !peer.hasReportedCaughtUp && this.#hasMisdeed("number-grabber");
      if (origin !== undefined && event.last > origin.published && !wasAdvertised)
        this.#reportForgery(peer, event, "gave up messages that were never published");
      if ([...(peer.received.get(key) ?? [])].some((seq) => event.first <= seq && seq <= event.last)) {
        const line = this.#line(peer, "gap", fieldsOf(event));
        const message = `peer ${peer.number} reports messages as lost that it was given`;
        this.#note({ promise: "all of it, or told", message, lines: [line, line] }, []);
      }
    } else if ("peer" in event && forgeryMarker in event.peer.tags)
      this.#reportForgery(peer, event, "believes a forged record");
    else if (event.type === "dead") this.#onDeclaredDead(peer, event.peer.id!, event.peer.epoch, fieldsOf(event));
  }

  /**
   * How long after the recovery period the peers may take to agree and to connect, in milliseconds.
   *
   * @param overdueMs - time since the end of the recovery period
   */
  graceMs(overdueMs: number, flowedMs = 0): number {
    const honest = this.#world.processes.filter((peer) => peer.isHonest);
    const isSplit = this.#cutOff(honest) !== undefined;
    let graceMs = this.#disagreement(honest)?.graceMs ?? 0;
    // Packet loss continues after the recovery period, so this grace starts when the monitor first sees a suspect.
    if (graceMs === suspectGraceMs) {
      this.#suspectAfterMs ??= overdueMs;
      graceMs += this.#suspectAfterMs;
    }
    if (this.#world.overloadMonitor?.isUnsettled) graceMs = Math.max(graceMs, recoveryGraceMs);
    if (graceMs > 0 || isSplit) this.#disagreedAfterMs = overdueMs;
    if (this.#world.unretained?.unsettled(honest) !== undefined)
      graceMs = Math.max(graceMs, Math.min(this.#disagreedAfterMs, flapDampingGraceMs) + redialGraceMs);
    // A peer that returns late brings news of losses, and others first ask their neighbors for these messages.
    if (this.#disagreedAfterMs > 0)
      graceMs = Math.max(graceMs, Math.min(this.#disagreedAfterMs, flapDampingGraceMs) + lossReportGraceMs);
    // A new peer waits for a message that no peer has until the hole times out, which may outlast the recovery period.
    // That timeout starts at the last message received.
    const holeMs = flowedMs + this.#config.reconcile.holeAfterMs;
    if (this.#notCaughtUp(honest) !== undefined) graceMs = Math.max(graceMs, holeMs);
    return Math.max(graceMs, isSplit ? splitOverlayGraceMs : 0);
  }

  /** Checks the guarantees that must hold at the end of a run. */
  end(): void {
    const { processes } = this.#world;
    const honest = processes.filter((peer) => peer.isHonest);
    const failedRecovery = this.#world.overloadMonitor?.failedRecovery();
    if (failedRecovery !== undefined) this.#note({ promise: "calm again", ...failedRecovery });
    this.#agreement(honest);
    this.#completeness(processes, honest);
    this.#catchingUp(honest);
    this.#connection(honest);
    this.#bounds(honest);
    const { at, now, calmSince, mapWorkload } = this.#world;
    const unshared = mapWorkload.violation(at, honest, calmSince - now + at);
    if (unshared !== undefined) this.#note(unshared);
    const unretained = this.#world.unretained?.violation(honest);
    if (unretained !== undefined) this.#note(unretained);
  }

  #hasMisdeed(misdeed: SimulatedPeer["misdeed"]): boolean {
    return this.#world.processes.some((peer) => peer.misdeed === misdeed);
  }

  #reportForgery(peer: SimulatedPeer, event: PeerEvent, what: string): void {
    const line = this.#line(peer, event.type, fieldsOf(event));
    this.#note({ promise: "own name only", message: `peer ${peer.number} ${what}`, lines: [line, line] }, []);
  }

  #onDeclaredDead(observer: SimulatedPeer, id: string, epoch: number, fields: object): void {
    const { processes, overloadMonitor } = this.#world;
    const subject = processes.find((peer) => peer.id === id && peer.epoch === epoch);
    if (subject === undefined || !subject.isHonest || !observer.isHonest) return;
    if (
      overloadMonitor === undefined
        ? !this.#wereCalm(subject, observer)
        : !this.#wereHealthy(subject, observer, overloadMonitor)
    )
      return;
    // Flap damping may keep a peer marked as dead after it was unresponsive. That is allowed if all peers agree.
    if (subject.seemedUnresponsive && this.#isDeadToAll(subject)) return;
    const first = this.#line(subject, "running", { since: subject.startedAt });
    // The run writes this line to the trace next, so `#note` must not write it too.
    const second = this.#line(observer, "dead", fields);
    const how =
      overloadMonitor === undefined
        ? `has run undisturbed for ${calmNeededMs / 1_000} s`
        : "is reachable, and not starved";
    const message = `peer ${observer.number} says that peer ${subject.number} is dead, which ${how}`;
    this.#note({ promise: "alive means alive", message, lines: [first, second] }, [first]);
  }

  #wereCalm(subject: SimulatedPeer, observer: SimulatedPeer): boolean {
    const { now, calmSince } = this.#world;
    return now - Math.max(subject.calmSince, observer.calmSince, calmSince) >= calmNeededMs;
  }

  /**
   * Whether both peers were healthy enough for a false death to be a violation, in a run with simulated CPU time. These
   * runs test startup load, so it does not excuse a false death. Other load does only if it starves one of the two
   * peers. Two cases are more lenient: a lagging peer can't refute a false accuser in time, and an undialable peer
   * depends on the health of its relays.
   */
  #wereHealthy(subject: SimulatedPeer, observer: SimulatedPeer, overloadMonitor: OverloadMonitor): boolean {
    const { at, now, processes, calmSince, faultlessSince = calmSince } = this.#world;
    for (const peer of processes) overloadMonitor.checkStarvation(peer);
    const longAgo = now - calmNeededMs;
    const isHealthy = (peer: SimulatedPeer) => peer.calmSince <= Math.max(peer.startedAt, longAgo);
    const needsRelays = subject.core.self.testsAddress === true && !processes.every(isHealthy);
    if (needsRelays || this.#hasMisdeed("false-accuser")) return this.#wereCalm(subject, observer);
    return faultlessSince <= Math.max(now - at, longAgo) && isHealthy(subject) && isHealthy(observer);
  }

  #isDeadToAll(subject: SimulatedPeer): boolean {
    const { processes } = this.#world;
    return processes.every(
      (peer) => peer === subject || !peer.isHonest || peer.core.peer(subject.id)?.status === "dead",
    );
  }

  #agreement(honest: readonly SimulatedPeer[]): void {
    const found = this.#disagreement(honest);
    if (found === undefined) return;
    const { peer, other, message } = found;
    const running = this.#line(other, other.isUp ? "running" : "ended", {});
    const status = peer.core.peer(other.id)?.status ?? "unknown";
    const believed = this.#line(peer, "directory", { subject: other.id, address: other.address, status });
    this.#note({ promise: "everyone agrees", message, lines: [running, believed] });
  }

  /** Finds a wrong entry in a member list, preferring entries that have no grace period. */
  #disagreement(honest: readonly SimulatedPeer[]): Disagreement | undefined {
    const there = new Map(this.#world.processes.filter((peer) => peer.isUp).map((peer) => [peer.id as string, peer]));
    let excusable: Disagreement | undefined;
    for (const peer of honest) {
      const alive = new Set<string>();
      for (const { id, status } of peer.core.peers()) if (status === "alive" && id !== undefined) alive.add(id);
      for (const [id, other] of there) {
        // Any view of a corrupted peer is allowed.
        if (other.misdeed !== undefined || alive.has(id)) continue;
        // A peer that was unresponsive may still be marked as dead, provided that all other peers agree.
        if (other.seemedUnresponsive && this.#isDeadToAll(other)) continue;
        const status = peer.core.peer(other.id)?.status ?? "unknown";
        // With `directory: "neighbors"`, a peer is not expected to know all other peers.
        if (status === "unknown" && this.#config.directory.directory === "neighbors") continue;
        // A false accuser keeps raising new suspicions, so a suspect is not a violation.
        if (status === "suspect" && this.#hasMisdeed("false-accuser")) continue;
        const message = `peer ${peer.number} takes peer ${other.number}, which runs, for ${status}`;
        const graceMs = other.seemedUnresponsive
          ? flapDampingGraceMs
          : status === "suspect" && this.#world.isLossy
            ? suspectGraceMs
            : 0;
        if (graceMs === 0) return { peer, other, message, graceMs };
        excusable ??= { peer, other, message, graceMs };
      }
      for (const id of alive) {
        if (there.has(id)) continue;
        const gone = this.#world.processes.findLast((one) => one.id === id);
        const message = `peer ${peer.number} takes peer ${gone?.number ?? id}, which does not run, for alive`;
        const isReplayed = this.#hasMisdeed("replayer") && peer.startedAt > (gone?.startedAt ?? peer.startedAt);
        if (!isReplayed) return { peer, other: gone ?? peer, message, graceMs: 0 };
        excusable ??= { peer, other: gone ?? peer, message, graceMs: replayedGraceMs };
      }
    }
    return excusable;
  }

  /**
   * Every peer must have all messages that the network still retains, or know that they are lost. This applies to
   * messages that a neighbor or half of the peers retain. If only one distant peer still has a message, no neighbor can
   * know of it.
   */
  #completeness(processes: readonly SimulatedPeer[], honest: readonly SimulatedPeer[]): void {
    const kept = new Map<ProcessKey, Map<number, SimulatedPeer[]>>();
    for (const peer of honest) {
      for (const batch of peer.core.retained("any")) {
        const seqs = kept.getOrInsertComputed(processKeyOf(batch), () => new Map<number, SimulatedPeer[]>());
        for (const { seq } of batch.messages) seqs.getOrInsertComputed(seq, () => []).push(peer);
      }
    }
    const corrupt = new Set(
      processes.filter(({ misdeed }) => misdeed !== undefined).map((peer) => `${peer.id}/${peer.epoch}`),
    );
    for (const peer of honest) {
      let neighbors: Set<PeerId | undefined> | undefined;
      for (const [key, seqs] of kept) {
        if (corrupt.has(key)) continue;
        for (const [seq, keepers] of seqs) {
          if (peer.received.get(key)?.has(seq) || isGap(peer, key, seq)) continue;
          neighbors ??= new Set(peer.core.neighbors().map(({ id }) => id));
          const keeper = keepers.find(({ id }) => neighbors!.has(id)) ?? keepers[0]!;
          if (!neighbors.has(keeper.id) && 2 * keepers.length < honest.length) continue;
          const [origin, epoch] = key.split("/");
          const lacking = this.#line(peer, "lacks", { origin, epoch: Number(epoch), seq, keeper: keeper.number });
          const message = `peer ${peer.number} has neither #${seq} of ${key} nor a word of it, and peer ${keeper.number} keeps it`;
          this.#reportWithPublication("all of it, or told", message, `${key}/${seq}`, lacking);
          return;
        }
      }
    }
    this.#silentLoss(honest, (key, seq) => !corrupt.has(key) && !kept.get(key)?.has(seq));
  }

  /**
   * Checks messages that no peer retains any longer. If a running peer received such a message, every peer that was
   * running when it was published must have either received it or reported a gap.
   */
  #silentLoss(honest: readonly SimulatedPeer[], isDropped: (key: ProcessKey, seq: number) => boolean): void {
    const { at, now, processes } = this.#world;
    const jumpedMs = processes.reduce((sum, peer) => sum + peer.jumpedMs, 0);
    for (const [name, published] of this.#publishedAt) {
      const [origin, epoch] = name.split("/");
      const key = `${origin}/${epoch}`;
      const seq = Number(published.seq);
      const has = (peer: SimulatedPeer) => peer.received.get(key)?.has(seq);
      if (!isDropped(key, seq) || !honest.some(has)) continue;
      const publishedAt = now - at + published.at - jumpedMs - (this.#backdatedMs.get(name) ?? 0);
      const peer = honest.find(
        (one) => one.startedAt < publishedAt && !has(one) && !isGap(one, key, seq) && !this.#awaits(one, key, seq),
      );
      if (peer === undefined) continue;
      const lacking = this.#line(peer, "lacks", { origin, epoch: Number(epoch), seq });
      const message = `peer ${peer.number} has neither #${seq} of ${key} nor a word of it, and nobody keeps it`;
      this.#reportWithPublication("all of it, or told", message, name, lacking);
      return;
    }
  }

  /**
   * Whether a message lies in a hole that has not timed out yet. If only a distant peer had the message, that timeout
   * can outlast the recovery period.
   */
  #awaits({ core, process: { core: clock } }: SimulatedPeer, key: ProcessKey, seq: number): boolean {
    const epoch = core.inspection.inventory().find((one) => processKeyOf(one) === key);
    if (epoch === undefined || seq <= epoch.contiguous || seq > epoch.last) return false;
    return this.#world.now + clock.aheadMs - epoch.heardAt < this.#config.reconcile.holeAfterMs + lossReportGraceMs;
  }

  /**
   * The first peer that has not caught up. Hostile neighbors that list messages and never send them can delay that
   * beyond a run, so they turn this check off.
   */
  #notCaughtUp(honest: readonly SimulatedPeer[]): SimulatedPeer | undefined {
    if (this.#hasMisdeed("number-grabber") || this.#hasMisdeed("silent-relay")) return undefined;
    return honest.find(({ core }) => !core.isCaughtUp);
  }

  #catchingUp(honest: readonly SimulatedPeer[]): void {
    const peer = this.#notCaughtUp(honest);
    if (peer === undefined) return;
    const lines = [this.#line(peer, "running", { since: peer.startedAt }), this.#neighbors(peer)] as const;
    this.#note({ promise: "all of it, or told", message: `peer ${peer.number} has never caught up`, lines });
  }

  #connection(honest: readonly SimulatedPeer[]): void {
    const cutOff = this.#cutOff(honest);
    if (cutOff === undefined) return;
    const { one, other, reached, running } = cutOff;
    this.#note({
      promise: "overlay connected",
      message: `no way leads from peer ${one.number} to peer ${other.number}: ${reached} of ${running} hang together`,
      lines: [this.#neighbors(one), this.#neighbors(other)],
    });
  }

  /** Two peers without a connection over the overlay. Undefined if all are connected. */
  #cutOff(honest: readonly SimulatedPeer[]): CutOff | undefined {
    if (honest.length < 2) return undefined;
    // Corrupted peers still connect others.
    const running = this.#world.processes.filter(({ isUp }) => isUp);
    const byId = new Map(running.map((peer) => [peer.id as string, peer]));
    const one = honest[0]!;
    const reached = new Set<SimulatedPeer>([one]);
    for (const peer of reached) {
      for (const { id } of peer.core.neighbors()) {
        const next = id === undefined ? undefined : byId.get(id);
        if (next !== undefined) reached.add(next);
      }
    }
    const other = honest.find((peer) => !reached.has(peer));
    return other === undefined ? undefined : { one, other, reached: reached.size, running: running.length };
  }

  #bounds(honest: readonly SimulatedPeer[]): void {
    const { history, overlay } = this.#config;
    for (const peer of this.#world.processes) {
      if (peer.brokenInvariant === undefined) continue;
      const line = this.#line(peer, "bounds", {});
      const message = `peer ${peer.number} has broken an invariant: ${peer.brokenInvariant}`;
      this.#note({ promise: "bounded", message, lines: [line, line] });
    }
    for (const peer of honest) {
      const batches = peer.core.retained("any");
      // The last batch of each epoch may stay beyond the limit.
      const kept = batches.length - new Set(batches.map(processKeyOf)).size;
      const neighbors = peer.core.neighbors().filter(({ dialect }) => dialect === "native").length;
      const found =
        kept > history.retainedMax
          ? `keeps ${kept} messages, of at most ${history.retainedMax}`
          : neighbors > overlay.activeViewMax
            ? `has ${neighbors} neighbors, of at most ${overlay.activeViewMax}`
            : undefined;
      if (found === undefined) continue;
      const line = this.#line(peer, "bounds", { kept, neighbors });
      this.#note({ promise: "bounded", message: `peer ${peer.number} ${found}`, lines: [line, line] });
      return;
    }
  }

  #reportBadDelivery(promise: PromiseName, message: string, peer: SimulatedPeer, envelope: Envelope): void {
    const { origin, epoch, seq } = envelope;
    const given = this.#line(peer, "given", { origin, epoch, seq });
    this.#reportWithPublication(promise, message, `${origin}/${epoch}/${seq}`, given);
  }

  /** Reports a violation, with the line of the publication if there is one. */
  #reportWithPublication(promise: PromiseName, message: string, key: string, seen: TraceLine): void {
    const published = this.#publishedAt.get(key);
    // The message was never published, so a corrupted peer has made it up.
    if (published === undefined) this.#note({ promise, message, lines: [seen, seen] }, [seen]);
    else this.#note({ promise, message, lines: [published, seen] }, [seen]);
  }

  /** @param seen - lines of the violation that are not in the trace yet */
  #note(violation: Violation, seen: readonly TraceLine[] = violation.lines): void {
    if (this.#promises?.includes(violation.promise) === false || this.violations.length >= violationsMax) return;
    this.violations.push(violation);
    for (const line of new Set(seen)) this.#world.write(line);
  }

  /** A trace line with the neighbors of a peer: native ones by number, classic ones by address. */
  #neighbors(peer: SimulatedPeer): TraceLine {
    const numbers = new Map(
      this.#world.processes.filter(({ isUp }) => isUp).map(({ id, number }) => [id as string, number]),
    );
    const all = peer.core.neighbors();
    const neighbors = all.flatMap(({ id }) => (id === undefined ? [] : [numbers.get(id) ?? id]));
    const classic = all.filter(({ id }) => id === undefined).map(({ address }) => address);
    return this.#line(peer, "neighbors", { neighbors, ...(classic.length === 0 ? {} : { classic }) });
  }

  #line({ number }: SimulatedPeer, event: string, fields: object): TraceLine {
    return { at: this.#world.at, peer: number, event, ...fields };
  }
}

function nameOf({ origin, seq }: Envelope): string {
  return `#${seq} of ${origin.slice(0, 8)}`;
}

function isGap(peer: SimulatedPeer, key: ProcessKey, seq: number): boolean {
  return peer.gaps.get(key)?.some(([first, last]) => first <= seq && seq <= last) ?? false;
}
