/** Connects the peers of one data directory to each other, and reports the cause if two of them can't connect. */

import { setTimeout as sleep } from "node:timers/promises";
import { processName } from "../peer/api/data-directory.ts";
import { abortError, HearsayError } from "../peer/api/errors.ts";
import type { StorageReport } from "../peer/api/events/storage-event.ts";
import { onSharedNetwork } from "../peer/net/addresses/shared-network.ts";
import { canReadToEnd } from "../peer/net/connections/read-to-end.ts";
import { causeOf, type Refusal } from "../peer/net/connections/refusals.ts";
import { machineId, networkNamespace } from "../peer/net/platform/machine.ts";
import type { Security } from "../peer/net/security/security.ts";
import { DiskDirectory } from "../peer/storage/data-directory/directory.ts";
import type { ProcessEntry } from "../peer/storage/data-directory/entries.ts";
import { directoryError, fencedFormat, layoutOf } from "../peer/storage/data-directory/layout.ts";
import { type Address, isLoopback, splitAddress } from "../protocol/core/model/address.ts";
import type { Contact } from "../protocol/core/model/identity.ts";
import type { PeerCore } from "../protocol/core/peer-core.ts";
import type { OpenDirectory } from "./directory-options.ts";
import { hasContacts } from "./peer-options.ts";

/**
 * A process is reported as unreachable once it has been missing from the member list in this many checks. Before that,
 * it may just be starting.
 */
const reportAtCheck = 4;
const pollMs = 20;
const redialMs = 1_000;
/** A tool that runs but can't join must not keep the application from starting. */
const placeholderMaxMs = 30_000;

/** What {@link DirectoryPeers} needs from the local peer. */
export interface DirectoryPeer {
  readonly core: PeerCore;
  readonly security: Security | undefined;
  /** See `ProcessEntry.ips`. */
  ips(): readonly string[];
  isEnded(): boolean;
  call(input: (core: PeerCore, now: number) => void): void;
  readonly report: StorageReport;
}

/** The other processes of a peer's directory. */
export class DirectoryPeers {
  readonly directory: DiskDirectory;
  readonly #open: OpenDirectory;
  readonly #peer: DirectoryPeer;
  /** For each process that is not a member of this peer's network, how many checks in a row have found it missing. */
  #strangers = new Map<string, number>();
  /** The running processes that started before this one, called its *elders*. Empty once this peer has joined them. */
  #unmet: readonly ProcessEntry[] = [];
  /** The elders that this peer has found at its start, and those whose handshake has shown other credentials. */
  #elders: readonly ProcessEntry[] = [];
  readonly #distrusting = new Set<string>();
  /** The placeholders that this peer has found at its start. */
  #placeholders: readonly ProcessEntry[] = [];
  /** The processes that the last check has found missing, and has dialed. */
  #dialed: readonly ProcessEntry[] = [];

  constructor(open: OpenDirectory, peer: DirectoryPeer) {
    const { contact, epoch, network } = peer.core.self;
    this.#open = open;
    this.#peer = peer;
    this.directory = new DiskDirectory(open.processes, processName({ id: contact.id, epoch }), {
      network,
      secret: open.secret,
      isDialedDirectly: this.#isDialedDirectly,
      profileKeeper: open.profileKeeper,
      entry: () => this.#entry(),
      knows: (name) => this.#knows(name),
      isLinkedTo: (name) => peer.core.isLinkedTo(idOf(name)),
      hasUnmetElders: () => this.#hasUnmetElders(),
      meet: (strangers) => this.#meet(strangers),
      connect: (other) => this.#connect(other),
      report: peer.report,
    });
  }

  /**
   * Lists this peer in the directory. Call it right before the core starts, which refuses connections until then.
   *
   * @param hasPlaceholder - whether this peer has one itself. Two such peers must not wait for each other
   * @returns the peers to join through
   * @throws HearsayError `storage`; `bad-option` or `wrong-secret` if it can never reach the others
   */
  enter(hasPlaceholder: boolean): Contact[] {
    const others = this.directory.enter().filter(({ isPlaceholder }) => !(isPlaceholder && hasPlaceholder));
    this.#placeholders = others.filter(({ isPlaceholder }) => isPlaceholder);
    const { isLocal, options } = this.#open;
    // A tool without seeds or peers has nobody else to ask, and would only time out.
    const mustReachThem = isLocal || (options.observer === true && !hasContacts(options));
    for (const other of others) {
      const obstacle = this.#obstacleTo(other);
      if (obstacle === undefined) continue;
      // Two processes that can't connect would each run the elected tasks, and miss the other's messages. A tool runs
      // no such task, so it is only reported, unless this peer has nobody else to join.
      if (obstacle.code === "bad-option" || !other.isObserver || mustReachThem) throw obstacle;
      this.#peer.report("process-unreachable", obstacle.message);
      this.#strangers.set(other.name, reportAtCheck);
      this.directory.unreachable.push(other.name);
    }
    const reachable = others.filter(({ name }) => !this.#strangers.has(name));
    // A tool that was suspended in a terminal must not hold up the application. And a process with this peer's own
    // identity can never be joined.
    this.#unmet = reachable.filter(({ id, isObserver }) => !isObserver && id !== idOf(this.directory.self));
    this.#elders = this.#unmet;
    return reachable.map(({ id, address }) => ({ id, address }));
  }

  /**
   * Two machines that start together both find the directory unused, so each looks again once it is listed.
   *
   * @throws HearsayError as a rejection: `storage`, `aborted`
   */
  async refuseOtherMachines(): Promise<void> {
    const { path, processes, options } = this.#open;
    await processes.refuseOtherMachines(options.signal).catch((error) => {
      throw options.signal?.aborted ? abortError(options.signal) : directoryError(path, error);
    });
  }

  /**
   * The entries don't show every mismatch, such as certificates of different authorities, or a secret that only one
   * side accepts. The handshakes of the join do.
   *
   * @throws HearsayError `wrong-secret` as a rejection, if a running elder and this peer don't trust each other
   */
  async refuseDistrustingElders(): Promise<void> {
    const unknown = [...this.#distrusting].filter((name) => !this.#knows(name));
    const [elder] = await this.#open.processes.running(unknown);
    if (elder !== undefined) throw this.#secretError(elder);
  }

  /** Whether the join has failed although earlier processes still run. */
  async hasBusyElders(): Promise<boolean> {
    if (this.#hasUnmetElders()) this.#unmet = await this.#open.processes.running(this.#unmet.map(({ name }) => name));
    return this.#hasUnmetElders();
  }

  /**
   * Waits until one of the older processes answers, or each has ended or exceeded its `maxPauseMs`. Otherwise a short
   * script would mistake busy processes for absent ones, publish its messages to no peer, and exit.
   *
   * @throws HearsayError as a rejection: `wrong-secret`, `aborted`
   */
  async awaitBusyElders(): Promise<void> {
    const { processes, options } = this.#open;
    const endsAt = performance.now() + Math.max(...this.#unmet.map((one) => processes.remainingPauseMsOf(one)));
    for (let dialAt = 0; this.#hasUnmetElders() && performance.now() < endsAt; await sleep(pollMs)) {
      if (options.signal?.aborted) throw abortError(options.signal);
      if (performance.now() < dialAt) continue;
      dialAt = performance.now() + redialMs;
      await this.refuseDistrustingElders();
      if (await this.hasBusyElders()) for (const elder of this.#unmet) this.#connect(elder);
    }
  }

  /**
   * Waits until the tools behind the placeholders have joined. On an overloaded machine, that can take longer than the
   * dials of the join. A tool that is suspended or killed stops renewing its heartbeat, which ends the wait too.
   *
   * @param begunAt - when the join has begun, by `performance.now()`
   * @throws HearsayError `aborted` as a rejection
   */
  async awaitPlaceholders(begunAt: number): Promise<void> {
    const { processes, options } = this.#open;
    const isComing = (one: ProcessEntry): boolean =>
      processes.entryOf(one.name) !== undefined && processes.remainingPauseMsOf(one) > 0;
    const endsAt = begunAt + Math.min(placeholderMaxMs, options.joinTimeoutMs ?? placeholderMaxMs);
    while (this.#placeholders.some(isComing) && performance.now() < endsAt) {
      if (options.signal?.aborted) throw abortError(options.signal);
      await sleep(pollMs);
    }
  }

  /** Gets each refused connection. A process that refuses or is refused would otherwise count as silent. */
  onRefusal(refused: Refusal): void {
    const { why, nativeRefusal, remote } = refused;
    // `handshake-failed` does not count, because a process that is just exiting can cause it too.
    if (why === "wrong-secret" || why === "bad-certificate" || nativeRefusal?.reason === "untrusted") {
      const elder = this.#elders.find(({ address }) => routeTo(address, this.#open) === remote);
      if (elder !== undefined && !this.#sharesSecretFile(elder)) this.#distrusting.add(elder.name);
    }
    if (refused.why !== "outdated" || !refused.isDialed) return;
    const other = this.#dialed.find(({ address }) => routeTo(address, this.#open) === refused.remote);
    if (other === undefined || this.#strangers.get(other.name)! >= reportAtCheck) return;
    this.#strangers.set(other.name, reportAtCheck);
    this.#peer.report("process-unreachable", `${this.#subjectOf(other)} is refused, because ${causeOf(refused)}`);
  }

  #hasUnmetElders(): boolean {
    if (this.#unmet.length > 0 && (this.#peer.isEnded() || this.#hasJoined())) this.#unmet = [];
    return this.#unmet.length > 0;
  }

  #hasJoined(): boolean {
    const { core } = this.#peer;
    // Once the core has found itself alone, it no longer waits for members and their subscriptions. So check here that
    // both are known.
    const isKnown = (id: Contact["id"] | undefined): boolean =>
      id !== undefined && core.isMember(id) && !core.topics.isBehind(id);
    if (!core.neighbors().some(({ id }) => isKnown(id))) return false;
    try {
      // Two new processes may have found only each other. So if an older process holds the directory's lock, this peer
      // has joined only when it knows that process.
      const { holder } = this.directory.readLock();
      return this.#unmet.every(({ name, id }) => name !== holder || isKnown(id));
    } catch {
      // The next check of the directory reports the error.
      return true;
    }
  }

  get #isDialedDirectly(): boolean {
    return this.#open.options.advertise === undefined;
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
      machine: machineId(),
      ips: this.#peer.ips(),
      isObserver: this.#open.options.observer === true,
      readsToEnd: canReadToEnd && this.#isDialedDirectly,
      format: fencedFormat,
    };
  }

  #knows(name: string): boolean {
    const peer = this.#peer.core.peer(idOf(name));
    return (peer?.status === "alive" || peer?.status === "suspect") && processName(peer) === name;
  }

  /**
   * Dials the directory's processes that are missing from the member list, and reports those that stay missing.
   * Processes that start at the same moment can form separate groups that don't know of each other.
   */
  #meet(strangers: readonly ProcessEntry[]): void {
    this.#strangers = new Map(strangers.map(({ name }) => [name, (this.#strangers.get(name) ?? 0) + 1]));
    this.#unmet = this.#unmet.filter(({ name }) => this.#strangers.has(name));
    this.#dialed = strangers;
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
    if (other.isPlaceholder) return undefined;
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
    return agree || this.#sharesSecretFile(other) ? undefined : this.#secretError(other);
  }

  /** After a deletion the directory may have a new secret, which the older processes read within seconds. */
  #sharesSecretFile(other: ProcessEntry): boolean {
    return this.#open.secret !== undefined && other.hasGeneratedSecret;
  }

  #secretError(other: ProcessEntry): HearsayError {
    return new HearsayError("wrong-secret", `${this.#subjectOf(other)} ${mismatchOf(other, this.#open.path)}`);
  }

  #subjectOf({ pid }: ProcessEntry): string {
    return `process ${pid}, which also uses the data directory ${this.#open.path},`;
  }
}

/** Says how the credentials of another process differ from this one's, and what to do. */
function mismatchOf({ credentials, hasGeneratedSecret }: ProcessEntry, directory: string): string {
  const remedy = "give all its processes the same HEARSAY_SECRET and peers";
  if (credentials.length === 0)
    return `has no secret, so they can't share its queues: stop the processes that have none, or ${remedy}`;
  if (hasGeneratedSecret)
    return `has another secret than this one. It uses the directory's generated secret, which a process with seeds, peers or credentials does not: leave those out, or stop the running processes first. To restart one at a time, give all seeds and peers a copy of ${layoutOf(directory).secret} as HEARSAY_SECRET_FILE`;
  return `has another secret or certificate than this one, so they can't share its queues: stop the running processes first, or ${remedy}`;
}

function idOf(process: string): Contact["id"] {
  return process.split("-")[0] as Contact["id"];
}

/**
 * The address to dial. For a container that shares this directory, it is that container's address on a common network.
 */
export function routeTo(address: Address, { processes }: OpenDirectory): Address {
  try {
    return onSharedNetwork(address, () => processes.entries());
  } catch {
    // The next check of the directory reports the error.
    return address;
  }
}
