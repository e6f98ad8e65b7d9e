/** What the members of a cluster have observed: whom each counts as alive, and when each got a message. */

/** A published message. Times are in milliseconds. */
export interface Published {
  readonly id: string;
  readonly from: number;
  readonly at: number;
  /** When each other member first got the message. */
  readonly arrivals: Map<number, number>;
}

/** A request. Times are in milliseconds. */
export interface Requested {
  readonly id: string;
  readonly at: number;
  answeredAt: number | undefined;
}

/** The member lists and deliveries of a cluster. Members are named by their places. */
export class Observations {
  /** How often a member has stopped counting another one as alive. */
  deaths = 0;
  readonly #alive: Set<number>[];
  readonly #messages = new Map<string, Published>();
  readonly #requests = new Map<string, Requested>();

  constructor(members: number) {
    this.#alive = Array.from({ length: members }, () => new Set());
  }

  /** Whether each member counts all others as alive. */
  get isWhole(): boolean {
    return this.#alive.every((others) => others.size === this.#alive.length - 1);
  }

  /** Whether no member counts this one as alive. */
  isGone(place: number): boolean {
    return this.#alive.every((others) => !others.has(place));
  }

  /** A new process starts at this place, and knows nobody yet. */
  onStart(place: number): void {
    this.#alive[place]!.clear();
  }

  onMember(observer: number, subject: number, isAlive: boolean): void {
    if (subject === observer) return;
    if (isAlive) this.#alive[observer]!.add(subject);
    else if (this.#alive[observer]!.delete(subject)) this.deaths++;
  }

  /** Numbers a new message. */
  onPublish(from: number, at: number): Published {
    const message = { id: `m${this.#messages.size}`, from, at, arrivals: new Map() };
    this.#messages.set(message.id, message);
    return message;
  }

  /** An echo to the publisher is no delivery, and neither is a replay to a restarted member. */
  onMessage(receiver: number, id: string, at: number): void {
    const message = this.#messages.get(id);
    if (message === undefined || message.from === receiver || message.arrivals.has(receiver)) return;
    message.arrivals.set(receiver, at);
  }

  /** Numbers a new request. */
  onRequest(at: number): Requested {
    const request = { id: `r${this.#requests.size}`, at, answeredAt: undefined };
    this.#requests.set(request.id, request);
    return request;
  }

  onAnswer(id: string, at: number): void {
    this.#requests.get(id)!.answeredAt = at;
  }

  /** How long the deliveries of these messages have been waiting that are still missing. */
  waitsOf(messages: readonly Published[], now: number): number[] {
    return messages.flatMap(({ at, arrivals }) => new Array(this.#alive.length - 1 - arrivals.size).fill(now - at));
  }

  /** The share of the deliveries of these messages that has happened, from 0 to 1. */
  deliveredShare(messages: readonly Published[]): number {
    return delaysOf(messages).length / (messages.length * (this.#alive.length - 1));
  }
}

/** The time from the publish to each delivery of these messages. */
export function delaysOf(messages: readonly Published[]): number[] {
  return messages.flatMap(({ at, arrivals }) => [...arrivals.values()].map((arrivedAt) => arrivedAt - at));
}
