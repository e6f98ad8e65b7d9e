/**
 * The request workload of a scenario. Each payload is unique, and the reply repeats it with the responder's id, so a
 * mismatched reply is detected.
 */

import type { Direct } from "../../protocol/core/model/message.ts";
import type { PeerEvent } from "../../protocol/core/peer-events.ts";
import type { DirectRequest } from "../../protocol/core/session/sessions.ts";
import type { TraceLine } from "../trace/trace-lines.ts";
import { calmNeededMs, type GuaranteeWorld, type Violation } from "./guarantees.ts";
import type { SimulatedPeer } from "./simulated-peer.ts";

/** The state of the run that decides whether a fault explains a timeout. */
export type RequestWorld = Pick<GuaranteeWorld, "at" | "now" | "calmSince" | "processes" | "write">;

const answerWithinMs = 10_000;
/** How late a request may time out, because peers check their deadlines only when they wake up. */
const lateMs = 1_000;
/** Every fourth reply is delayed this long, so that replies overtake each other, and some outlive their requester. */
const slowMs = 2_000;
const firstQuestionsMax = 16;

interface PendingRequest {
  readonly other: SimulatedPeer;
  readonly line: TraceLine;
  /** The requester's clock skew when it sent the request. A later clock jump makes the request time out early. */
  readonly aheadMs: number;
}

interface ReceivedRequest {
  readonly peer: SimulatedPeer;
  readonly question: Direct;
  readonly text: string;
  /** When to reply, by the responder's clock. Undefined until the responder has first handled the request. */
  dueAt?: number;
}

/** Sends requests, replies to them, and checks each outcome. */
export class RequestWorkload {
  readonly #world: RequestWorld | undefined;
  /** Pending requests of each peer, by token. */
  readonly #open = new Map<SimulatedPeer, Map<number, PendingRequest>>();
  /** Received requests. Replies are deferred, because a core can't be called while it is emitting an event. */
  #arrived: ReceivedRequest[] = [];
  /** Peers that have just joined, in a run with requests. */
  readonly #newcomers: SimulatedPeer[] = [];
  #lastToken = 0;
  /** The first token of the final requests. They are sent after all faults have ended, so they must succeed. */
  #firstFinalToken = Number.POSITIVE_INFINITY;
  /** The first wrong outcome of a request at each peer. */
  readonly #violations = new Map<SimulatedPeer, Violation>();

  /**
   * @param world - tells whether a fault explains a timeout. Without it, only the final requests are checked for
   * timeouts
   */
  constructor(world?: RequestWorld) {
    this.#world = world;
  }

  /** Sends a request from one peer to another. Returns the trace line. */
  ask(at: number, peer: SimulatedPeer, other: SimulatedPeer): TraceLine {
    const token = ++this.#lastToken;
    const line = { at, peer: peer.number, event: "asked", subject: other.id, token };
    this.#open
      .getOrInsertComputed(peer, () => new Map<number, PendingRequest>())
      .set(token, {
        other,
        line,
        aheadMs: peer.process.core.aheadMs,
      });
    send(peer, { token, to: other.id, kind: "question", about: 0, answerWithinMs }, questionOf(token));
    return line;
  }

  /** From now on, every request must succeed. Returns the deadline for requests that are sent now. */
  beginFinal(at: number): number {
    this.#firstFinalToken = this.#lastToken + 1;
    return at + answerWithinMs + lateMs;
  }

  /** Sends the replies that are due, and the first requests of peers that have just joined. */
  answer(): void {
    for (const peer of this.#newcomers.splice(0)) this.#askAtOnce(peer);
    const arrived = this.#arrived;
    this.#arrived = [];
    for (const one of arrived) {
      const { peer, question, text } = one;
      if (!peer.isUp) continue;
      if (peer.process.frozen || !this.#isDue(one)) this.#arrived.push(one);
      else {
        const { origin: id, epoch, address, seq } = question.batch;
        send(
          peer,
          { token: 0, to: id, asker: { id, epoch, address }, kind: "answer", about: seq },
          answerOf(peer, text),
        );
      }
    }
  }

  onEvent(peer: SimulatedPeer, event: PeerEvent): void {
    if (event.type === "joined" && this.#lastToken > 0) this.#newcomers.push(peer);
    if (event.type === "direct") this.#arrived.push({ peer, question: event.message, text: textOf(event.message) });
    if (event.type !== "answered" && event.type !== "unanswered") return;
    const { token } = event;
    const open = this.#open.get(peer)?.get(token);
    if (open === undefined) return;
    const { other, line } = open;
    let fault: string | undefined;
    if (event.type === "answered" && event.message.kind === "answer") {
      if (textOf(event.message) !== answerOf(other, questionOf(token))) fault = "got the answer to another question";
    } else if (token >= this.#firstFinalToken) return;
    else if (event.type === "unanswered" && event.reason === "timeout" && this.#wereHealthy(peer, open)) {
      fault = `got a timeout from peer ${other.number}, though both were healthy`;
    }
    this.#open.get(peer)!.delete(token);
    if (fault === undefined || this.#violations.has(peer)) return;
    this.#violations.set(peer, violationOf(fault, line, this.#world?.at ?? line.at, event.type));
  }

  /**
   * The first violation at this peer. A final request is excused if a congested uplink has disturbed the network since,
   * because that can get a peer declared dead.
   */
  violation(at: number, peer: SimulatedPeer, calmSince: number): Violation | undefined {
    if (this.#violations.has(peer)) return this.#violations.get(peer);
    for (const [token, { line }] of this.#open.get(peer) ?? []) {
      if (at < line.at + answerWithinMs + lateMs || (token >= this.#firstFinalToken && calmSince > line.at)) continue;
      const how =
        token < this.#firstFinalToken ? "was never told how its question ended" : "got no answer, though all was calm";
      return violationOf(how, line, at, "unanswered");
    }
    return undefined;
  }

  /** Sends requests right after the join, to cover responders that don't know the requester yet. */
  #askAtOnce(peer: SimulatedPeer): void {
    const world = this.#world;
    if (world === undefined || !peer.isUp || peer.process.frozen || Number.isFinite(this.#firstFinalToken)) return;
    const others = world.processes.filter(({ isUp }) => isUp).slice(0, firstQuestionsMax);
    for (const other of others) world.write(this.ask(world.at, peer, other));
  }

  #isDue(one: ReceivedRequest): boolean {
    const token = Number.parseInt(one.text, 10);
    if (token % 4 !== 0 || token >= this.#firstFinalToken) return true;
    const now = one.peer.call((_core, time) => time);
    one.dueAt ??= now + slowMs;
    return one.dueAt <= now;
  }

  /**
   * Whether both peers and the network have been free of faults since their start, or since long before the request.
   */
  #wereHealthy(peer: SimulatedPeer, { other, line, aheadMs }: PendingRequest): boolean {
    if (this.#world === undefined || peer.process.core.aheadMs !== aheadMs) return false;
    const { at, now, calmSince } = this.#world;
    const startedAt = now - at;
    const longBefore = startedAt + line.at - calmNeededMs;
    const wasHealthy = (one: SimulatedPeer) => one.isHonest && one.calmSince <= Math.max(one.startedAt, longBefore);
    return calmSince <= Math.max(startedAt, longBefore) && wasHealthy(peer) && wasHealthy(other);
  }
}

function violationOf(fault: string, line: TraceLine, at: number, event: string): Violation {
  const message = `peer ${line.peer} ${fault}`;
  return { promise: "questions are answered", message, lines: [line, { ...line, at, event }] };
}

function questionOf(token: number): string {
  return `${token}?`.repeat(1 + (token % 16));
}

function answerOf({ id }: SimulatedPeer, question: string): string {
  return `${id} answers ${question}`;
}

function textOf({ batch }: Direct): string {
  return new TextDecoder().decode(batch.messages[0]!.payload);
}

function send(
  peer: SimulatedPeer,
  request: Omit<DirectRequest, "contents" | "publishedAt" | "orderingKey">,
  text: string,
): void {
  const contents = [{ topic: "shared", payload: new TextEncoder().encode(text) }];
  const orderingKey = request.kind === "message" ? "message" : "none";
  peer.call((core, now) => core.send(now, { ...request, orderingKey, contents, publishedAt: now }));
}
