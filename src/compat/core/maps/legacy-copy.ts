/**
 * A newcomer's copy from a neighbor of release 0.2. That release answers a request for all entries in one turn, and
 * cuts its own link above 17 MiB. So the newcomer asks for a sample first, and for a large map part by part.
 *
 * A request is a `versions` message that claims one made-up id, and nothing else under some prefixes. The neighbor sends
 * its entries under these, and then asks for that id. It ignores requests while its budget of answers is used up.
 */

import { DigestIndex, type DigestSource, noDigests } from "../../../core/anti-entropy/digest-index.js";
import { bytesOf } from "../../../core/maps/entry.js";
import type { PeerId } from "../../../core/model/identity.js";
import type { Entry, Message } from "../../../core/model/message.js";

/** The prefixes have two digits. */
const prefixCount = 256;
const samplePrefixes = 4;
/** The size of a part, which is also the neighbor's budget for two seconds. */
const partBytes = 4_194_304;
const repeatMs = 500;

/** A neighbor sends nothing by itself to a peer that seems to have far more. */
class CountlessVersions extends DigestIndex {
  override get count(): number {
    return 2 ** 30;
  }
}

/** The copy from one neighbor. */
export class LegacyCopy {
  /** What comparisons show to the neighbor meanwhile. */
  versions: DigestSource = new CountlessVersions();
  /** When {@link request} must be called. */
  dueAt = Number.NEGATIVE_INFINITY;
  readonly #send: (message: Message) => void;
  /** The prefixes of the current part, as numbers. */
  #from = 0;
  #to = samplePrefixes;
  #bytes = 0;

  constructor(send: (message: Message) => void) {
    this.#send = send;
  }

  request(now: number): void {
    const prefixes: string[] = [];
    for (let prefix = this.#from; prefix < this.#to; prefix++) prefixes.push(prefix.toString(16).padStart(2, "0"));
    this.#send({ type: "versions", set: "entries", prefixes, versions: [{ id: this.#mark, version: 0 }] });
    this.dueAt = now + repeatMs;
  }

  received(entries: readonly Entry[]): void {
    for (const entry of entries) this.#bytes += bytesOf(entry);
  }

  /** The neighbor asks for these ids. @returns whether that ends the last part */
  asked(now: number, ids: Iterable<PeerId>): boolean {
    if (![...ids].includes(this.#mark)) return false;
    const fitting = Math.ceil((partBytes * this.#to) / this.#bytes);
    this.#from = this.#to;
    this.dueAt = Number.POSITIVE_INFINITY;
    if (this.#from === prefixCount) return true;
    if (fitting < prefixCount) {
      this.#to = Math.min(prefixCount, this.#from + fitting);
      this.request(now);
    } else {
      // A neighbor that is new itself seems empty too. It ends a whole copy only when it has all entries.
      this.versions = noDigests;
      this.#send({ type: "summary", set: "entries", lower: 0, upper: 0, count: 0 });
    }
    return false;
  }

  get #mark(): PeerId {
    return this.#from.toString(16).padStart(32, "0") as PeerId;
  }
}
