/** Many peers in this process, with a secret and default options, and what their applications have seen. */
import { Wires } from "../../src/peer/net/faults/wires.ts";
import { createSecret } from "../../src/peer/net/security/secret.ts";
import { type StartedPeer, startPeer } from "../../src/runtime/start/start-peer.ts";

/** A running peer. */
export interface Member extends StartedPeer {
  /** The number of peers that it lists as alive or suspect, itself included. */
  listed: number;
  /** The first message that it must receive, and how many it has received from that one on. */
  readonly firstMessage: number;
  received: number;
}

const topic = "news";
const payloadBytes = 200;

/** Starts, ends and separates peers, and counts deliveries and false deaths. */
export class Fleet {
  /** The running peers by ID, oldest first. */
  readonly #members = new Map<string, Member>();
  readonly #secret = createSecret();
  readonly #wires: Wires | undefined;
  /** The IDs on one side of the partition, from its start until the member lists are right again. */
  #side = new Set<string>();
  published = 0;
  falseDeaths = 0;

  /** @param mayPartition - routes all connections through paths that can be cut, which costs some CPU time */
  constructor(mayPartition: boolean) {
    this.#wires = mayPartition ? new Wires() : undefined;
  }

  get members(): Member[] {
    return [...this.#members.values()];
  }

  /** Whether each peer lists as many peers as there are. */
  get isRight(): boolean {
    return this.members.every(({ listed }) => listed === this.#members.size);
  }

  /** How many deliveries to the running peers are still missing. */
  get missing(): number {
    return this.members.reduce((sum, one) => sum + Math.abs(this.published - one.firstMessage - one.received), 0);
  }

  /** Starts a peer that has yet to join, through the three oldest ones. */
  async add(): Promise<Member> {
    const peers = this.members.slice(0, 3).map(({ peer }) => peer.address);
    const options = { secret: this.#secret, listen: { host: "127.0.0.1", port: 0 }, peers };
    const started = await startPeer(options, { wires: this.#wires });
    const member: Member = { ...started, listed: 1, firstMessage: this.published, received: 0 };
    const { peer } = member;
    this.#members.set(peer.id, member);
    peer.listen(topic, (message) => {
      if (Number(message.text()) >= member.firstMessage) member.received++;
    });
    // `alive` also ends a mere suspicion, so it counts only after a death.
    const dead = new Set<string>();
    peer.on("join", () => member.listed++);
    peer.on("leave", () => member.listed--);
    peer.on("alive", ({ peer: { id = "" } }) => {
      if (dead.delete(id)) member.listed++;
    });
    peer.on("dead", ({ peer: { id = "" } }) => {
      member.listed--;
      if (!this.#members.has(id)) return;
      dead.add(id);
      if (this.#members.has(peer.id) && this.#side.has(id) === this.#side.has(peer.id)) this.falseDeaths++;
    });
    return member;
  }

  /** Stops counting a peer that is about to end. */
  remove(member: Member): void {
    this.#members.delete(member.peer.id);
  }

  /** Publishes the next message. The peers take turns. A failure shows as missing deliveries, unless it spreads anyway. */
  publish(): void {
    const { members } = this;
    const text = String(this.published).padEnd(payloadBytes);
    const { peer } = members[this.published++ % members.length]!;
    peer.publish(topic, text).catch((error: Error) => console.error(`a publish has failed: ${error.message}`));
  }

  /** Cuts every second peer off from the others. */
  partition(): void {
    const side = this.members.filter((_member, index) => index % 2 === 0);
    const ports = new Set(side.map(({ watch }) => watch.port));
    this.#side = new Set(side.map(({ peer }) => peer.id));
    this.#wires!.change((one, other) => ports.has(one) !== ports.has(other));
  }

  /** Repairs all paths. Deaths across the partition stay excused until {@link forgetPartition}. */
  heal(): void {
    this.#wires!.change(undefined);
  }

  forgetPartition(): void {
    this.#side = new Set();
  }
}
