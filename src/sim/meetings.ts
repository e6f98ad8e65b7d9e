/**
 * Relayed connections at one virtual relay. Like `net/connections/relay-sockets.ts`, it pairs two links, and forwards
 * data between them.
 */
import type { Endpoint, LinkEnd, SimEvent } from "./link-ends.ts";
import type { Tcp } from "./tcp.ts";

/** The links that a process relays. Its core never sees them. */
export class HostedMeetings<Message> {
  readonly #tcp: Tcp<Message>;
  readonly #relay: Endpoint<Message>;
  readonly #announced = new Set<string>();
  /** Links that wait for the other side, with what has arrived on them. */
  readonly #waiting = new Map<LinkEnd<Message>, Message[]>();
  readonly #joined = new Map<LinkEnd<Message>, LinkEnd<Message>>();

  constructor(tcp: Tcp<Message>, relay: Endpoint<Message>) {
    this.#tcp = tcp;
    this.#relay = relay;
  }

  host(name: string): void {
    this.#announced.add(name);
    this.#join(name);
  }

  /**
   * Handles an input on a relayed link. No timeout is needed here: a client whose partner never arrives closes its
   * link.
   */
  input({ kind, message, bytes, timing }: SimEvent<Message>, end: LinkEnd<Message>): void {
    const other = this.#joined.get(end);
    if (kind === "up") {
      end.seen = "up";
      this.#waiting.set(end, []);
      this.#join(end.meeting!);
    } else if (kind === "message") {
      if (other === undefined) this.#waiting.get(end)?.push(message as Message);
      else this.#tcp.send(this.#relay, other.id, message as Message, bytes);
    } else if (kind === "slice" || kind === "fragment" || kind === "fragment-ack") {
      if (other !== undefined) this.#tcp.sendRaw(this.#relay, other.id, kind, bytes, timing);
    } else if (kind === "ended" || kind === "down") {
      for (const one of other === undefined ? [end] : [end, other]) {
        this.#waiting.delete(one);
        this.#joined.delete(one);
        this.#tcp.close(this.#relay, one.id);
      }
    }
  }

  #join(name: string): void {
    const [one, other] = [...this.#waiting.keys()].filter(({ meeting }) => meeting === name);
    if (one === undefined || other === undefined || !this.#announced.delete(name)) return;
    this.#copy(one, other);
    this.#copy(other, one);
  }

  #copy(from: LinkEnd<Message>, to: LinkEnd<Message>): void {
    for (const message of this.#waiting.get(from)!) this.#tcp.send(this.#relay, to.id, message);
    this.#waiting.delete(from);
    this.#joined.set(from, to);
  }
}
