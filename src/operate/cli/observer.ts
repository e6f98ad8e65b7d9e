/** A peer that joins the network for a moment, to publish or ask something, and leaves. */

import { HearsayError } from "../../peer/api/errors.ts";
import { storageText } from "../../peer/api/events/storage-event.ts";
import type { Peer } from "../../peer/api/peer.ts";
import { now } from "../../peer/net/platform/clock.ts";
import { journalOf } from "../../peer/observe/peer-journal.ts";
import { newDirectoryText } from "../../peer/observe/peer-logger.ts";
import type { PeerTuning } from "../../protocol/core/config.ts";
import type { StartedPeer } from "../../runtime/start/start-peer.ts";
import { exitAlone, exitInterrupted } from "./exit-codes.ts";
import { Failure } from "./failure.ts";
import {
  type ContactOptions,
  type Contacts,
  contactsText,
  hasAddresses,
  type VisitorContacts,
} from "./options/contacts.ts";
import { type NativeOptions, startNative } from "./options/native-start.ts";
import { readVisitorContacts } from "./options/visitor-contacts.ts";
import { type Output, type OutputOptions, withProgress } from "./terminal/output.ts";
import { type ShutdownSignal, takeTerminal } from "./terminal/shutdown-signal.ts";

/** The options of a command that joins as an observer: its contacts, its own address, and its timeout. */
export interface ObserverOptions extends OutputOptions, ContactOptions, NativeOptions {
  /** Longest wait for another peer, and then for each answer or acknowledgement, in milliseconds. */
  readonly timeout: number;
}

/** Maximum number of reasons in the error if no peer is found. */
const warningsMax = 3;

/**
 * Joins, does the work, and leaves. Resolves with the exit code of the work.
 *
 * @param unfinished - the error's text if the user ends the command first
 * @param isStored - whether a data directory has what the work needs, even while none of its processes runs
 */
export async function withObserver(
  options: ObserverOptions,
  unfinished: string,
  work: (peer: Peer, output: Output) => Promise<number>,
  isStored = false,
): Promise<number> {
  const terminal = takeTerminal(options);
  const contacts = await readVisitorContacts(options, { ...terminal, waitMs: options.timeout });
  const needsNeighbor = !isStored || hasAddresses(contacts);
  return observe(contacts, { ...terminal, options, unfinished, needsNeighbor }, work);
}

/** What {@link observe} needs of its command. */
export interface Observation {
  readonly options: ObserverOptions;
  readonly output: Output;
  readonly shutdown: ShutdownSignal;
  readonly unfinished: string;
  /** False if the work can do without another peer. */
  readonly needsNeighbor?: boolean;
}

/** Like {@link withObserver}, for a command that has chosen its contacts. Resolves with the result of the work. */
export async function observe<Result>(
  contacts: VisitorContacts,
  { options, output, shutdown, unfinished, needsNeighbor }: Observation,
  work: (peer: Peer, output: Output) => Promise<Result>,
): Promise<Result> {
  const observer = await Observer.start(contacts, options);
  // While the application is stopped, the command reads the stored files itself, so it must warn about a damaged file:
  // its output may lack jobs or values. It also rewrites an empty file, which the application could then no longer report.
  observer.peer.on("storage", (event) => {
    if (event.code === "file-damaged" || event.code === "file-set-aside") output.warning(storageText(event));
  });
  try {
    return await Promise.race([
      observer.join(output, needsNeighbor).then(() => work(observer.peer, output)),
      shutdown.requested.then(() => Promise.reject(new Failure(unfinished, exitInterrupted))),
    ]);
  } finally {
    await observer.peer.close();
  }
}

/** A command's own peer. It owns no keys, replays no messages, and explains why it finds no other peer. */
export class Observer {
  readonly peer: Peer;
  readonly #started: StartedPeer;
  readonly #contacts: Contacts;
  readonly #deadline: number;
  /** The peer's first warnings, which the error quotes if no other peer is found. */
  readonly #warnings = new Set<string>();

  private constructor(started: StartedPeer, contacts: Contacts, timeoutMs: number) {
    this.peer = started.peer;
    this.#started = started;
    this.#contacts = contacts;
    this.#deadline = now() + timeoutMs;
    journalOf(started.peer, {
      onWarning: (line) => {
        if (this.#warnings.size < warningsMax) this.#warnings.add(line.replace(/; next try in .*$/, ""));
      },
    });
  }

  /** Starts to listen, and does not join yet. */
  static async start(contacts: VisitorContacts, options: ObserverOptions, config: PeerTuning = {}): Promise<Observer> {
    const { timeout } = options;
    const started = await startNative(contacts, options, {
      observer: true,
      history: "none",
      joinTimeoutMs: timeout,
      config,
    });
    return new Observer(started, contacts, timeout);
  }

  /**
   * Joins, and waits for a neighbor, which may start at the same time. Throws a {@link Failure} if there is none.
   *
   * @param needsNeighbor - with false, it only joins
   */
  async join(output: Output, needsNeighbor = true): Promise<void> {
    const { createdDirectory } = this.#started;
    if (createdDirectory !== undefined) output.note(newDirectoryText(createdDirectory, this.peer.network));
    const joining = this.#started.join().then(() => (needsNeighbor ? this.#firstNeighbor() : undefined));
    await withProgress(output, `joining through ${contactsText(this.#contacts)}`, joining);
  }

  async #firstNeighbor(): Promise<void> {
    if (this.peer.neighbors().length > 0) return;
    try {
      await this.peer.once("link", { signal: AbortSignal.timeout(Math.max(1, this.#deadline - now())) });
    } catch (error) {
      if (!(error instanceof HearsayError) || error.code !== "aborted") throw error;
      throw new Failure(`no other peer was found in time: ${this.#reasons().join("; ")}`, exitAlone, error);
    }
  }

  #reasons(): string[] {
    if (this.#warnings.size > 0) return [...this.#warnings];
    const { seeds, peers, dataDir } = this.#contacts;
    // Any reachable peer would have become a neighbor, so all of the given peers are unreachable.
    const silent = peers.length > 0 ? [`no link to ${contactsText({ seeds: [], peers })}`] : [];
    const unused = dataDir === undefined ? [] : [`no process uses the data directory ${dataDir}`];
    return [...unused, ...(seeds.length > 0 ? ["the seeds know no other peer"] : []), ...silent];
  }
}
