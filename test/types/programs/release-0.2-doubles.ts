/** Test doubles that compiled with release 0.2. Don't change them to suit new types. */
import type { Change, Latest, Peer, PeerState, Presence, Present, Responder, SharedValue } from "hearsay";

declare const state: PeerState;

const content = { payload: Buffer.from("1"), text: () => "1", json: <Value>() => 1 as Value };
const value: SharedValue = { ...content, map: "settings", key: "mode", writtenAt: 1 };
const present: Present = { ...content, map: "room", key: "ann", writtenAt: 1, peer: state };
export const change: Change<SharedValue> = { map: "settings", key: "mode", value, before: undefined };
export const settings: Pick<Latest, "get" | "entries"> = { get: () => value, entries: () => [value] };
export const room: Pick<Presence, "list"> = { list: () => [present] };

type Used = Pick<Peer, "answer" | "owner" | "follow">;
const responders = new Map<string, Responder>();

export class FakePeer implements Used {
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
  answer: (topic: string, responder: Responder) => () => responders.set(topic, responder),
  owner: () => state,
  follow: (_key, listener: (owner: PeerState | undefined) => void) => () => listener(state),
};
