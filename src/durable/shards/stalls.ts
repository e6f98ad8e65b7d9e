/**
 * Tells which hosts of `serve` have stalled for so long that their shards move. The failure detector waits for a
 * process's `maxPauseMs`, because a wrong verdict would run its jobs and tasks twice. A second copy of a stored shard
 * loses nothing, since each write checks its version. So these shards need not wait that long.
 *
 * Specification: docs/internals/protocol/shards.md, "Stalled hosts".
 */
import type { PeerState } from "../../protocol/core/model/record.ts";
import { processOf } from "./protocol.ts";
import type { Runtime } from "./runtime.ts";

/**
 * A host loses its shards when it has been suspect for this long. So no shorter stall moves them, and a state in memory
 * is no longer fresh when its host resumes.
 */
export const stalledMs = 4_000;
/** How long a host leaves its shards to the others after such a stall. Regular stalls would otherwise move them each time. */
export const recoveryMs = 10_000;

/** Times the suspicions of the hosts of one set of shards. It has a timer only while a host is suspect. */
export class Stalls {
  readonly #runtime: Runtime;
  readonly #changed: () => void;
  /** The suspect hosts, by process. */
  readonly #suspects = new Map<string, { isStalled: boolean; readonly cancel: () => void }>();

  /** @param changed - called when a host has come to count as stalled */
  constructor(runtime: Runtime, changed: () => void) {
    this.#runtime = runtime;
    this.#changed = changed;
  }

  /** Takes the present state of the hosts. @returns the processes of those that are stalled */
  update(hosts: readonly PeerState[]): Set<string> {
    const suspects = new Set(hosts.filter(({ status }) => status === "suspect").map(processOf));
    for (const process of this.#suspects.keys()) if (!suspects.has(process)) this.forget(process);
    const stalled = [...suspects].filter((process) => this.#watch(process).isStalled);
    return new Set(stalled);
  }

  /** A process has shown that it runs, so its next suspicion counts from the start. */
  forget(process: string): void {
    this.#suspects.get(process)?.cancel();
    this.#suspects.delete(process);
  }

  #watch(process: string): { readonly isStalled: boolean } {
    return this.#suspects.getOrInsertComputed(process, () => {
      const cancel = this.#runtime.after(stalledMs, () => {
        suspect.isStalled = true;
        this.#changed();
      });
      const suspect = { isStalled: false, cancel };
      return suspect;
    });
  }
}
