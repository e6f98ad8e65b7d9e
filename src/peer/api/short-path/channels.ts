/**
 * Opens the channels between the holder of a data directory and its other processes, and decides who may use them.
 *
 * Anyone who may enter the directory can connect to its sockets, even with another secret. So a channel proves nothing
 * by itself. It is opened with a ticket that has come over the peer's connection, and is used only while the peer has
 * such a connection to that process.
 *
 * The holder needs no proof, because whoever can replace its socket can also replace the queues' files.
 *
 * A channel stays open when the lock moves on, or the directory is deleted, because closing it would leave its calls in
 * doubt. It closes when either peer ends, or declares the other dead.
 *
 * Specification: docs/internals/protocol/formats.md, "The short path".
 */
import type { PeerId } from "../../../protocol/core/model/identity.ts";
import { type DataDirectory, type Pipe, processName } from "../data-directory.ts";
import type { PeerRequests } from "../runner.ts";
import { Channel, type ChannelListener, isSame, type Remote } from "./channel.ts";
import type { ReadFrame } from "./frames.ts";

/** What the channels need of their peer. It gets the frames of the open channels. */
export interface ChannelOwner extends ChannelListener {
  /** The peer's core. It is only read here, so these calls need not be core inputs. */
  readonly core: Pick<PeerRequests, "peer" | "isLinkedTo">;
  /**
   * Resolves once the pipes have been read, including all that was written to them before the message that the peer has
   * just received.
   */
  afterReads(): Promise<void>;
  /** Asks a process for {@link Channels.ticketFor}. @returns undefined or an empty string if it has none */
  askForTicket(holder: PeerId): Promise<string | undefined>;
}

/** The channels of one process. */
export class Channels implements ChannelListener {
  readonly #directory: DataDirectory;
  readonly #owner: ChannelOwner;
  readonly #all = new Set<Channel>();
  /**
   * The channel for new calls to each process. Two processes that have each been the holder may have a second channel
   * between them.
   */
  readonly #open = new Map<PeerId, Channel>();
  /** The unused tickets, of which each process has at most one. */
  readonly #tickets = new Map<string, Remote>();
  /**
   * The peers to which this process has tried to open a channel since the directory's last check. It tries only once,
   * because reading the lock is a system call.
   */
  readonly #tried = new Set<PeerId>();
  /** The holders that have yet to answer the request for a ticket. */
  readonly #asked = new Set<PeerId>();
  #isEnded = false;

  constructor(directory: DataDirectory, owner: ChannelOwner) {
    this.#directory = directory;
    this.#owner = owner;
    directory.onPipe((pipe) => this.#add(pipe, undefined));
    directory.onCheck(() => {
      this.#tried.clear();
      for (const channel of this.#all) if (channel.state === "open" && !this.#isLinked(channel)) this.#lapse(channel);
    });
  }

  /** The bytes that this process has written, and the kernel has not taken yet. */
  get unsentBytes(): number {
    return [...this.#all].reduce((sum, { unsentBytes }) => sum + unsentBytes, 0);
  }

  /** The channel for a call to a peer. If there is none, one may be opened for later calls. */
  to(id: PeerId): Channel | undefined {
    const channel = this.#open.get(id);
    if (channel !== undefined) return this.#isLinked(channel) ? channel : undefined;
    if (!this.#tried.has(id)) void this.#dial(id);
    return undefined;
  }

  /** Whether calls from this peer may be waiting in a pipe. */
  has(id: PeerId): boolean {
    return this.#open.has(id);
  }

  /**
   * Whether a call that has arrived may run. After a stall, this process may read that a connection has closed before it
   * reads the last calls of that process, such as the result of a job. So a channel outlasts the connection by one read.
   */
  admitsCall(channel: Channel): boolean {
    if (this.#isLinked(channel)) channel.wasLinked = true;
    else this.#lapse(channel);
    return channel.wasLinked;
  }

  /** Issues a ticket, which opens one channel. @returns an empty string unless the process is a member */
  ticketFor(process: Remote): string {
    if (!this.#isMember(process)) return "";
    this.#revokeTicketOf(process);
    const ticket = this.#directory.newTicket();
    this.#tickets.set(ticket, process);
    return ticket;
  }

  /** A process has died or left. One that has left closes its channels itself, after its last answers. */
  peerEnded(process: Remote, hasLeft: boolean): void {
    this.#revokeTicketOf(process);
    if (hasLeft) return;
    for (const channel of this.#all)
      if (isSame(channel.remote, process)) void this.#owner.afterReads().then(() => channel.close());
  }

  end(): void {
    this.#isEnded = true;
    for (const channel of this.#all) channel.close();
  }

  onFrame(channel: Channel, frame: ReadFrame): boolean {
    if (channel.state === "open") return this.#owner.onFrame(channel, frame);
    const isAccepted = channel.state === "accepted";
    if (frame.kind !== (isAccepted ? "hello" : "welcome")) return false;
    if (isAccepted) channel.remote = this.#tickets.get(frame.text);
    if (isAccepted) this.#tickets.delete(frame.text);
    if (channel.remote === undefined || !this.#isMember(channel.remote)) return false;
    if (isAccepted) channel.signal("welcome");
    channel.state = "open";
    this.#open.set(channel.remote.id, channel);
    return true;
  }

  onClose(channel: Channel): void {
    this.#all.delete(channel);
    if (channel.remote !== undefined && this.#open.get(channel.remote.id) === channel)
      this.#open.delete(channel.remote.id);
    this.#owner.onClose(channel);
  }

  /**
   * Opens a channel to a peer if that is the holder. Only the holder keeps the connections to its socket, and all
   * frequent calls begin or end there.
   */
  async #dial(id: PeerId): Promise<void> {
    this.#tried.add(id);
    const epoch = this.#owner.core.peer(id)?.epoch;
    if (epoch === undefined || this.#asked.has(id)) return;
    const holder = { id, epoch };
    if (!this.#isHolder(holder) || [...this.#all].some(({ remote }) => isSame(remote, holder))) return;
    this.#asked.add(id);
    const ticket = await this.#owner.askForTicket(id);
    this.#asked.delete(id);
    if (!ticket || this.#isEnded) return;
    this.#directory.openPipe(processName(holder), (pipe) => {
      const channel = this.#add(pipe, holder);
      channel.signal("hello", 0, ticket);
      return channel;
    });
  }

  #add(pipe: Pipe, holder: Remote | undefined): Channel {
    const channel = new Channel(pipe, holder, this);
    this.#all.add(channel);
    if (this.#isEnded) channel.close();
    return channel;
  }

  /**
   * Whether the peer still has a connection to the channel's process. It drops its connections when a secret is revoked
   * or expires, which must end the channel's calls too.
   */
  #isLinked({ remote }: Channel): boolean {
    return this.#owner.core.isLinkedTo(remote!.id);
  }

  #lapse(channel: Channel): void {
    if (!channel.wasLinked) return;
    void this.#owner.afterReads().then(() => {
      channel.wasLinked = this.#isLinked(channel);
    });
  }

  #isHolder(process: Remote): boolean {
    try {
      return this.#directory.readLock().holder === processName(process);
    } catch {
      // The next check of the directory reports the error.
      return false;
    }
  }

  #isMember({ id, epoch }: Remote): boolean {
    const state = this.#owner.core.peer(id);
    return state?.epoch === epoch && (state.status === "alive" || state.status === "suspect");
  }

  #revokeTicketOf(process: Remote): void {
    for (const [ticket, owner] of this.#tickets) if (isSame(owner, process)) this.#tickets.delete(ticket);
  }
}
