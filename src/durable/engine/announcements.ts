/** The running replicas of a network, which announce themselves through presence. */
import { processName } from "../../peer/api/data-directory.ts";
import type { ExtensionHooks } from "../../peer/api/extension.ts";
import type { Presence, Present } from "../../peer/api/maps/shared-maps.ts";
import { json } from "../../peer/api/messages/payload.ts";
import type { Peer } from "../../peer/api/peer.ts";
import type { Writable } from "../../protocol/core/writable.ts";
import type { Host, HostTraits, ReplicaState } from "../deployment/survey.ts";
import { repeatDelayMs } from "../queue/group/condition.ts";

const presenceKey = "replica";

/** The value of a presence entry. */
export type Announcement = ReplicaState & HostTraits;

/** One peer's view of one presence list, and its own entry there. */
export class Announcements {
  readonly #writable: Writable<Announcements> = this;
  /** Whether the replicas from before this peer's start are known. */
  readonly isReady: boolean = false;
  /** Whether the list became ready only because the peer had found no other. Nothing tells it when it is complete. */
  readonly wasAlone: boolean = false;
  /** The replicas of other processes. */
  readonly others: readonly Host[] = [];
  /** This process's replica, if it has announced one. */
  readonly own: Host | undefined;
  /** What the presence list adds to this process's announcement. */
  readonly self: Pick<Host, "peer" | "process" | "address" | "zone">;
  readonly #hooks: ExtensionHooks;
  readonly #presence: Presence;
  readonly #listeners: (() => void)[] = [];
  readonly #stop: () => void;
  #text: string | undefined;

  constructor(peer: Peer, hooks: ExtensionHooks, list: string) {
    const state = hooks.peer(peer.id)!;
    this.self = { peer: peer.id, process: processName(state), address: state.address, zone: state.zone };
    this.#hooks = hooks;
    this.#presence = peer.presence(list);
    const updates = this.#presence.changes();
    this.#stop = () => void updates.return?.();
    // `ready` rejects only if the peer closes.
    this.#presence.ready().then(
      () => {
        this.#writable.wasAlone = peer.isAlone;
        return this.#watch(updates);
      },
      () => {},
    );
  }

  get all(): readonly Host[] {
    return this.own === undefined ? this.others : [this.own, ...this.others];
  }

  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** Sets this process's entry. Undefined withdraws it. */
  announce(value: Announcement | undefined): void {
    const text = JSON.stringify(value);
    if (text === this.#text) return;
    this.#text = text;
    this.#writable.own = value && { ...value, ...this.self };
    this.#track(value, 0);
    this.#notify();
  }

  end(): void {
    this.#listeners.length = 0;
    this.announce(undefined);
    this.#stop();
  }

  /** Full shared maps refuse the entry. The announcements for each queue are refused too, and report that. */
  #track(value: Announcement | undefined, earlierFailures: number): void {
    const { schedule } = this.#hooks;
    if (schedule.isEnded) return;
    try {
      if (value === undefined) this.#presence.untrack(presenceKey);
      else this.#presence.track(presenceKey, json(value));
    } catch {
      const text = this.#text;
      schedule.after(
        repeatDelayMs(earlierFailures),
        () => text === this.#text && this.#track(value, earlierFailures + 1),
      );
    }
  }

  async #watch(updates: AsyncIterable<unknown>): Promise<void> {
    this.#writable.isReady = true;
    this.#refresh();
    for await (const _ of updates) this.#refresh();
  }

  #refresh(): void {
    if (this.#hooks.schedule.isEnded) return;
    this.#writable.others = hostsIn(this.#presence).filter(({ process }) => process !== this.self.process);
    this.#notify();
  }

  #notify(): void {
    this.#hooks.schedule.runner.isolated(() => {
      for (const listener of this.#listeners) listener();
    });
  }
}

/** The replicas in a presence list. */
export function hostsIn(presence: Presence): Host[] {
  return presence.list().flatMap((entry) => hostOf(entry) ?? []);
}

/** Undefined if the entry is not an announcement. */
function hostOf(entry: Present): Host | undefined {
  try {
    const value = entry.json<Announcement>();
    const { id, address, zone } = entry.peer;
    const isValid = typeof value.id === "string" && Array.isArray(value.voters) && Array.isArray(value.services);
    return entry.key === presenceKey && isValid
      ? { ...value, peer: id!, process: processName(entry.peer), address, zone }
      : undefined;
  } catch {
    return undefined;
  }
}
