/** Messages as somebody sends them who means harm, or is out of his mind, to a peer that he is linked to. */
import fc from "fast-check";
import type { Address } from "../../src/core/model/address.js";
import { NewBatch } from "../../src/core/model/batch.js";
import type { Contact, PeerId } from "../../src/core/model/identity.js";
import type { Message } from "../../src/core/model/message.js";
import { message as anyMessage } from "./native-messages.js";

/** Nobody listens there, and nobody beyond this machine is troubled. */
export function deadAddress(seed: number): Address {
  return `127.0.0.1:${1 + (seed % 60)}` as Address;
}

/** Whose name is taken in vain. */
export interface Names {
  readonly victim: { readonly id: PeerId; readonly epoch: number };
  readonly friend: PeerId;
}

/** The same message with addresses of this machine only, and now and then with names that mean something to the victim. */
export function aimed(message: Message, choice: number, { victim, friend }: Names): Message {
  const contactOf = ({ id, address }: Contact) => ({
    id: choice % 5 === 1 ? victim.id : id,
    address: deadAddress(address.length),
  });
  const idOf = (id: PeerId) => [victim.id, friend][choice % 4] ?? id;
  // Numbers that grow on their way, at their end: see `growing` in the wire format.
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

/** Messages that make sense one by one, and a number for each that says at whom it is aimed. */
export const attack = fc.array(fc.tuple(anyMessage, fc.nat({ max: 59 })), { minLength: 1, maxLength: 12 });
