/**
 * Asks a peer what it offers, in a network with peers of release 0.2 or 0.3. These pass no table of topics on, so a
 * caller keeps one question open at every peer. `own-offers.ts` answers it at the next change.
 */

import type { CallContext } from "../../api/calls/context.js";
import { contentOf, isOfferList, type OfferList, readControl } from "../../api/calls/control.js";
import type { ReplyHandler } from "../../api/outbound/unicast.js";
import type { PeerId } from "../../core/model/identity.js";
import type { TopicEntry } from "../../core/model/message.js";
import { exact, TopicSet } from "../../core/topics/topic-set.js";
import { type CallCapabilities, currentCallCapabilities, legacyCallCapabilities } from "./call-capabilities.js";

/** The pause before a question that has failed is asked again. */
const againMs = 1_000;
/** `no-responder` waits this long for a peer to confirm its offers. */
const checkMaxMs = 250;

/** What a watch needs of its peer. */
interface WatchSources extends Pick<CallContext, "schedule" | "unicast"> {
  /** The offers have changed, or the next question is due. The core may call this. */
  invalidate(): void;
}

/** The offers of one process. */
export class OfferWatch {
  /** Undefined until it has told them. */
  offers: TopicSet | undefined;
  /** Downgraded once a reply shows that the process runs release 0.2. */
  capabilities: CallCapabilities = currentCallCapabilities;
  /** Whether callers without a responder should wait for its offers. */
  isAwaited = true;
  readonly #id: PeerId;
  readonly #sources: WatchSources;
  #version = 0;
  /** The token of the open question. */
  #asking: number | undefined;

  constructor(id: PeerId, sources: WatchSources) {
    this.#id = id;
    this.#sources = sources;
  }

  /** Opens the next question, unless one is open. */
  renew(): void {
    if (this.#asking === undefined && this.capabilities.advertising) this.#ask(this.#version);
  }

  /** Asks for the offers again, because a change may be on its way. */
  check(): void {
    if (this.isAwaited || !this.capabilities.advertising) return;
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
    const content = contentOf({ type: "offers", version, isFirst: false });
    const asked: ReplyHandler = {
      answered: (payload) => {
        const list = readControl(payload);
        if (isOfferList(list)) this.#told(list);
        else this.capabilities = legacyCallCapabilities;
        this.isAwaited = false;
        ended();
      },
      missing: (reason) => {
        // A responder for `*` of release 0.2 may throw. Later failures mean that the answer was not delivered.
        if (reason === "no-handler" || (reason === "failed" && this.#version === 0))
          this.capabilities = legacyCallCapabilities;
        this.isAwaited = false;
        schedule.soon(() => schedule.after(reason === "failed" ? 0 : againMs, ended));
        if (!this.capabilities.advertising) ended();
      },
    };
    // It tells a peer that drains that the earlier requests have come.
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
