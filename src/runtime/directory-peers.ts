/** Joins the peers of one data directory, and says why if two of them can't reach each other. */
import { readlinkSync } from "node:fs";
import { processName } from "../api/data-directory.js";
import { HearsayError } from "../api/errors.js";
import type { StorageReport } from "../api/events/storage-event.js";
import { isLoopback, splitAddress } from "../core/model/address.js";
import type { Contact } from "../core/model/identity.js";
import type { PeerCore } from "../core/peer-core.js";
import type { Security } from "../net/security/security.js";
import { DiskDirectory } from "../storage/data-directory/directory.js";
import type { ProcessEntry } from "../storage/data-directory/processes.js";
import type { OpenDirectory } from "./directory-options.js";

/** A process that has stayed unknown through this many checks is not merely starting. */
const reportAtCheck = 4;

/** What the peers of a directory need of this one. */
export interface DirectoryPeer {
  readonly core: PeerCore;
  readonly security: Security | undefined;
  call(input: (core: PeerCore, now: number) => void): void;
  readonly report: StorageReport;
}

/** The other processes of a peer's directory. */
export class DirectoryPeers {
  readonly directory: DiskDirectory;
  readonly #open: OpenDirectory;
  readonly #peer: DirectoryPeer;
  /** For each process that is not a member of this peer's network: the checks in a row that have found that. */
  #strangers = new Map<string, number>();

  constructor(open: OpenDirectory, peer: DirectoryPeer) {
    const { contact, epoch, network } = peer.core.self;
    this.#open = open;
    this.#peer = peer;
    this.directory = new DiskDirectory(open.path, processName({ id: contact.id, epoch }), {
      network,
      secret: open.secret,
      entry: () => this.#entry(),
      knows: (name) => this.#knows(name),
      isLinkedTo: (name) => peer.core.isLinkedTo(idOf(name)),
      meet: (strangers) => this.#meet(strangers),
      connect: (other) => this.#connect(other),
      report: peer.report,
    });
  }

  /**
   * Lists this peer in the directory. Call it right before the core starts, which refuses connections until then.
   *
   * @returns the peers to join through
   * @throws HearsayError `storage`; `bad-option` or `wrong-secret` if it can never reach the others
   */
  enter(): Contact[] {
    const others = this.directory.enter();
    const { isLocal, options } = this.#open;
    // A tool without seeds or peers has nobody else to ask, and would only time out.
    const mustReachThem = isLocal || (options.observer === true && !options.seeds?.length && !options.peers?.length);
    for (const other of others) {
      const obstacle = this.#obstacleTo(other);
      if (obstacle === undefined) continue;
      // A rolling restart that adds a secret or peers has old and new processes side by side for a while.
      if (obstacle.code === "bad-option" || mustReachThem) throw obstacle;
      this.#peer.report("process-unreachable", obstacle.message);
      this.#strangers.set(other.name, reportAtCheck);
      this.directory.unreachable.push(other.name);
    }
    return others.filter(({ name }) => !this.#strangers.has(name)).map(({ id, address }) => ({ id, address }));
  }

  #entry(): ProcessEntry {
    const { core, security } = this.#peer;
    const { secrets = [] } = security ?? {};
    return {
      name: this.directory.self,
      ...core.self.contact,
      pid: process.pid,
      maxPauseMs: this.#open.options.maxPauseMs!,
      credentials: security?.expiresAt === undefined ? secrets : ["tls"],
      hasGeneratedSecret: this.#open.secret !== undefined,
      namespace: networkNamespace(),
    };
  }

  #knows(name: string): boolean {
    const peer = this.#peer.core.peer(idOf(name));
    return (peer?.status === "alive" || peer?.status === "suspect") && processName(peer) === name;
  }

  /** Groups that have formed at the same moment may not know of each other. */
  #meet(strangers: readonly ProcessEntry[]): void {
    this.#strangers = new Map(strangers.map(({ name }) => [name, (this.#strangers.get(name) ?? 0) + 1]));
    for (const other of strangers) {
      this.#connect(other);
      if (this.#strangers.get(other.name) !== reportAtCheck) continue;
      const advice = `does not answer at ${other.address}. Unless it is stalled, check HEARSAY_LISTEN and HEARSAY_ADVERTISE`;
      this.#peer.report(
        "process-unreachable",
        this.#obstacleTo(other)?.message ?? `${this.#subjectOf(other)} ${advice}`,
      );
    }
  }

  #connect(other: ProcessEntry): void {
    if (this.#obstacleTo(other) === undefined) this.#peer.call((core, now) => core.connect(now, other));
  }

  #obstacleTo(other: ProcessEntry): HearsayError | undefined {
    const own = this.#entry();
    const isApart = own.namespace !== "" && other.namespace !== "" && own.namespace !== other.namespace;
    if (isApart && [own, other].some(({ address }) => isLoopback(splitAddress(address).ip))) {
      return new HearsayError(
        "bad-option",
        `${this.#subjectOf(other)} is in another container or network namespace, and one of the two listens only on loopback: set HEARSAY_LISTEN=0.0.0.0 in each container that shares the directory`,
      );
    }
    const isPlain = own.credentials.length === 0 || other.credentials.length === 0;
    const agree = isPlain
      ? this.#open.options.insecure || own.credentials.length === other.credentials.length
      : own.credentials.some((credential) => other.credentials.includes(credential));
    // After a deletion the directory may have a new secret, which the older processes read within seconds.
    if (agree || (own.hasGeneratedSecret && other.hasGeneratedSecret)) return undefined;
    return new HearsayError(
      "wrong-secret",
      `${this.#subjectOf(other)} has another secret or certificate than this one, so they can't share its queues: give all its processes the same HEARSAY_SECRET and peers`,
    );
  }

  #subjectOf({ pid }: ProcessEntry): string {
    return `process ${pid}, which also uses the data directory ${this.#open.path},`;
  }
}

function idOf(process: string): Contact["id"] {
  return process.split("-")[0] as Contact["id"];
}

function networkNamespace(): string {
  try {
    // Deno would ask for all permissions.
    return "deno" in process.versions ? "" : readlinkSync("/proc/self/ns/net");
  } catch {
    return "";
  }
}
