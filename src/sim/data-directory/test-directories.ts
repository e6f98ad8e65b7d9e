/** The data directories of a test network. Their system calls take no time, so a plain `await openQueue(…)` works. */
import { processName, queueStorage } from "../../peer/api/data-directory.ts";
import { HearsayError } from "../../peer/api/errors.ts";
import { type ExtensionHooks, extensionKey } from "../../peer/api/extension.ts";
import type { Contact } from "../../protocol/core/model/identity.ts";
import type { PeerCore } from "../../protocol/core/peer-core.ts";
import type { PeerSelf } from "../../protocol/core/peer-events.ts";
import type { VirtualNetwork } from "../network.ts";
import type { VirtualProcess } from "../process.ts";
import type { AnyMessage, VirtualPeer } from "../virtual-peer.ts";
import { VirtualDirectory, type VirtualDirectoryUser } from "./virtual-directory.ts";
import { type ListedProcess, VirtualVolume } from "./virtual-volume.ts";

/** During a partition, blocked data is sent again at this interval, as TCP would retransmit it. */
const retransmitMs = 200;

/** @throws HearsayError `bad-option` */
function checkName(name: string): void {
  if (typeof name !== "string" || name === "")
    throw new HearsayError("bad-option", "dataDir must be the name of a virtual directory");
}

/** The directories of each test network. They are no part of its public API, but `diskOf` finds them here. */
export const directoriesByNetwork: WeakMap<object, TestDirectories> = new WeakMap();

/** The directories of one test network, by name. */
export class TestDirectories {
  /** The directory for peers that are added without a `dataDir`. */
  readonly defaultName: string | undefined;
  /** The directories that are assigned round-robin to the initial peers. */
  readonly firstNames: readonly string[];
  readonly #volumes = new Map<string, VirtualVolume>();
  /** The directory of the first peer that had one. */
  #firstUsed: string | undefined;
  /** Whether the peers run as if they were given seeds or peers. Undefined until the options or a peer decide that. */
  #hasContacts: boolean | undefined;

  /** @throws HearsayError `bad-option` */
  constructor(dataDir: string | readonly string[] | undefined, hasSeeds: boolean) {
    const names = dataDir === undefined ? [] : [dataDir].flat();
    if (dataDir !== undefined && names.length === 0)
      throw new HearsayError("bad-option", "dataDir must not be an empty list");
    for (const name of names) checkName(name);
    this.firstNames = names;
    this.defaultName = new Set(names).size === 1 ? names[0] : undefined;
    if (hasSeeds || new Set(names).size > 1) this.#hasContacts = true;
  }

  /** False if the network is one machine, whose peers find each other only through their directory. */
  get hasContacts(): boolean {
    return this.#hasContacts === true;
  }

  /** Whether a peer with this directory is like one on loopback: all peers share that directory, as far as is known. */
  isOneMachine(name: string | undefined): boolean {
    return name !== undefined && (name === this.defaultName || !this.hasContacts);
  }

  /** Whether any peer has had a directory. */
  get isUsed(): boolean {
    return this.#firstUsed !== undefined;
  }

  /**
   * Admits a peer that is about to start. The peers of a single machine keep only one copy of each job, and in
   * production no other machine could join them. A test that added one would only appear to have replication, so that
   * is rejected.
   *
   * @returns its directory, if it names one
   * @throws HearsayError `bad-option`
   */
  admit(name: string | undefined): VirtualVolume | undefined {
    if (name !== undefined) checkName(name);
    this.#hasContacts ??= name === undefined;
    const first = this.#firstUsed ?? name;
    if (!this.#hasContacts && name !== first) {
      throw new HearsayError(
        "bad-option",
        `this test network is one machine, so each peer needs the dataDir ${JSON.stringify(first)}. For several machines, list their directories: createTestNetwork({ dataDir: ["a", "b", "c"] })`,
      );
    }
    this.#firstUsed = first;
    return name === undefined ? undefined : this.volumeOf(name);
  }

  /** The directory of this name. It is empty until a peer uses it. */
  volumeOf(name: string): VirtualVolume {
    return this.#volumes.getOrInsertComputed(name, () => new VirtualVolume(name, 0));
  }
}

/** Connects one test peer with its directory. */
export class TestDirectoryUser implements VirtualDirectoryUser {
  readonly directory: VirtualDirectory;
  readonly #network: VirtualNetwork<AnyMessage>;
  readonly #onActivity: () => void;
  /** The system calls that have returned while the process was frozen. */
  readonly #parked: (() => void)[] = [];
  #virtual!: VirtualPeer;

  constructor(
    network: VirtualNetwork<AnyMessage>,
    volume: VirtualVolume,
    { contact, epoch }: PeerSelf,
    traits: Pick<ListedProcess, "maxPauseMs" | "service" | "isObserver">,
    onActivity: () => void,
  ) {
    const name = processName({ id: contact.id, epoch });
    this.directory = new VirtualDirectory(volume, name, { ...traits, contact, secret: "", startedAt: epoch }, this);
    this.#network = network;
    this.#onActivity = onActivity;
  }

  get process(): VirtualProcess<PeerCore> {
    return this.#virtual.process;
  }

  /**
   * Starts the directory checks and the queue storage, as `createPeer` does for a running peer. If the queue code has
   * not been loaded yet, `openQueue` starts the storage later.
   *
   * @param loading - resolves when that code has been loaded
   */
  start(virtual: VirtualPeer, isObserver: boolean, loading?: Promise<void>): void {
    this.#virtual = virtual;
    this.#hooks.schedule.whenEnded(() => {
      this.directory.close();
      // The application of a crashed peer may still await `close` of its queues.
      this.resume();
    });
    void this.directory.watch();
    if (isObserver) return;
    const called = loading?.then(() => this.systemCall()) ?? this.systemCall();
    void called.then(() => queueStorage.start?.(virtual.peer));
  }

  sleep(forMs: number): Promise<void> {
    return new Promise((resolve) => this.#hooks.schedule.after(forMs, resolve));
  }

  async systemCall(): Promise<void> {
    this.#onActivity();
    await undefined;
    while (this.process.frozen) await new Promise<void>((resolve) => this.#parked.push(resolve));
  }

  /** A test's latency and partitions apply to all traffic between its peers, and so to the short path too. */
  async transit({ address }: Contact): Promise<void> {
    for (let latencyMs: number | undefined; latencyMs === undefined;) {
      await this.systemCall();
      latencyMs = this.#network.drawLatency(address, this.process.address);
      await this.sleep(latencyMs ?? retransmitMs);
    }
  }

  /** Completes the system calls that returned during a freeze. Call this when the process is thawed. */
  resume(): void {
    for (const resolve of this.#parked.splice(0)) resolve();
  }

  get #hooks(): ExtensionHooks {
    return Reflect.get(this.#virtual.peer, extensionKey);
  }
}
