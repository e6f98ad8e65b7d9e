/** How long the last host waits for a successor, and what it reports if none comes. */
import { HearsayError } from "../index.js";
import type { Audits } from "./audits.js";
import type { Copy } from "./copy.js";
import type { Reporter } from "./reporter.js";
import type { View } from "./roster.js";
import type { Runtime } from "./runtime.js";

/** How much longer the last host waits for one that is starting. A single frozen peer delays a start by 3 s. */
const startMaxMs = 10_000;

/** The end of one host. */
export class Departure {
  /** Resolves when nothing is left to hand over. Stateless shards may still be open. */
  readonly finished: Promise<void>;
  readonly #runtime: Runtime;
  readonly #reporter: Reporter;
  readonly #audits: Audits;
  readonly #successorWaitMs: number;
  readonly #abandoned = new Set<number>();
  #resolve!: () => void;
  #isFinished = false;
  /** Since when the leaving host has had no successor. */
  #aloneSince: number | undefined;
  /** When the wait for a successor began. After a long freeze, it begins only once the host has looked for a replacement. */
  #sureSince: number | undefined;

  constructor(runtime: Runtime, reporter: Reporter, audits: Audits, successorWaitMs: number) {
    this.#runtime = runtime;
    this.#reporter = reporter;
    this.#audits = audits;
    this.#successorWaitMs = successorWaitMs;
    this.finished = new Promise((resolve) => {
      this.#resolve = resolve;
    });
  }

  /** When the leaving host stops waiting for a successor that may still be starting. Infinity while it has one. */
  giveUpAt(view: View, copies: Iterable<Copy>, now: number): number {
    if (view.owners.length > 0) {
      this.#aloneSince = undefined;
      this.#sureSince = undefined;
      return Infinity;
    }
    this.#aloneSince ??= now;
    this.#sureSince = this.#audits.mayBeReplaced ? undefined : (this.#sureSince ?? now);
    if (![...copies].some(({ hasState }) => hasState)) return now;
    const waitMs = this.#successorWaitMs + (view.isHostStarting ? startMaxMs : 0);
    return Math.min((this.#sureSince ?? Infinity) + waitMs, (this.#aloneSince + this.#runtime.drainDeadline) / 2);
  }

  /** No other host will take this shard. */
  abandon(shard: number): void {
    this.#abandoned.add(shard);
  }

  /** Reports the abandoned shards, once. */
  finish(): void {
    if (this.#abandoned.size > 0 && !this.#isFinished) {
      const shards = this.#reporter.describe([...this.#abandoned]);
      const message = `no other process can take ${shards}, so they will open without saved state`;
      this.#reporter.report(new HearsayError("alone", message));
    }
    this.end();
  }

  /** Resolves {@link finished} without a report. */
  end(): void {
    this.#isFinished = true;
    this.#resolve();
  }
}
