/** A seed behind an admin endpoint. */

import { now } from "../../peer/net/platform/clock.ts";
import type { Address } from "../../protocol/core/model/address.ts";
import type { SeedEvent } from "../../protocol/seed/seed-core.ts";
import type { Seed } from "../../runtime/create-seed.ts";
import { nameless, peerRefOf } from "./peer-pages.ts";
import type { PeerRef, StreamEvent } from "./schemas.ts";
import { certificateFaults, type SeedPages, type Subject } from "./subject.ts";

/** Creates the admin endpoint's view of a running seed. */
export function seedPagesOf(seed: Seed, nameOf = nameless): SeedPages {
  return {
    who: peerRefOf({ id: undefined, address: seed.address }, nameOf),
    refusals: () => seed.refusals,
    registrations: () =>
      seed
        .registrations()
        .map(({ epoch, since, renewedAt, ...one }) => ({ ...peerRefOf(one, nameOf), epoch, since, renewedAt }))
        .sort((a, b) => (a.address < b.address ? -1 : 1)),
    config: () => ({ ...seed.config }),
  };
}

/**
 * Adapts a seed to the interface that the admin endpoint serves. The seed's owner passes its events on to
 * {@link event}.
 */
export class SeedSubject implements Subject {
  readonly kind = "seed";
  readonly #seed: Seed;
  readonly #pages: SeedPages;
  readonly #startedAt = now();
  readonly #listeners = new Set<(event: StreamEvent) => void>();
  #registrations = 0;
  #removals = 0;

  constructor(seed: Seed) {
    this.#seed = seed;
    this.#pages = seedPagesOf(seed);
  }

  event(event: SeedEvent): void {
    if (event.type === "registered") this.#registrations++;
    if (event.type === "removed" || event.type === "unregistered") this.#removals++;
    if (this.#listeners.size === 0) return;
    const streamed = registrationEvent(event, this.#pages.who);
    if (streamed === undefined) return;
    for (const emit of this.#listeners) emit(streamed);
  }

  self(): ReturnType<Subject["self"]> {
    const { address, network, isExposed, certificateExpiresAt = null } = this.#seed;
    const actions: [] = [];
    const who = { id: null, address, network, dialect: "mixed" as const, tags: {} };
    return { ...who, isExposed, certificateExpiresAt, startedAt: this.#startedAt, actions };
  }

  notReady(): string[] {
    return certificateFaults(this.#seed.certificateExpiresAt);
  }

  counters(): ReturnType<Subject["counters"]> {
    const { size: registered, connections } = this.#seed;
    const counts = { registered, connections, registrations: this.#registrations, removals: this.#removals };
    return { kind: "seed", at: now(), upMs: now() - this.#startedAt, ...counts };
  }

  peers(): [] {
    return [];
  }

  seeds(): SeedPages[] {
    return [this.#pages];
  }

  listen(emit: (event: StreamEvent) => void): () => void {
    this.#listeners.add(emit);
    return () => this.#listeners.delete(emit);
  }
}

/** An event of a seed, in the form of the stream; undefined for events that happen all the time. */
function registrationEvent(event: SeedEvent, seed: PeerRef): StreamEvent | undefined {
  const about = (address: Address) => ({
    type: "registration" as const,
    at: now(),
    seed,
    peer: { id: null, name: null, address },
  });
  switch (event.type) {
    case "registered":
      return { ...about(event.peer), change: "added", reason: null };
    case "removed":
      return { ...about(event.peer), change: "removed", reason: event.evidence };
    case "unregistered":
      return { ...about(event.peer), change: "removed", reason: "it left" };
    case "kept":
      return { ...about(event.peer), change: "kept", reason: null };
    case "credentials":
    case "duplicate-address":
      return { type: "notice", at: now(), observer: seed, code: event.type, text: event.message };
    default:
      return undefined;
  }
}
