/**
 * Long-polls a peer for its *offers*, the responders and workers that it has, in a network without a complete topic
 * table: see `Topics.isMixed`. A caller keeps one request open at every peer. `own-offers.ts` answers it at the next
 * change.
 */

import type { PeerId } from "../../core/model/identity.js";
import type { TopicEntry } from "../../core/model/message.js";
import { exact, TopicSet } from "../../core/topics/topic-set.js";
import type { ReplyHandler } from "../outbound/unicast.js";
import type { CallContext } from "./context.js";
import { contentOf, isOfferList, type OfferList, readControl } from "./control.js";

/** The delay before a failed request is retried. */
const againMs = 1_000;
/** How long a request waits for a peer to confirm its offers, before the request fails with `no-responder`. */
const checkMaxMs = 250;

/** What a watch needs of its peer. */
interface WatchSources extends Pick<CallContext, "schedule" | "unicast"> {
  /** The offers have changed, or the next request is due. May be called during a core input. */
  invalidate(): void;
}

/** Tracks the offers of one remote process. */
export class OfferWatch {
  /** The process's offers. Undefined until its first valid reply. */
  offers: TopicSet | undefined;
  /** Whether callers without a responder should wait for this process's offers. */
  isAwaited = true;
  readonly #id: PeerId;
  readonly #sources: WatchSources;
  #version = 0;
  /** The token of the pending request. */
  #asking: number | undefined;

  constructor(id: PeerId, sources: WatchSources) {
    this.#id = id;
    this.#sources = sources;
  }

  /** Sends the next request, unless one is pending. */
  renew(): void {
    if (this.#asking === undefined) this.#ask(this.#version);
  }

  /** Asks for the offers again, because a change may be on its way. */
  check(): void {
    if (this.isAwaited) return;
    this.isAwaited = true;
    const token = this.#ask(0);
    this.#sources.schedule.after(checkMaxMs, () => {
      if (this.#asking !== token) return;
      this.isAwaited = false;
      this.#sources.invalidate();
    });
  }

  end(): void {
    if (this.#asking !== undefined) this.#sources.unicast.forget(this.#asking);
  }

  #ask(version: number): number {
    const { schedule, unicast, invalidate } = this.#sources;
    this.end();
    const ended = (): void => {
      this.#asking = undefined;
      invalidate();
    };
    const endAfter = (delayMs: number): void => schedule.soon(() => schedule.after(delayMs, ended));
    const content = contentOf({ type: "offers", version, isFirst: false });
    const asked: ReplyHandler = {
      answered: (payload) => {
        const list = readControl(payload);
        this.isAwaited = false;
        if (isOfferList(list)) {
          this.#told(list);
          ended();
        } else endAfter(againMs);
      },
      missing: (reason) => {
        this.isAwaited = false;
        // `failed` means that the peer had a reply but could not deliver it, so retry at once.
        endAfter(reason === "failed" ? 0 : againMs);
      },
    };
    // With this ordering key, the request shows a draining peer that all our earlier requests have arrived.
    this.#asking = unicast.question(this.#id, "question", content, Number.POSITIVE_INFINITY, asked);
    return this.#asking;
  }

  #told({ version, answers, works }: OfferList): void {
    this.#version = version;
    this.offers = new TopicSet([
      ...answers.map((topic): TopicEntry => ({ role: "answers", topic, value: exact })),
      ...works.map(([topic, value]): TopicEntry => ({ role: "works", topic, value })),
    ]);
  }
}
