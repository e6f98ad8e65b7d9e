/**
 * During a partition, each side finds an owner for a run, and each owner grants it. This file keeps the run to one side,
 * by the same rule as `Peer.elect`: with `atLeast` by the consent of that many coordinators, and otherwise on several
 * machines by a key in the store.
 */

import type { Peer, PeerId, Presence } from "../../../index.ts";
import { type ExtensionHooks, extensionKey } from "../../../peer/api/extension.ts";
import { checkedCount } from "../../../peer/api/options/limits.ts";

/** Longest wait for the store or for consent. A process that is cut off for longer skips the run. */
const waitMs = 60_000;
/**
 * The same before this process has ever reached the store. New machines wait for the first one, which runs the tasks
 * without claims until it restarts to join them. They must not repeat those runs afterwards.
 */
const firstWaitMs = 5_000;
/** How long the store keeps the claim to a run. It outlasts that wait, and the usual differences between clocks. */
const claimTtlMs = 600_000;

/** What a guard needs from its coordinator. */
export interface GuardSources {
  readonly peer: Peer;
  readonly atLeast: number | undefined;
  /** The peers that have a coordinator, this one included. */
  deciders(): readonly PeerId[];
  /** Proposes this process for a run. @returns the first process that the decider has heard of for it */
  propose(key: string, to: PeerId, timeoutMs: number): Promise<string | undefined>;
}

/** The checks before and after the owner's decision. */
export class RunGuard {
  readonly #sources: GuardSources;
  /** Undefined with the option `atLeast`, and for a stand-in of a peer. */
  readonly #exclusion: ExtensionHooks["exclusion"] | undefined;

  /** @throws HearsayError `bad-option` */
  constructor(sources: GuardSources) {
    const { peer, atLeast } = sources;
    this.#sources = sources;
    if (atLeast !== undefined) checkedCount("atLeast", atLeast);
    else this.#exclusion = (peer as { [extensionKey]?: ExtensionHooks })[extensionKey]?.exclusion;
    this.#exclusion?.require("a task of node-cron", "HearsayRunCoordinator");
  }

  /** A coordinator is not told its tasks in advance, so it competes with every other one. Ends with the peer. */
  async follow(deciders: Presence): Promise<void> {
    if (this.#exclusion === undefined) return;
    this.#exclusion.watchCompetitors(({ id }) => this.#sources.deciders().includes(id));
    for await (const _change of deciders.changes()) this.#exclusion.invalidate();
  }

  /**
   * Whether to ask for a run. A process that can't reach the store must not, because it could win the run and not claim
   * it. False if the run has been claimed, or if the peer begins to drain.
   *
   * @throws HearsayError as a rejection, if the store does not answer
   */
  async mayAsk(key: string): Promise<boolean> {
    if (!this.#exclusion?.usesStore) return true;
    const signal = this.#exclusion.leaving;
    try {
      const store = await this.#exclusion.store();
      return (
        (await store.get(claimOf(key), { waitMs: this.#exclusion.hasBeenReachable ? waitMs : firstWaitMs, signal }))
          .version === 0
      );
    } catch (error) {
      if (signal.aborted) return false;
      throw error;
    }
  }

  /**
   * Whether the run that an owner has granted to this process may begin.
   *
   * @throws as a rejection, if the store or too many coordinators do not answer
   */
  async confirm(key: string): Promise<boolean> {
    const { peer, atLeast = 1 } = this.#sources;
    if (atLeast > 1) return this.#findConsent(key, atLeast);
    if (!this.#exclusion?.usesStore) return true;
    const store = await this.#exclusion.store();
    return (await store.set(claimOf(key), peer.id, { ifVersion: 0, ttlMs: claimTtlMs, waitMs })) !== undefined;
  }

  /** Each coordinator consents to one process for a run, so only one process can find a majority. */
  async #findConsent(key: string, atLeast: number): Promise<boolean> {
    const { peer, deciders, propose } = this.#sources;
    const { promise: isEnough, resolve } = Promise.withResolvers<true>();
    let consents = 0;
    const all = Promise.all(
      deciders().map(async (id) => {
        const runner = await propose(key, id, waitMs);
        if (runner === peer.id && ++consents === atLeast) resolve(true);
        return runner;
      }),
    );
    if (await Promise.race([isEnough, all.then(() => consents >= atLeast)])) return true;
    if ((await all).filter((runner) => runner !== undefined).length >= atLeast) return false;
    throw new Error(
      `${key} is skipped here, because fewer than ${atLeast} processes with a coordinator are in contact`,
    );
  }
}

function claimOf(key: string): string {
  return `node-cron/${key}`;
}
