/** Takes over the parked copies of other hosts. */
import type { PeerState } from "../index.js";
import type { Contacts } from "./contacts.js";
import type { Parked } from "./protocol.js";
import type { Runtime } from "./runtime.js";

/** States are fetched in parts, several at a time. All together stay well below what a session buffers. */
const partMaxBytes = 262_144;
const windowBytes = 4_194_304;
/** What a small part counts as, so that the window also limits their number. */
const partMinBytes = 16_384;
const releasePauseMs = 100;

/** The transfers to one host, which share one window. */
export class Transfers {
  readonly #runtime: Runtime;
  readonly #contacts: Contacts;
  readonly #waiting: (() => void)[] = [];
  #bytesInFlight = 0;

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
    await Promise.all(Array.from({ length: Math.ceil(bytes / partBytes) }, (_, part) => fetch(part * partBytes)));
    if (hasFailed) return undefined;
    // An unanswered release may have taken effect, and this host then has the only state. So it asks until it knows.
    for (; ; await this.#runtime.sleep(releasePauseMs)) {
      const answer = await this.#contacts.ask(from, { type: "release", shard, version });
      if (answer === "ended" || answer?.json() === true) return state ?? new Uint8Array(0);
      if (answer !== undefined) return undefined;
    }
  }

  async #inWindow<Result>(bytes: number, fetch: () => Promise<Result>): Promise<Result> {
    const weight = Math.max(bytes, partMinBytes);
    await new Promise<void>((resolve) => {
      this.#waiting.push(() => {
        this.#bytesInFlight += weight;
        resolve();
      });
      this.#admit();
    });
    try {
      return await fetch();
    } finally {
      this.#bytesInFlight -= weight;
      this.#admit();
    }
  }

  #admit(): void {
    while (this.#bytesInFlight < windowBytes && this.#waiting.length > 0) this.#waiting.shift()!();
  }
}
