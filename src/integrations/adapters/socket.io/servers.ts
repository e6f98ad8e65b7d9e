/** The Socket.IO servers of a network: who they are, and what they tell each other. */
import { randomBytes } from "node:crypto";
import type { ServerId } from "socket.io-adapter";
import type { Peer, PeerId, Presence, ReceivedMessage } from "../../../index.ts";
import { declarePause } from "../../../peer/api/recent-stall.ts";
import { readJson, writeJson } from "../bytes-in-json.ts";
import { Messenger } from "../messenger.ts";
import { MessageType } from "./library.ts";
import { checkedMessage, type ServerMessage } from "./messages.ts";
import { canBeMissed, Recovery } from "./recovery.ts";

/** One namespace of this server. */
export interface NamespaceListener {
  /**
   * Receives a message that another server sent at least `delayMs` ago. If the message is recoverable, `offset` is the
   * recovery offset to send to clients with it.
   */
  receive(message: ServerMessage, offset: string | undefined, delayMs: number): void;
  /** Nothing more will come from this server. */
  lost(server: ServerId): void;
}

/** The length of a peer's id. A server's id begins with the id of its peer. */
const peerIdLength = 32;

/** One server and its view of the other servers. It is visible to them for as long as it has a namespace. */
export class Servers {
  /** This server's id: the id of its peer, followed by a random short name. */
  readonly id: ServerId;
  /** What clients may have missed; undefined without `connectionStateRecovery`. */
  readonly recovery: Recovery | undefined;
  /** Resolves when all servers that started before this one are known. Undefined from then on. */
  introduction: Promise<void> | undefined;
  /** Resolves when `recovery` has what was sent before this server began. */
  past: Promise<void> | undefined;
  readonly #peer: Peer;
  readonly #messenger: Messenger;
  readonly #key: string;
  readonly #sending: { readonly retain: boolean };
  readonly #presence: Presence;
  readonly #namespaces = new Map<string, NamespaceListener>();
  #lastPlace = 0;

  /** @param awayMaxMs - how long a client may be away and still recover; undefined if it can't */
  constructor(peer: Peer, key: string, awayMaxMs?: number, retain = true) {
    this.id = `${peer.id}/${randomBytes(4).toString("base64url")}`;
    this.recovery = awayMaxMs === undefined ? undefined : new Recovery(awayMaxMs);
    this.#peer = peer;
    // The clients of a stalled server stay connected. If it counted as dead, the others would answer without them.
    declarePause(peer);
    this.#messenger = new Messenger(peer);
    this.#key = key;
    this.#sending = { retain: retain || this.recovery !== undefined };
    this.#presence = peer.presence(key);
  }

  /** Adds a namespace to this server. */
  join(namespace: string, listener: NamespaceListener): void {
    if (this.#namespaces.size === 0) this.#open();
    this.#namespaces.set(namespace, listener);
  }

  /**
   * Removes a namespace after delivering the messages that have arrived. For the last namespace, it resolves when the
   * other servers know.
   */
  async leave(namespace: string, listener: NamespaceListener): Promise<void> {
    await this.#messenger.delivered();
    // The close notice is published, so it could overtake direct responses, and the requests of other servers would end
    // without those responses.
    await this.#messenger.flush();
    if (this.#namespaces.get(namespace) !== listener) return;
    this.#namespaces.delete(namespace);
    this.tell({ uid: this.id, nsp: namespace, type: MessageType.ADAPTER_CLOSE });
    if (this.#namespaces.size > 0) return;
    // The peer may be closed before its Socket.IO server.
    if (this.#peer.peers().length > 0) this.#presence.untrack(this.id);
    await this.#messenger.close();
  }

  /** The ids of all other servers. */
  others(): ServerId[] {
    return this.#presence.list().flatMap(({ key }) => (key === this.id ? [] : [key]));
  }

  /** Makes a function that says whether a server has started only after this call, and so missed earlier messages. */
  startedLater(): (server: ServerId) => boolean {
    const [known, now] = [new Set(this.others()), this.#peer.now()];
    return (server) =>
      !known.has(server) && this.#presence.list().some(({ key, writtenAt }) => key === server && writtenAt > now);
  }

  /**
   * Publishes a message to all other servers.
   *
   * @returns the recovery offset to send to this server's clients, if the message is recoverable
   * @throws TypeError if JSON can't encode the message
   */
  tell(message: ServerMessage): string | undefined {
    const told = canBeMissed(message) ? { ...message, place: ++this.#lastPlace } : message;
    this.#messenger.send(this.#key, writeJson(told), this.#sending).catch(this.#messenger.warn);
    const offset = this.recovery?.take(told);
    return told === message ? undefined : offset;
  }

  /** Sends a message to one server. Data from a client must not crash this process, so errors become warnings. */
  async send(server: ServerId, message: ServerMessage): Promise<void> {
    try {
      await this.#messenger.send(this.#key, writeJson(message), { to: peerOf(server) });
    } catch (error) {
      this.#messenger.warn(error);
    }
  }

  #open(): void {
    if (this.recovery !== undefined) this.past = this.#remember(this.recovery).catch(this.#messenger.warn);
    this.#messenger.listen(this.#key, (json, _message, { publishedBy }) => {
      const delayMs = this.#peer.now() - publishedBy;
      const message = messageIn(json);
      return () => void (async () => this.#take(message, delayMs))();
    });
    void this.#follow(this.#presence.changes());
    this.#presence.track(this.id);
    const introduced = () => {
      this.introduction = undefined;
    };
    this.introduction = this.#presence.ready().then(introduced, introduced);
  }

  #take(message: ServerMessage, delayMs: number): void {
    const { uid, nsp } = message;
    if (uid === this.id) return;
    if (message.type === "return") this.recovery?.drop(message.pid);
    const offset = this.recovery?.take(message);
    const listener = this.#namespaces.get(nsp);
    if (listener !== undefined) listener.receive(message, offset, delayMs);
    // The requesting server must not wait for a namespace that this server does not have.
    else if ("data" in message && "requestId" in message.data) {
      void this.send(uid, { uid: this.id, nsp, type: MessageType.ADAPTER_CLOSE });
    }
  }

  async #follow(changes: ReturnType<Presence["changes"]>): Promise<void> {
    this.#messenger.signal.addEventListener("abort", () => changes.return?.());
    for await (const { key, value } of changes) {
      if (value !== undefined) continue;
      // A listener's error belongs to the application, and must not end this loop.
      for (const listener of this.#namespaces.values()) void (async () => listener.lost(key))();
    }
  }

  /** Replays the retained messages, for clients that disconnected before this server started. */
  async #remember(recovery: Recovery): Promise<void> {
    const read = (json: Buffer, { publishedAt }: ReceivedMessage) => void recovery.take(messageIn(json), publishedAt);
    const end = this.#messenger.listen(this.#key, read, { history: "retained" });
    await this.#peer.caughtUp().finally(end);
  }
}

function messageIn(json: Buffer): ServerMessage {
  return checkedMessage(readJson(json.toString()));
}

function peerOf(server: ServerId): PeerId {
  return server.slice(0, peerIdLength) as PeerId;
}
