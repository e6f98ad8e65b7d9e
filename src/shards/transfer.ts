/** Takes over the parked copies of other hosts. */
import type { PeerState } from "../index.js";
import type { Contacts } from "./contacts.js";
import type { Parked } from "./protocol.js";
import type { Runtime } from "./runtime.js";

/** States are fetched in parts, several at a time. All together stay well below what a session buffers. */
const partMaxBytes = 262_144;
const partsMax = 256;
const windowMaxBytes = 4_194_304;
/**
 * The window starts at one part, grows with each part that arrives within this time, and else starts over. On a slow
 * link, the last parts of a full window would time out, and so would those of every further try.
 */
const partSlowMs = 2_000;
const releasePauseMs = 100;

/** The transfers to one host, which share one window. */
export class Transfers {
  readonly #runtime: Runtime;
  readonly #contacts: Contacts;
  readonly #waiting: (() => void)[] = [];
  readonly #inFlight = { parts: 0, bytes: 0 };
  #windowBytes = partMaxBytes;

  constructor(runtime: Runtime, contacts: Contacts) {
    this.#runtime = runtime;
    this.#contacts = contacts;
  }

  /**
   * Fetches a state, and makes its host release the copy. The caller must have claimed the shard.
   *
   * @returns undefined if the copy has not been taken
   */
  async take(from: PeerState, [shard, version, bytes]: Parked): Promise<Uint8Array | undefined> {
    const partBytes = Math.min(partMaxBytes, this.#runtime.maxPayloadBytes);
    let state: Uint8Array | undefined;
    let hasFailed = false;
    const fetch = async (start: number): Promise<void> => {
      const end = Math.min(bytes, start + partBytes);
      const answer = await this.#inWindow(end - start, async () =>
        hasFailed ? undefined : this.#contacts.ask(from, { type: "fetch", shard, version, start, end }),
      );
      if (typeof answer !== "object" || answer.payload.length !== end - start) hasFailed = true;
      else {
        state ??= new Uint8Array(bytes);
        state.set(answer.payload, start);
      }
    };
    // An empty state is fetched too, so that its host knows of this taker.
    const parts = Math.max(1, Math.ceil(bytes / partBytes));
    await Promise.all(Array.from({ length: parts }, (_, part) => fetch(part * partBytes)));
    if (hasFailed) return undefined;
    // An unanswered release may have taken effect, and this host then has the only state. So it asks until it knows.
    for (; ; await this.#runtime.sleep(releasePauseMs)) {
      const answer = await this.#contacts.ask(from, { type: "release", shard, version });
      if (answer === "ended") return state;
      if (typeof answer === "object") return answer.json() === true ? state : undefined;
    }
  }

  async #inWindow<Result>(bytes: number, fetch: () => Promise<Result>): Promise<Result> {
    const inFlight = this.#inFlight;
    await new Promise<void>((resolve) => {
      this.#waiting.push(() => {
        inFlight.parts++;
        inFlight.bytes += bytes;
        resolve();
      });
      this.#admit();
    });
    let isSlow = false;
    const cancel = this.#runtime.after(partSlowMs, () => {
      isSlow = true;
      this.#windowBytes = partMaxBytes;
    });
    try {
      return await fetch();
    } finally {
      cancel();
      if (!isSlow) this.#windowBytes = Math.min(this.#windowBytes + bytes, windowMaxBytes);
      inFlight.parts--;
      inFlight.bytes -= bytes;
      this.#admit();
    }
  }

  #admit(): void {
    const inFlight = this.#inFlight;
    while (inFlight.parts < partsMax && inFlight.bytes < this.#windowBytes && this.#waiting.length > 0) {
      this.#waiting.shift()!();
    }
  }
}
