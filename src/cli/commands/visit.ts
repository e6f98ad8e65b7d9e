/** A peer that joins the network for a moment, to publish or ask something, and leaves. */
import { HearsayError } from "../../api/errors.js";
import type { Peer } from "../../api/peer.js";
import type { PeerTuning } from "../../core/config.js";
import { now } from "../../net/clock.js";
import { journalOf } from "../../observe/peer-journal.js";
import type { StartedPeer } from "../../runtime/create-peer.js";
import { exitAlone } from "../exit-codes.js";
import { Failure } from "../failure.js";
import { type Contacts, contactsText } from "../options/contacts.js";
import type { Output } from "../terminal/output.js";
import { withProgress } from "../terminal/progress.js";
import { startNative } from "./native-start.js";
import type { SecretOptions } from "./secret.js";

/** Options for the address of the peer, and for its waits. */
export interface VisitOptions extends SecretOptions {
  readonly port?: number;
  readonly host?: string;
  readonly advertise?: string;
  readonly network?: string;
  /** Longest wait for another peer, and then for each answer or acknowledgement, in milliseconds. */
  readonly timeout: number;
}

/** Most reasons that are named if no peer is found. */
const troublesMax = 3;

/** A peer that joins for a moment. */
export class Visit {
  readonly peer: Peer;
  readonly #started: StartedPeer;
  readonly #contacts: Contacts;
  readonly #deadline: number;
  readonly #troubles: Troubles;

  private constructor(started: StartedPeer, contacts: Contacts, timeoutMs: number) {
    this.peer = started.peer;
    this.#started = started;
    this.#contacts = contacts;
    this.#deadline = now() + timeoutMs;
    this.#troubles = new Troubles(started.peer, contacts);
  }

  /** Starts to listen, and does not join yet. */
  static async begin(contacts: Contacts, options: VisitOptions, config: PeerTuning = {}): Promise<Visit> {
    const { timeout } = options;
    const started = await startNative(contacts, options, {
      observer: true,
      history: "none",
      joinTimeoutMs: timeout,
      config,
    });
    return new Visit(started, contacts, timeout);
  }

  /** Joins, and waits for a neighbor, which may start at the same time. Throws a {@link Failure} if there is none. */
  async join(output: Output): Promise<void> {
    const joining = this.#started.join().then(() => this.#firstNeighbor());
    await withProgress(output, `joining through ${contactsText(this.#contacts)}`, joining);
  }

  async #firstNeighbor(): Promise<void> {
    if (this.peer.neighbors().length > 0) return;
    try {
      await this.peer.once("link", { signal: AbortSignal.timeout(Math.max(1, this.#deadline - now())) });
    } catch (error) {
      if (!(error instanceof HearsayError) || error.code !== "aborted") throw error;
      throw new Failure(`no other peer was found in time: ${this.#troubles.text}`, exitAlone, error);
    }
  }
}

/** Collects the warnings of the peer, as reasons for the case that no other peer is found. */
class Troubles {
  readonly #contacts: Contacts;
  readonly #texts = new Set<string>();

  constructor(peer: Peer, contacts: Contacts) {
    this.#contacts = contacts;
    journalOf(peer, {
      onWarning: (line) => {
        if (this.#texts.size < troublesMax) this.#texts.add(line.replace(/; next try in .*$/, ""));
      },
    });
  }

  get text(): string {
    if (this.#texts.size > 0) return [...this.#texts].join("; ");
    const { seeds, peers } = this.#contacts;
    // A peer that can be reached becomes a neighbor, so these can't be reached.
    const silent = peers.length > 0 ? [`no link to ${contactsText({ seeds: [], peers })}`] : [];
    return [...(seeds.length > 0 ? ["the seeds know no other peer"] : []), ...silent].join("; ");
  }
}
