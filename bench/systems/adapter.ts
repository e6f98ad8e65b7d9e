/** The contract of the adapters. They are plain JavaScript, so that no loader runs in a measured process. */
import type { Random } from "../../src/protocol/core/random.ts";

/** Where a member or a broker listens. */
export interface Address {
  readonly host: string;
  readonly port: number;
}

/** Who receives what. A member's place is its index in `reads`. */
export interface Topology {
  /** The topics that each member subscribes to. */
  readonly reads: readonly (readonly string[])[];
  /** The places of the members that answer requests. */
  readonly responders: readonly number[];
  /** The size of every payload. */
  readonly payloadBytes: number;
}

/** What all members of a running system share. */
export interface Deployment extends Topology {
  /** The adapter's own settings. */
  readonly options: object;
  readonly addresses: readonly Address[];
  readonly broker: Address;
  /** How many of the first members the others join through. */
  readonly contacts: number;
  readonly requestTimeoutMs: number;
}

/** The application's side of one client. */
export interface Application {
  readonly place: number;
  readonly random: Random;
  /** Receives each message. Some systems also deliver a member's own messages. */
  onMessage(payload: Uint8Array): void;
  /** Returns the response. */
  onRequest(payload: Uint8Array): Uint8Array;
  onSuspect?(): void;
  onDead?(id: string): void;
}

type Publish = (topic: string, payload: Buffer) => Promise<unknown> | undefined;

/** One connected member. A system omits what it does not support. */
export interface Client {
  /** Waits until this many members are reachable. */
  ready(atLeast: number): Promise<unknown>;
  /** Waits until publishers know the subscriptions, if `ready` does not imply that. */
  subscribed?(): Promise<unknown>;
  readonly publish: Publish;
  /** Replaces `publish` where a load awaits each message, if `publish` has no acknowledgement. */
  readonly publishAcknowledged?: Publish;
  /** Replaces `publish` at full speed, if `publish` does not batch. */
  readonly publishBatched?: Publish;
  /** Replaces `publish` where a load needs no retention, if `publish` retains. */
  readonly publishUnretained?: Publish;
  request?(payload: Buffer): Promise<unknown>;
  counters?(): Readonly<Record<string, number>>;
  drain?(callsSettled: Promise<void>): Promise<void>;
}

/** An adapter's export `prepare`. It loads code and waits for the broker, so that connecting can be timed alone. */
export type Prepare = (deployment: Deployment) => Promise<(application: Application) => Promise<Client>>;
