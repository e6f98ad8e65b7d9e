/**
 * How the parts of a peer work together: which parts each event matters to.
 *
 * Parts put their events into an outbox. The peer has it drained after each input and after each timer. So a part has
 * returned before any of its events is handled, and handlers never run inside each other. The model is the outbox in
 * iroh-gossip's `proto/topic.rs`.
 */

import { saysUnresponsive } from "../failure/suspicion.js";
import { firstHand } from "../history/history.js";
import { broken } from "../invariant.js";
import type { DropReason } from "../membership/overlay.js";
import { failures } from "../membership/registration.js";
import type { Address } from "../model/address.js";
import type { Batch } from "../model/batch.js";
import type { Neighbor } from "../model/identity.js";
import { smallNetworkMax } from "../model/members.js";
import type { PeerRecord } from "../model/record.js";
import { isObserver, maxPauseMsOf, relaysOf, relaysTag } from "../model/reserved-tags.js";
import type { ComponentEvent, Components } from "./components.js";

type EventOf<Type extends ComponentEvent["type"]> = Extract<ComponentEvent, { type: Type }>;

/** Number of peers from the directory that are dialed when no other contact is left. */
const contactsInNeed = 8;

/** A chain of events, each caused by the one before, is a cycle at this length. Real chains have a few links. */
const chainMax = 10_000;

/** Passes the events of one peer's parts on. */
export class EventRouter {
  readonly #parts: Components;
  /** Events that were taken from the outbox, the next one last. */
  readonly #stack: ComponentEvent[] = [];
  /** For each of them, the length of the chain of events that has led to it. */
  readonly #depths: number[] = [];
  #addressFailure = "";

  constructor(parts: Components) {
    this.#parts = parts;
  }

  /**
   * Handles the events of the outbox in their order, each one's consequences before the next. For example, a batch
   * reaches the sequencer before the history takes the next one.
   *
   * It always ends. A cycle is a bug: it is reported, and cut by dropping consequences of one type until this call ends.
   */
  drain(now: number): void {
    const { outbox } = this.#parts;
    const stack = this.#stack;
    const depths = this.#depths;
    let depth = 0;
    let cyclic: ComponentEvent["type"][] | undefined;
    while (outbox.length > 0 || stack.length > 0) {
      while (outbox.length > 0) {
        stack.push(outbox.pop()!);
        depths.push(depth + 1);
      }
      const event = stack.pop()!;
      depth = depths.pop()!;
      if (depth > 1 && cyclic?.includes(event.type)) continue;
      this.#route(now, event);
      if (depth >= chainMax && outbox.length > 0) cyclic = [...(cyclic ?? []), event.type];
    }
    if (cyclic === undefined) return;
    const report = this.#parts.effects.brokenInvariant ?? broken;
    report(`one input does bounded work (endless loop of the event ${cyclic.join(", ")})`);
  }

  /** Gives up a neighbor. */
  drop(now: number, neighbor: Neighbor, reason: DropReason): void {
    const { links, overlay } = this.#parts;
    const connection = links.connectionOf(neighbor.link);
    if (reason === "silent") links.giveUp(connection);
    overlay.drop(now, neighbor, reason);
    if (reason !== "slow" && reason !== "silent") links.cut(connection);
  }

  #route(now: number, event: ComponentEvent): void {
    const parts = this.#parts;
    switch (event.type) {
      // Messages. The most frequent events come first.
      case "delivered":
        this.#arrived(now, event.batch, event.round, event.arrivedAt);
        break;
      case "first-hand":
        if (!parts.history.add(now, event.batch, 1, firstHand, event.ageMs)) parts.counters.duplicates++;
        else this.#arrived(now, event.batch, 1, now - event.ageMs);
        if (!event.isForAll) parts.plumtree.announce(now, event.batch);
        break;
      case "unretained":
        parts.counters[parts.own.has(event.batch) ? "published" : "delivered"] += event.batch.count;
        parts.effects.unretained?.(event.batch, event.arrivedAt);
        break;
      case "reader-confirmed":
        parts.publisher.confirmed(now, event.batch, event.readers);
        break;
      case "readers-have-room":
        parts.publisher.onCapacity(now);
        break;
      case "taken":
        parts.publisher.taken(now, event.neighbor, event.mark);
        break;
      // These matter only to the application.
      case "published":
      case "sent":
      case "send-failed":
      case "answered":
      case "unanswered":
      case "entry":
      case "caught-up":
      case "undialable":
      case "turned-away":
        parts.effects.notify(event);
        break;
      case "publish-failed": {
        const message = event.code === "alone" ? event.message + this.#whyAlone : event.message;
        parts.effects.notify({ ...event, message });
        break;
      }
      case "duplicate":
        parts.counters.duplicates++;
        break;
      case "relay":
        parts.plumtree.relay(now, event.id, event.tree, event.isFor);
        break;
      case "incomplete":
        parts.plumtree.announce(now, event);
        break;
      case "classic-message":
        if (!parts.history.has(event.batch)) parts.plumtree.publish(now, event.batch);
        break;

      // Repairs and the past
      case "served":
        parts.publisher.served(now, event.neighbor, event.batch);
        break;
      case "unconfirmed":
        parts.keepalive.probeNow(now, event.neighbor);
        break;
      case "gap":
        parts.counters.gaps += event.gap.count;
        parts.effects.notify({ type: "gap", ...event.gap });
        break;
      case "skipped":
        parts.sequencer.skipped(event.origin, event.epoch, event.frontier);
        break;
      case "held-collected":
        event.end(now);
        break;

      // Neighbors
      case "acked":
        this.#acked(now, event);
        break;
      case "doubted":
        parts.flapDamping.silent(now, event.neighbor);
        if (this.#mayBeIsolated) parts.suspicion.neighborFailed(now);
        parts.checker.check(now, event.neighbor.contact.id);
        break;
      case "confirmed-silent":
        parts.checker.confirm(now, event.neighbor.contact.id);
        break;
      case "silent":
      case "slow":
      case "misbehaved":
      case "unresponsive":
        this.drop(now, event.neighbor, event.type);
        break;
      case "was-away":
        parts.directory.wasAway(now, event.forMs);
        break;
      case "neighbor-up":
        this.#neighborUp(now, event.neighbor);
        break;
      case "neighbor-down":
        this.#neighborDown(now, event);
        break;

      // The way into the network
      case "registered": {
        const { seed, contacts, classic } = event;
        parts.effects.notify({ type: "registered", seed, contacts: contacts.length });
        parts.hasFoundNetwork ||= contacts.length === 0;
        parts.suspicion.connectivity.seedAnswered(now);
        parts.checker.seedAnswered(now);
        parts.overlay.meet(now, contacts);
        parts.directory.met(now, contacts);
        // A seed that was slow before may have been taken for a classic one.
        parts.classic.becameNative(now, seed);
        parts.classic.know(now, classic);
        parts.overlay.checkAlone(now);
        break;
      }
      case "seed-failed":
        parts.effects.notify(event);
        parts.overlay.checkAlone(now);
        break;
      case "classic-seed":
        parts.classic.registerWith(now, event.seed);
        break;
      case "seed-found":
        if (parts.registration.add(now, event.address)) parts.effects.notify(event);
        parts.overlay.search(now);
        break;
      case "own-id-seen":
        parts.overlay.identify(now, event.address);
        break;
      case "duplicate-identity":
        parts.effects.notify(event);
        break;
      case "peer-found":
        // A user has named this peer as a seed, in order to join through it.
        parts.overlay.meet(now, [event.contact]);
        break;
      case "may-be-native":
        // Not needed if a seed answers, because it knows more peers.
        if (parts.registration.answering === 0) parts.overlay.meetAddress(event.address);
        break;
      case "address-failed":
        this.#addressFailure = `; ${event.address} ${failures[event.reason]}`;
        break;
      case "mismatched":
        this.#addressFailure = `; ${event.address} belongs to the network ${JSON.stringify(event.theirs)}`;
        parts.effects.notify({ ...event, ours: parts.self.network });
        break;
      case "lonely":
        parts.registration.askAll(now);
        parts.overlay.fallBackOn(now, parts.directory.some(contactsInNeed));
        // The publishers that catching up has waited for may have ended since.
        if (parts.overlay.isAlone) parts.catchUp.alone(now);
        break;
      case "alone":
        parts.effects.notify({ ...event, message: `there is no other peer${this.#whyAlone}` });
        parts.publisher.alone(now);
        parts.state.alone(now);
        parts.catchUp.alone(now);
        parts.firstCopy?.alone(now);
        break;
      case "joined":
        if (!parts.holdsAll) parts.outbox.push({ type: "join-ended", isAlone: event.alone });
        break;
      case "join-ended":
        parts.topics.joined(now);
        parts.effects.notify({ type: "joined", alone: event.isAlone && !parts.classic.knowsPeers });
        break;
      case "separated":
        parts.overlay.call(now, event.contact);
        break;

      // A peer that can't be dialed
      case "accused-by":
        parts.dialability.accusedBy(now, event.accuser);
        break;
      case "dial-test-failed":
        parts.relays.start(now, event.witness);
        break;
      case "dial-test-passed":
        parts.relays.stop();
        this.#setRelays(now, undefined);
        break;
      case "relays-changed":
        this.#setRelays(now, event.relays);
        this.#callRelayIfAlone(now);
        break;

      // Failure detection
      case "dial-failed":
        parts.checker.dialFailed(now, event.contact, event.reason);
        break;
      case "heard-accusation":
        parts.suspicion.weigh(now, event.accusation, event.from);
        break;
      case "accused":
        parts.directory.accused(now, event);
        if (parts.neighbors.length === 0) parts.publisher.onCapacity(now);
        if (event.from !== undefined)
          parts.keepalive.accused(now, event.record.id, parts.config.directory.checkTimeoutMs);
        break;
      case "unclear":
        parts.checker.probe(now, event.record.id, { indirect: true });
        break;
      case "unheard":
        // With a long `probeIntervalMs`, healthy neighbors are quiet for as long.
        if (!this.#mayBeIsolated) break;
        parts.suspicion.connectivity.seedsAsked(now);
        parts.registration.probe(now);
        break;
      case "cleared":
        parts.directory.table.clear(now, event.record);
        break;
      case "died":
        this.#died(now, event);
        break;
      case "returned":
        parts.flapDamping.returned(now, event.neighbor, event.record, this.#wasUnresponsive(event.record));
        break;
      case "believed":
        parts.directory.accept(now, event.record, event.neighbor);
        // From now on, what it says about others counts too.
        parts.comparison.compare(event.neighbor);
        break;

      // The directory
      case "renewed":
        parts.watermarks.absence.heardOf(event.record.id, event.record.epoch);
        parts.suspicion.renewed(now, event.record, event.hasRestarted);
        if (event.hasRestarted) {
          parts.timing.delays.joined(now, event.record.id, parts.directory.table.present, now - parts.startedAt);
          parts.timing.delays.started(now, event.record.epoch);
          parts.fanout.moved(now);
          parts.flapDamping.restarted(event.record.id);
          if (parts.isDirectoryKnown) parts.fanout.subscriptionTimes.appeared(now, event.record.id);
        }
        parts.state.moved(now, event.record.id);
        this.#findWay(now, event);
        parts.sessions.resume(now, event.record);
        // A peer that comes back into a distrusted directory causes no `changed`.
        if (event.before === undefined) parts.topics.memberChanged(now, event.record.id);
        parts.topics.checkNeighbors(now);
        break;
      case "changed":
        this.#stir(now);
        parts.overlay.memberChanged(now, event.change, event.record);
        parts.fanout.moved(now);
        if (event.change === "join") this.#plantTree(now);
        parts.state.moved(now, event.record.id);
        parts.topics.memberChanged(now, event.record.id);
        this.#avoidRelay(event);
        if (event.change === "dead") parts.sessions.ended(now, event.record, "dead");
        else if (event.change === "leave") parts.sessions.ended(now, event.record, "left");
        if (event.record.id !== parts.self.contact.id) {
          parts.effects.notify({ type: event.change, peer: parts.states.stateOf(event.record) });
          parts.hasFoundNetwork ||= !isObserver(event.record);
        }
        if (event.change === "alive") parts.fanout.subscriptionTimes.appeared(now, event.record.id);
        else if (event.change === "dead" || event.change === "leave") {
          parts.fanout.subscriptionTimes.ended(event.record.id);
          this.#checkLastMember(now);
        }
        break;
      case "distrusted":
        parts.suspicion.clear();
        parts.topics.distrusted(now);
        parts.fanout.moved(now);
        break;
      case "differs":
        if (event.set === "directory") this.#stir(now);
        break;
      case "compared": {
        const { record, theirs } = event;
        const { directory, comparison } = parts;
        directory.compared(now, record, theirs, comparison.isOfNeighbor(theirs, directory.table.changedAt));
        if (directory.partitions.isLikely) parts.checker.hurry(now, 1);
        break;
      }

      // Who serves what
      case "topics-changed":
        parts.fanout.topicsChanged(now, event.id);
        break;
      case "mixed-changed":
        parts.fanout.mixedChanged(now);
        break;

      // Shared maps
      case "state-known":
        // Files may have brought entries that the neighbors lack.
        if (parts.state.size > 0)
          for (const neighbor of parts.neighbors) parts.comparison.compare(neighbor, ["entries"]);
        parts.effects.notify(event);
        break;

      // Direct messages
      case "direct":
        if (event.message.about === 0) parts.effects.notify(event);
        else parts.fanout.receiveRelayed(now, event.message);
        break;
      case "corresponds":
        parts.sessions.accept(now, event.link, event.contact, event.message);
        break;
      default:
        event satisfies never;
    }
  }

  #arrived(now: number, batch: Batch, round: number, arrivedAt: number): void {
    const parts = this.#parts;
    if (parts.own.has(batch)) parts.counters.published += batch.count;
    else parts.counters.delivered += batch.count;
    parts.classic.spread(now, batch, now - arrivedAt);
    parts.effects.arrived(batch, round, arrivedAt);
    parts.gaps.arrived(batch);
    if (!parts.catchUp.isDone) parts.catchUp.arrived(batch);
    parts.sequencer.arrived(now, batch, arrivedAt);
  }

  /**
   * The peer with the lowest id grows a tree once the network is too large for links between all. Otherwise each of the
   * first publishers would find no tree, and flood. With the straight way turned off, trees grow as in Plumtree.
   */
  #plantTree(now: number): void {
    const { directory, plumtree, fanout, self } = this.#parts;
    if (!fanout.isSmall || directory.table.present <= smallNetworkMax) return;
    plumtree.trees.plant(now, self.epoch, () => directory.partitions.hasLowestId);
  }

  #setRelays(now: number, relays: readonly Address[] | undefined): void {
    const { directory, links, registration } = this.#parts;
    directory.setRelays(now, relays);
    if (links.isUndialable === (relays !== undefined)) return;
    links.isUndialable = relays !== undefined;
    registration.renew(now);
  }

  /** Only neighbors spread the record with the relays, and the search for them may hang on peers that can't be dialed. */
  #callRelayIfAlone(now: number): void {
    const { overlay, relays } = this.#parts;
    if (overlay.neighbors.length === 0 && relays.first !== undefined) overlay.call(now, relays.first);
  }

  /** A peer that fails may be the relay of others. If it is frozen, nothing else ends the connections through it. */
  #avoidRelay({ change, record: { id, address } }: EventOf<"changed">): void {
    const { reverseDials, links, directory } = this.#parts;
    reverseDials.statusChanged(address, directory.table.statusOf(id) === "alive");
    if (change === "suspect" || change === "dead") links.relayFailed(address, change === "dead");
  }

  /** A new record may name another way to its peer. */
  #findWay(now: number, { record, before, hasRestarted }: EventOf<"renewed">): void {
    const { links, checker, reverseDials, relays } = this.#parts;
    const { id, epoch, address } = record;
    const hasMoved = !hasRestarted && before!.address !== address;
    if (hasMoved) links.cutFrom(id, epoch, before!.address);
    if (hasMoved || hasRestarted) checker.appeared(now, record);
    if (before?.tags[relaysTag] === record.tags[relaysTag] && !hasMoved) return;
    relays.doubt(now, id);
    reverseDials.outdate(now, id);
    if (relaysOf(record).length > 0) links.callInstead(id);
  }

  #neighborUp(now: number, neighbor: Neighbor): void {
    const parts = this.#parts;
    parts.neighbors.splice(neighbor.slot, 0, neighbor);
    this.#addressFailure = "";
    parts.firstCopy?.neighborUp(now, neighbor);
    parts.topics.neighborUp(neighbor, !parts.isDirectoryKnown);
    parts.keepalive.neighborUp(now, neighbor);
    parts.plumtree.neighborUp(neighbor);
    parts.fanout.moved(now);
    parts.repairSender.neighborUp(neighbor);
    parts.watermarks.neighborUp(now, neighbor);
    parts.effects.notify({ type: "link", neighbor: parts.keepalive.stateOf(neighbor) });
    parts.publisher.neighborUp(now);
    parts.directory.neighborUp(now, neighbor);
    parts.topics.checkNeighbors(now);
    parts.state.neighborUp(now, neighbor);
    const goesFirst = parts.gaps.isNew || !parts.state.isKnown || parts.self.contact.id < neighbor.contact.id;
    parts.comparison.neighborUp(now, neighbor, goesFirst);
    parts.catchUp.neighborUp(now, neighbor);
    parts.classic.becameNative(now, neighbor.contact.address);
    parts.dialability.neighborUp(now, neighbor);
    parts.relays.neighborUp(now, neighbor);
  }

  #neighborDown(now: number, { neighbor, how, reason }: EventOf<"neighbor-down">): void {
    const parts = this.#parts;
    parts.neighbors.splice(parts.neighbors.indexOf(neighbor), 1);
    const state = parts.keepalive.stateOf(neighbor);
    const isSilent = reason === "silent" || parts.keepalive.hasLostTouch(now, neighbor);
    const hasSpoken = how === "closed" || parts.keepalive.isUnresponsive(now, neighbor);
    parts.firstCopy?.neighborDown(neighbor);
    parts.keepalive.neighborDown(now, neighbor);
    parts.plumtree.neighborDown(now, neighbor);
    parts.fanout.moved(now);
    parts.repairSender.neighborDown(neighbor);
    parts.watermarks.neighborDown(now, neighbor, isSilent);
    parts.comparison.neighborDown(neighbor);
    parts.catchUp.neighborDown(neighbor);
    parts.topics.neighborDown(now, neighbor);
    parts.topics.checkNeighbors(now);
    parts.state.neighborDown(now, neighbor);
    parts.effects.notify({ type: "unlink", neighbor: state, reason });
    parts.publisher.neighborDown(now, neighbor);
    const record = parts.directory.table.get(neighbor.contact.id);
    parts.directory.neighborDown(now, neighbor, how === "parted");
    if (reason === "unresponsive" && record !== undefined) parts.suspicion.accuse(now, record, "unresponsive");
    else if (how !== "parted") parts.checker.check(now, neighbor.contact.id, hasSpoken);
    if (how !== "parted" && this.#mayBeIsolated) parts.suspicion.neighborFailed(now);
    if (parts.neighbors.length === 0) parts.registration.lastNeighborLost(now);
    this.#callRelayIfAlone(now);
    if (record?.epoch === neighbor.epoch) this.#checkLastMember(now);
  }

  /**
   * Ends the waits for another peer if this was the last one. The search for neighbors would find that out much later:
   * dials to the addresses of deleted machines only time out.
   */
  #checkLastMember(now: number): void {
    const { holdsAll, topics, directory, overlay, publisher, state } = this.#parts;
    const isLast = directory.table.present === 1 && !directory.own.hasLeft && overlay.neighbors.length === 0;
    if (!isLast || !holdsAll || !topics.knowsPeers) return;
    publisher.lastPeerEnded(now);
    state.flushes.lastPeerEnded();
    overlay.becomeAlone(now);
  }

  #acked(now: number, { neighbor, isInTime, askedAt }: EventOf<"acked">): void {
    const parts = this.#parts;
    parts.firstCopy?.acked(now, neighbor);
    parts.watermarks.confirmed(now, neighbor, askedAt);
    parts.repairSender.confirmed(now, neighbor, askedAt);
    parts.flapDamping.acked(now, neighbor, isInTime);
  }

  #died(now: number, { record, accusations }: EventOf<"died">): void {
    const parts = this.#parts;
    const { id } = record;
    parts.directory.table.bury(now, record, accusations);
    parts.flapDamping.died(now, id, this.#wasUnresponsive(record));
    // Only peers that noticed the death themselves report it to the seeds.
    if (accusations.some(({ accuser }) => accuser === parts.self.contact.id)) {
      parts.classic.reportDeath(now, record.address);
      parts.checker.hurry(now);
    }
    const neighbor = parts.neighbors.find(({ contact }) => contact.id === id);
    if (neighbor !== undefined && parts.keepalive.isUnresponsive(now, neighbor))
      parts.suspicion.accuse(now, record, "unresponsive");
  }

  /** Of a dead peer that was allowed to pause, that evidence says only that its machine could not be reached. */
  #wasUnresponsive(record: PeerRecord): boolean {
    const { directory } = this.#parts;
    const mayPause = maxPauseMsOf(record) > 0;
    return !mayPause && directory.table.accusationsOf(record.id).some(saysUnresponsive);
  }

  /** Only then are the seeds of use as witnesses. In a saturated fleet, a wakeup for each late neighbor would add load. */
  get #mayBeIsolated(): boolean {
    return this.#parts.neighbors.length <= 1 || this.#parts.keepalive.isIsolated;
  }

  /** The directory has changed, or differs from that of another peer. */
  #stir(now: number): void {
    const parts = this.#parts;
    parts.comparison.markActive(now);
    if (parts.stillness.markActive(now)) parts.checker.stirred(now);
  }

  /** What the last seed or given address did, to follow an error message. Empty if none failed. */
  get #whyAlone(): string {
    return this.#parts.registration.failure || this.#addressFailure;
  }
}
