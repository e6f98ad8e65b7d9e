/** Test doubles that compiled with release 0.2. Don't change them to suit new types. */
import type {
  Address,
  Answer,
  Change,
  Latest,
  Peer,
  PeerId,
  PeerState,
  Presence,
  Present,
  ReceivedMessage,
  Responder,
  SharedValue,
  Subscription,
} from "hearsay";

declare const origin: PeerId;
declare const address: Address;
declare const state: PeerState;

const content = { payload: Buffer.from("1"), text: () => "1", json: <Value>() => 1 as Value };
const head = { origin, address, epoch: 1, seq: 1, publishedAt: 1, topic: "a", isDirect: false, id: "1" };
const message: ReceivedMessage = { ...content, ...head, copy: () => message };
const answer: Answer = { ...content, peer: state };
const value: SharedValue = { ...content, map: "settings", key: "mode", writtenAt: 1 };
const present: Present = { ...content, map: "room", key: "ann", writtenAt: 1, peer: state };
export const change: Change<SharedValue> = { map: "settings", key: "mode", value, before: undefined };
export const settings: Pick<Latest, "get" | "entries"> = { get: () => value, entries: () => [value] };
export const room: Pick<Presence, "list"> = { list: () => [present] };

class FakeSubscription implements Subscription {
  topic = "a";
  buffered = 0;
  dropped = 0;
  async next(): Promise<IteratorResult<ReceivedMessage, undefined>> {
    return { done: false, value: message };
  }
  async return(): Promise<IteratorResult<ReceivedMessage, undefined>> {
    return { done: true, value: undefined };
  }
  throw = this.return;
  [Symbol.asyncIterator](): this {
    return this;
  }
  async [Symbol.asyncDispose](): Promise<void> {}
}

type Used = Pick<Peer, "subscribe" | "ask" | "answer" | "owner" | "follow">;
const responders = new Map<string, Responder>();

export class FakePeer implements Used {
  subscribe(): Subscription {
    return new FakeSubscription();
  }
  async ask(topic: string) {
    await responders.get(topic)?.(message);
    return { answers: [answer], missing: [] };
  }
  answer(topic: string, responder: Responder): () => void {
    responders.set(topic, responder);
    return () => responders.delete(topic);
  }
  owner(): PeerState | undefined {
    return state;
  }
  follow(_key: string, listener: (owner: PeerState | undefined) => void): () => void {
    listener(state);
    return () => {};
  }
}

export const literal: Used = {
  subscribe: () => new FakeSubscription(),
  ask: async () => ({ answers: [{ ...content, peer: state }], missing: [] }),
  answer: (topic: string, responder: Responder) => () => responders.set(topic, responder),
  owner: () => state,
  follow: (_key, listener) => () => listener(state),
};
