/**
 * Drives one core in virtual time, among programs whose conduct the test dictates. Nothing takes any time, so a test can
 * state the exact moment of each connection. Unlike the virtual network, it can also fail a connection for any reason.
 */
import { isLoopbackAddress } from "../../../src/protocol/classic/loopback.ts";
import type { ClassicMessage } from "../../../src/protocol/core/classic.ts";
import type { Core, DownReason, Effects, LinkId } from "../../../src/protocol/core/effects.ts";
import { type Address, splitAddress } from "../../../src/protocol/core/model/address.ts";
import type { AnyMessage } from "../../../src/sim/virtual-peer.ts";

/**
 * What becomes of a connection: the program `answers` as a living peer does, is `frozen`, or answers with the result of
 * a function. With `reset` and `closed`, the connection ends after the request, and with other reasons it is never made.
 */
export type Conduct = "answers" | "frozen" | DownReason | ((request: ClassicMessage) => ClassicMessage | undefined);

/** A connection that the core has dialed. */
interface Call {
  readonly at: number;
  readonly to: Address;
  readonly conduct: Conduct;
  message?: ClassicMessage;
}

export class ScriptedDriver<C extends Core<AnyMessage>, Event extends { readonly type: string }> {
  readonly core: C;
  /** By address. Programs that are not named here answer. */
  readonly conduct = new Map<Address, Conduct>();
  readonly calls: Call[] = [];
  now = 0;
  /** The IP at which others reach the core's machine, if the core is to know it. */
  localIp: string | undefined;
  readonly events: (Event & { readonly at: number })[] = [];
  readonly #dialed = new Map<LinkId, Call>();
  readonly #replies = new Map<LinkId, AnyMessage[]>();
  /** Inputs that the effects have caused. A core must not get them within its own call. */
  readonly #inputs: (() => void)[] = [];
  #links = 0;

  constructor(make: (effects: Effects<AnyMessage, Event>) => C) {
    this.core = make({
      dial: (to) => this.#dial(to),
      send: (link, message) => this.#send(link, message),
      end() {},
      close: (link) => void this.#dialed.delete(link),
      notify: (event) => void this.events.push({ ...event, at: this.now }),
    });
  }

  /** The number of dialed connections that are open. */
  get openCalls(): number {
    return this.#dialed.size;
  }

  eventsOf<Type extends Event["type"]>(type: Type): (Event & { readonly type: Type; readonly at: number })[] {
    return this.events.filter((event) => event.type === type) as never;
  }

  /** When the core has dialed an address. */
  dialTimes(to: Address): number[] {
    return this.calls.filter((call) => call.to === to).map(({ at }) => at);
  }

  /** The messages of one type that have reached an address. */
  sentTo<Type extends ClassicMessage["type"]>(to: Address, type: Type): Extract<ClassicMessage, { type: Type }>[] {
    return this.calls.flatMap((call) => (call.to === to && call.message?.type === type ? [call.message] : [])) as never;
  }

  /** Connects to the core like an original program, and returns the replies. A connect request takes a millisecond. */
  say(from: Address, ...messages: AnyMessage[]): AnyMessage[] {
    const link = ++this.#links as LinkId;
    const replies: AnyMessage[] = [];
    this.#replies.set(link, replies);
    const outerIp = isLoopbackAddress(from) || splitAddress(from).ip === this.localIp ? undefined : this.localIp;
    this.core.linkUp(this.now, link, from, messages[0]!.type === "hello" ? "native" : "classic", outerIp);
    for (const message of messages) this.core.receive(this.now, link, message);
    this.run(messages[0]!.type === "connect-request" ? 1 : 0);
    this.core.linkDown(this.now, link, "closed");
    return replies;
  }

  run(forMs: number): void {
    this.runTo(this.now + forMs);
  }

  runTo(end: number): void {
    for (let steps = 0; steps < 100_000; steps++) {
      while (this.#inputs.length > 0) this.#inputs.shift()!();
      const { nextWake } = this.core;
      this.now = Math.max(this.now, Math.min(nextWake, end));
      if (nextWake > end) return;
      this.core.wake(this.now);
    }
    throw new Error(`the core keeps waking at ${this.now}`);
  }

  #dial(to: Address): LinkId {
    const link = ++this.#links as LinkId;
    const conduct = this.conduct.get(to) ?? "answers";
    const call = { at: this.now, to, conduct };
    this.calls.push(call);
    this.#dialed.set(link, call);
    const isMade = typeof conduct === "function" || ["answers", "frozen", "reset", "closed"].includes(conduct);
    if (isMade) this.#later(link, () => this.core.linkUp(this.now, link, to, "classic", this.localIp));
    else this.#end(link, conduct as DownReason);
    return link;
  }

  #send(link: LinkId, message: AnyMessage): void {
    this.#replies.get(link)?.push(message);
    const call = this.#dialed.get(link);
    if (call === undefined) return;
    const { conduct, to } = call;
    call.message = message as ClassicMessage;
    if (conduct === "frozen") return;
    const reply =
      typeof conduct === "function" ? conduct(call.message) : conduct === "answers" && usualReply(call.message, to);
    if (reply) this.#later(link, () => this.core.receive(this.now, link, reply));
    this.#end(link, conduct === "reset" ? "reset" : "closed");
  }

  #end(link: LinkId, reason: DownReason): void {
    this.#later(link, () => {
      this.#dialed.delete(link);
      this.core.linkDown(this.now, link, reason);
    });
  }

  #later(link: LinkId, input: () => void): void {
    this.#inputs.push(() => this.#dialed.has(link) && input());
  }
}

/** The reply of a living peer at an address. */
export function usualReply(request: ClassicMessage, at: Address): ClassicMessage | undefined {
  if (request.type === "connect-request") return { type: "connect-accepted" };
  if (request.type !== "liveness-request") return undefined;
  return { type: "liveness-reply", timestamp: request.timestamp, ip: request.ip, ownIp: splitAddress(at).ip };
}
