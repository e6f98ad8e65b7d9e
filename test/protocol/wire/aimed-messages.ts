/** Generates the messages that a malicious or broken neighbor might send. */
import * as fc from "fast-check";
import type { Address } from "../../../src/protocol/core/model/address.ts";
import { NewBatch } from "../../../src/protocol/core/model/batch.ts";
import type { Contact, PeerId } from "../../../src/protocol/core/model/identity.ts";
import type { Message } from "../../../src/protocol/core/model/message.ts";
import { message as anyMessage } from "./native-messages.ts";

/** A local address on which nothing listens, so that no traffic leaves this machine. */
export function deadAddress(seed: number): Address {
  return `127.0.0.1:${1 + (seed % 60)}` as Address;
}

/** The peers that the messages impersonate. */
export interface Names {
  readonly victim: { readonly id: PeerId; readonly epoch: number };
  readonly friend: PeerId;
}

/** Rewrites a message to use only local addresses, and sometimes identities that the victim knows. */
export function aimed(message: Message, choice: number, { victim, friend }: Names): Message {
  const contactOf = ({ id, address }: Contact) => ({
    id: choice % 5 === 1 ? victim.id : id,
    address: deadAddress(address.length),
  });
  const idOf = (id: PeerId) => [victim.id, friend][choice % 4] ?? id;
  // Sometimes use the maximum for numbers that grow in transit. See `growing` in the wire format.
  const farthest = choice % 10 === 9 ? Number.MAX_SAFE_INTEGER : undefined;
  const lifeOf = <Life extends { readonly origin: PeerId; readonly epoch: number }>(life: Life): Life =>
    choice % 3 === 0 ? { ...life, origin: victim.id, epoch: victim.epoch } : { ...life, origin: idOf(life.origin) };
  switch (message.type) {
    case "hello":
      return { ...message, self: contactOf(message.self), network: choice % 2 === 0 ? "hearsay" : message.network };
    case "shuffle":
    case "shuffle-reply":
      return { ...message, contacts: message.contacts.map(contactOf) };
    case "registered": {
      const classic = message.classic.map((_address, index) => deadAddress(index));
      return { ...message, contacts: message.contacts.map(contactOf), classic };
    }
    case "gossip":
    case "repair": {
      const { origin, epoch, seq, publishedAt, address, messages } = message.batch;
      const head = { ...lifeOf({ origin, epoch }), seq, publishedAt, address: deadAddress(address.length) };
      return { ...message, batch: new NewBatch(head, messages), round: farthest ?? message.round };
    }
    case "direct":
    case "straight": {
      const { origin, epoch, seq, publishedAt, address, messages } = message.batch;
      const head = { origin, epoch, seq, publishedAt, address: deadAddress(address.length) };
      return { ...message, batch: new NewBatch(head, messages) };
    }
    case "dial-request":
    case "dial-report":
      return { ...message, address: deadAddress(message.address.length) };
    case "call":
      return { ...message, from: contactOf(message.from) };
    case "goodbye":
      return { ...message, record: { ...message.record, ...contactOf(message.record) } };
    case "directory-page":
      return { ...message, entries: message.entries.map((one, index) => ({ ...one, address: deadAddress(index) })) };
    case "ihave":
      return { ...message, entries: message.entries.map(lifeOf) };
    case "beacons":
      return {
        ...message,
        beacons: message.beacons.map((one) => ({ ...one, root: idOf(one.root), distance: farthest ?? one.distance })),
      };
    case "want":
      return lifeOf(message);
    case "graft":
      return { ...message, tree: message.tree && idOf(message.tree) };
    case "prune":
      return { ...message, tree: idOf(message.tree) };
    case "news": {
      const recordOf = <One extends Contact>(record: One): One => ({ ...record, ...contactOf(record) });
      return {
        ...message,
        records: message.records.map(recordOf),
        ended: message.ended.map(({ record, agoMs }) => ({ record: recordOf(record), agoMs: farthest ?? agoMs })),
        accusations: message.accusations.map((one) => ({
          ...one,
          subject: idOf(one.subject),
          accuser: idOf(one.accuser),
        })),
      };
    }
    case "ask":
      return { ...message, ids: message.ids.map(idOf) };
    case "probe-request":
      return { ...message, subject: idOf(message.subject) };
    default:
      return message;
  }
}

/** Individually valid messages, each with a number that selects its target. */
export const attack = fc.array(fc.tuple(anyMessage, fc.nat({ max: 59 })), { minLength: 1, maxLength: 12 });
