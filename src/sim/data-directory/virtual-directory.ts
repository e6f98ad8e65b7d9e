/** One process's use of a virtual data directory. It mirrors `DiskDirectory` and `DirectoryPeers`. */

import type { PortChooser } from "../../durable/engine/port-of.ts";
import type { SimulatedDisk } from "../../durable/storage/simulated-volume.ts";
import {
  type DataDirectory,
  type DirectoryLock,
  type DirectoryProfile,
  isSameProfile,
  type PipeTaker,
  type ProcessListener,
  processName,
} from "../../peer/api/data-directory.ts";
import type { MapFolder, MapFolderUser } from "../../peer/api/maps/map-folder.ts";
import { withService } from "../../peer/api/service.ts";
import type { Contact } from "../../protocol/core/model/identity.ts";
import type { PeerCore } from "../../protocol/core/peer-core.ts";
import type { VirtualProcess } from "../process.ts";
import { virtualMaps } from "./virtual-maps.ts";
import { VirtualPipe } from "./virtual-pipe.ts";
import { simulatedDisk } from "./virtual-replica.ts";
import type { ListedProcess, SocketClient, VirtualVolume, VolumeUser } from "./virtual-volume.ts";

const checkIntervalMs = 2_000;

/** The `maxPauseMs` that `createPeer` gives a peer with a data directory. */
export const defaultMaxPauseMs = 30_000;

/** What a directory needs of its peer. */
export interface VirtualDirectoryUser extends VolumeUser {
  readonly process: VirtualProcess<PeerCore>;
  /** The promise does not resolve while the process is frozen, or after its death. */
  sleep(forMs: number): Promise<void>;
  /** Resolves when this process reads what another one writes to a pipe now. Default: after one system call. */
  transit?(from: Contact): Promise<void>;
}

/** The lock, the sockets and the process list of a {@link VirtualVolume}, as one process sees them. */
export class VirtualDirectory implements DataDirectory, PortChooser {
  readonly path: string;
  readonly self: string;
  /** `volumeOf` finds this by its name. */
  readonly simulatedDisk: SimulatedDisk;
  readonly #volume: VirtualVolume;
  readonly #entry: ListedProcess;
  readonly #user: VirtualDirectoryUser;
  readonly #listeners: (() => void)[] = [];
  readonly #clients = new Set<SocketClient>();
  readonly #profileListeners = new Set<() => void>();
  #onAsk: (() => void) | undefined;
  readonly #pipes = new Set<VirtualPipe>();
  #takePipe: PipeTaker | undefined;
  #tickets = 0;
  #hasEnded = false;
  restores = 0;
  profile: DirectoryProfile;

  constructor(volume: VirtualVolume, self: string, entry: ListedProcess, user: VirtualDirectoryUser) {
    this.path = volume.path;
    this.self = self;
    this.simulatedDisk = simulatedDisk(volume, self, user, () => this.#hasEnded);
    this.#volume = volume;
    this.#entry = entry;
    this.#user = user;
    this.profile = volume.profile ?? { createdAt: entry.startedAt, services: [] };
  }

  /** Adds this process to the directory's list. @returns the peers to join through */
  enter(): Contact[] {
    this.#list();
    this.profile = this.#volume.profile ?? this.profile;
    this.#user.record?.({ did: "enter", name: this.self });
    return this.#othersExcept(() => false);
  }

  /** Checks the directory until the process ends. Call it once the process has an event loop. */
  async watch(): Promise<void> {
    for (await this.#user.sleep(checkIntervalMs); !this.#hasEnded; await this.#user.sleep(checkIntervalMs)) {
      await this.restore();
      for (const stranger of this.#othersExcept((name, contact) => this.#knows(name, contact)))
        this.#user.process.call((core, now) => core.connect(now, stranger));
      this.#refreshProfile();
      for (const listener of this.#listeners) listener();
    }
  }

  get isListed(): boolean {
    return this.#volume.sockets.has(this.self);
  }

  onProfileChange(listener: () => void): () => void {
    this.#profileListeners.add(listener);
    return () => void this.#profileListeners.delete(listener);
  }

  hasQueueFiles(): boolean {
    return this.#volume.files.size > 0 || this.#volume.replicaFiles.size > 0;
  }

  hasStored(): boolean {
    return this.#volume.replicaFiles.size > 0;
  }

  get localPort(): PortChooser["localPort"] {
    return this.#volume.localPort;
  }

  readCopies(): 1 | 2 | undefined {
    return this.#volume.copies;
  }

  writeCopies(copies: 1 | 2): void {
    this.#volume.copies = copies;
  }

  readRetiring(): boolean {
    return this.#volume.isRetiring;
  }

  async writeRetiring(isRetiring: boolean): Promise<void> {
    await this.#user.systemCall(this.#volume.syncMs);
    if (isRetiring && this.#volume.isFull) throw new Error("no space left on device");
    this.#volume.isRetiring = isRetiring;
  }

  openMaps(user: MapFolderUser): MapFolder {
    return virtualMaps(this.#volume, this.#user, user);
  }

  readLock(): DirectoryLock {
    return this.#volume.lock;
  }

  readId(): string {
    this.#volume.id ??= `${this.self}/${this.restores}`;
    return this.#volume.id;
  }

  passLock(lock: DirectoryLock, to: string | undefined): boolean {
    const hasPassed = this.#volume.passLock(lock, to);
    if (hasPassed) this.#user.record?.({ did: "pass", from: lock.holder, to });
    return hasPassed;
  }

  listed(): { name: string; maxPauseMs: number }[] {
    return Array.from(this.#volume.processes, ([name, { maxPauseMs }]) => ({ name, maxPauseMs }));
  }

  maxPauseMsOf(process: string): number | undefined {
    return this.#volume.processes.get(process)?.maxPauseMs;
  }

  readsToEnd(process: string): boolean {
    return this.#volume.processes.has(process);
  }

  connect(process: string, listener: ProcessListener): () => void {
    let isWanted = true;
    const later = (code: () => void): void => void this.#user.systemCall(1).then(() => isWanted && code());
    const socket = this.#volume.sockets.get(process);
    if (socket === undefined) later(() => listener.onClose(true));
    // A connection that closes does not show whether its process has ended. Only a refused attempt does.
    socket?.accept({
      answer: () => later(() => listener.onAnswer?.()),
      close: () => later(() => listener.onClose(false)),
    });
    return () => {
      isWanted = false;
    };
  }

  askForLock(holder: string): () => void {
    let isWanted = true;
    const asker = (): string | undefined => (isWanted && !this.#hasEnded ? this.self : undefined);
    this.#volume.sockets.get(holder)?.accept({ answer() {}, close() {}, asker });
    return () => {
      isWanted = false;
    };
  }

  get askers(): readonly string[] {
    return [...this.#clients].flatMap((client) => client.asker?.() ?? []);
  }

  onAsk(listener: () => void): void {
    this.#onAsk = listener;
  }

  openPipe(holder: string, take: PipeTaker): void {
    const [socket, entry] = [this.#volume.sockets.get(holder), this.#volume.processes.get(holder)];
    if (socket === undefined || entry === undefined) return;
    const pipe = this.#newPipe(entry.contact);
    socket.acceptPipe(pipe, this.#entry.contact);
    pipe.arrive(() => {
      pipe.listener = take(pipe);
    });
  }

  onPipe(take: PipeTaker): void {
    this.#takePipe = take;
  }

  newTicket(): string {
    return `${this.self}/${++this.#tickets}`;
  }

  /** A fault: the pipes of this process fail, although both sides keep running. */
  resetPipes(): void {
    for (const pipe of this.#pipes) pipe.reset();
  }

  disconnectAll(): void {
    for (const client of this.#clients) client.close();
    this.#clients.clear();
  }

  async restore(): Promise<void> {
    if (this.#hasEnded || this.isListed) return;
    this.#list();
    this.restores++;
  }

  onCheck(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** Ends gracefully, and removes this process from the directory's list. */
  close(): void {
    this.kill();
    this.#volume.processes.delete(this.self);
  }

  /** The kernel closes the socket of a killed process. Its entry and its locks stay. */
  kill(): void {
    this.#hasEnded = true;
    this.#volume.sockets.delete(this.self);
    this.disconnectAll();
    for (const pipe of this.#pipes) pipe.close();
  }

  /** Whether the peer knows a process as a member of its network. */
  #knows(process: string, { id }: Contact): boolean {
    const known = this.#user.process.core.peer(id);
    return (known?.status === "alive" || known?.status === "suspect") && processName(known) === process;
  }

  #list(): void {
    this.disconnectAll();
    this.#volume.processes.set(this.self, this.#entry);
    this.#volume.sockets.set(this.self, {
      accept: (client) => void this.#accept(client),
      acceptPipe: (dialed, from) => this.#acceptPipe(dialed, from),
    });
    if (this.#entry.isObserver) return;
    const { createdAt, services } = this.#volume.profile ?? this.profile;
    this.#volume.profile = { createdAt, services: withService(services, this.#entry.service) };
  }

  #refreshProfile(): void {
    const { profile = this.profile } = this.#volume;
    const { service, isObserver } = this.#entry;
    if (isSameProfile(profile, this.profile)) return;
    this.profile = profile;
    if (service !== undefined && !isObserver && profile.services.includes(service))
      this.#volume.profile = { ...profile, services: withService(profile.services, service) };
    for (const listener of this.#profileListeners) listener();
  }

  /** The kernel accepts the connection at once, but only a process that runs can answer. */
  async #accept(client: SocketClient): Promise<void> {
    this.#clients.add(client);
    await this.#user.systemCall(1);
    if (!this.#clients.has(client)) return;
    client.answer();
    if (client.asker !== undefined) this.#onAsk?.();
    if (this.readLock().holder === this.self) return;
    this.#clients.delete(client);
    client.close();
  }

  #newPipe(other: Contact): VirtualPipe {
    const transit = (): Promise<void> => this.#user.transit?.(other) ?? this.#user.systemCall(1);
    const pipe: VirtualPipe = new VirtualPipe(transit, () => this.#pipes.delete(pipe));
    this.#pipes.add(pipe);
    return pipe;
  }

  #acceptPipe(dialed: VirtualPipe, from: Contact): void {
    const pipe = this.#newPipe(from);
    pipe.connect(dialed);
    pipe.arrive(() => {
      if (this.readLock().holder === this.self) pipe.listener = this.#takePipe?.(pipe);
      else pipe.close();
    });
  }

  /** The contacts of the other running processes that share our secret. Also removes the entries of ended processes. */
  #othersExcept(isKnown: (name: string, contact: Contact) => boolean): Contact[] {
    const { processes, sockets } = this.#volume;
    const contacts: Contact[] = [];
    for (const [name, { contact, secret }] of processes) {
      if (name === this.self || isKnown(name, contact)) continue;
      if (!sockets.has(name)) processes.delete(name);
      else if (secret === this.#entry.secret) contacts.push(contact);
    }
    return contacts;
  }
}
