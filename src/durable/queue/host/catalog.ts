/**
 * A data directory's copy of a catalog, and its changes to it. `model/catalog-entry.ts` says what a catalog is.
 *
 * Every directory has all entries, because standbys get labels too. But its copy may be outdated, so each change names
 * the value that it replaces, and the catalog's leader compares the two.
 *
 * Specification: docs/internals/protocol/queues.md, "Founding".
 */
import { HearsayError } from "../../../peer/api/errors.ts";
import type { ExtensionHooks } from "../../../peer/api/extension.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import { Endpoint } from "../endpoint/endpoint.ts";
import type { Group } from "../group/group.ts";
import { labelOf } from "../model/catalog-entry.ts";
import type { Store } from "../model/store.ts";
import type { StoredQueues } from "./stored-queues.ts";

/** The timeout of a call to a catalog. A failover is over sooner, and the caller then tries again. */
const callMs = 5_000;

/** One catalog, as the holder of a data directory reads and changes it. */
export class Catalog {
  readonly #peer: Peer;
  readonly #hooks: ExtensionHooks;
  readonly #queues: StoredQueues;
  readonly #name: string;

  constructor(peer: Peer, hooks: ExtensionHooks, queues: StoredQueues, name: string) {
    this.#peer = peer;
    this.#hooks = hooks;
    this.#queues = queues;
    this.#name = name;
  }

  /** The directory's copy. Undefined until its file is open. */
  get store(): Store | undefined {
    return this.#queues.get(this.#name)?.replica?.store;
  }

  /** The catalog's members. Undefined until its file is open. */
  get group(): Group | undefined {
    return this.#queues.get(this.#name)?.group;
  }

  /** Whether the catalog has been founded, and no shortage of voters or copies is known. */
  get isAvailable(): boolean {
    const { leader, replicas = [] } = this.group ?? {};
    const hasReplicas = leader?.replica.shortage === undefined && replicas.length >= (leader?.replica.copies ?? 1);
    return hasReplicas && this.store!.voters.voters.length > 0;
  }

  /**
   * Sets or deletes a queue's entry, if it still has the value `before`.
   *
   * @returns whether a majority has confirmed the change. Undefined if the outcome is unknown
   */
  async replace(queue: string, before: string | undefined, after: string | undefined): Promise<boolean | undefined> {
    const label = labelOf(queue);
    const condition = before === undefined ? { unlessLabel: label } : { ifLabel: [label, before] as const };
    const args = { labels: { [label]: after ?? null }, ...condition };
    const result = await this.#call(({ client }) => client.command({}, "configure", args, { waitMs: callMs }));
    return result && result.value!.existed.includes(label) === (before !== undefined);
  }

  /** Continues the catalog with the directories that are running. It does nothing while a majority is among them. */
  async recover(copies: number | undefined): Promise<void> {
    await this.#call(({ client }) => client.recover({}, { copies, waitMs: callMs }));
  }

  /** @returns undefined if the call is refused, or times out */
  async #call<Result>(call: (endpoint: Endpoint) => Promise<Result>): Promise<Result | undefined> {
    // A closing peer ends its queues one by one, and can't open the catalog again for those that are left.
    if (this.group?.changes.isEnded !== false) return undefined;
    const endpoint = Endpoint.acquire(this.#peer, this.#hooks, this.#name);
    try {
      return await call(endpoint);
    } catch (error) {
      if (error instanceof HearsayError) return undefined;
      throw error;
    } finally {
      // The replica's own hold reports what goes wrong at its end.
      await endpoint.release().catch(() => {});
    }
  }
}
