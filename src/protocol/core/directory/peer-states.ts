/** The member list as applications and member list queries see it: records, with this peer's own observations. */
import type { ClassicSide } from "../classic.ts";
import type { HealthChecker } from "../failure/health-checker.ts";
import type { Keepalive } from "../links/keepalive.ts";
import type { Neighbor, PeerId } from "../model/identity.ts";
import type { Message } from "../model/message.ts";
import { type PeerRecord, type PeerState, profileOf } from "../model/record.ts";
import { applicationTags, isObserver, isUndialable, stableNameOf, zoneOf } from "../model/reserved-tags.ts";
import type { Directory } from "./directory.ts";
import { entryOf, PageBudget, pageAfter, stateWithoutRecord } from "./page.ts";

interface Sources {
  readonly directory: Directory;
  readonly classic: ClassicSide;
  readonly neighbors: readonly Neighbor[];
  readonly healthChecker: HealthChecker;
  readonly keepalive: Keepalive;
  readonly topics: { isDraining(id: PeerId, epoch: number): boolean; tasksOf(id: PeerId): readonly string[] };
}

/** Builds {@link PeerState} snapshots, and answers member list queries. */
export class PeerStates {
  readonly #sources: Sources;
  readonly #rateLimit = new PageBudget();

  constructor(sources: Sources) {
    this.#sources = sources;
  }

  /** All peers in the member list, this one included, and the classic neighbors. */
  all(): readonly PeerState[] {
    const classic = new Map(this.#sources.classic.neighbors().map((neighbor) => [neighbor.address, neighbor]));
    const states: PeerState[] = [];
    for (const record of this.#sources.directory.table.records()) {
      states.push(this.stateOf(record));
      // A peer may have a record and also, for a while, a classic link. It is listed once.
      if (classic.size > 0 && this.#sources.directory.table.isPresent(record.id)) classic.delete(record.address);
    }
    return [...states, ...[...classic.values()].map(stateWithoutRecord)];
  }

  /** The reply to a request from a peer that is not a neighbor. Undefined if the request is invalid or rate-limited. */
  answer(now: number, message: Message): Message | undefined {
    if (message.type === "summary") return this.#sources.directory.table.summary;
    if (message.type !== "directory-request") return undefined;
    const classic = this.#sources.classic.neighbors().map(stateWithoutRecord);
    const known = [...this.#sources.directory.table.records(), ...classic];
    if (!this.#rateLimit.take(now, known.length)) return undefined;
    return pageAfter(known, message.after, (one) =>
      "status" in one ? entryOf(now, one) : entryOf(now, this.stateOf(one), this.#sources.topics.tasksOf(one.id)),
    );
  }

  of(id: PeerId): PeerState | undefined {
    const record = this.#sources.directory.table.get(id);
    return record && this.stateOf(record);
  }

  stateOf(record: PeerRecord): PeerState {
    const { directory, neighbors, healthChecker, keepalive, topics } = this.#sources;
    const { id, address, epoch, incarnation } = record;
    const neighbor = neighbors.find(({ contact }) => contact.id === id);
    const sighting = healthChecker.sightingOf(id);
    const stableName = stableNameOf(record);
    const zone = zoneOf(record);
    return {
      id,
      address,
      dialect: "native",
      status: directory.table.statusOf(id) ?? "dead",
      epoch,
      incarnation,
      ...profileOf(record),
      tags: applicationTags(record),
      since: directory.table.sinceOf(record),
      seenAt: neighbor === undefined ? sighting?.seenAt : keepalive.heardAt(neighbor),
      rttMs: (neighbor && keepalive.stateOf(neighbor).rttMs) ?? sighting?.rttMs,
      isSelf: id === directory.own.id,
      isObserver: isObserver(record),
      isDialable: !isUndialable(record),
      isDraining: topics.isDraining(id, epoch),
      ...(stableName !== undefined && { stableName }),
      ...(zone !== undefined && { zone }),
    };
  }
}
