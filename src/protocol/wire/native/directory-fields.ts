/** The fields of the member list's messages. */
import type { DirectoryEntry, Ended, VersionOf } from "../../core/model/message.ts";
import {
  type Accusation,
  incarnationMax,
  type PeerRecord,
  secretDigits,
  secretsMax,
  type Tags,
  tagsFault,
} from "../../core/model/record.ts";
import { address } from "./address.ts";
import {
  choice,
  type Field,
  growing,
  optional,
  packedProof,
  peerId,
  proof,
  record,
  sharedList,
  text,
  u8,
  u32,
  varint,
} from "./fields.ts";

/** A count, then the name and value of each tag, in the order of the names' UTF-16 code units. */
const tags: Field<Tags> = {
  write(to, values) {
    const fault = tagsFault(values);
    if (fault !== undefined) throw new RangeError(fault);
    const names = Object.keys(values).sort();
    u8.write(to, names.length);
    for (const name of names) {
      text.write(to, name);
      text.write(to, values[name]!);
    }
  },
  read(from) {
    const count = u8.read(from);
    if (count === 0) return noTags;
    const values: Record<string, string> = {};
    let before: string | undefined;
    for (let i = 0; i < count; i++) {
      const name = text.read(from);
      if (before !== undefined && name <= before)
        from.fail("bad-value", "tags that are not in the order of their names");
      if (name === "__proto__") from.fail("bad-value", "a tag called __proto__");
      values[name] = text.read(from);
      before = name;
    }
    const fault = tagsFault(values);
    return fault === undefined ? values : from.fail("bad-value", fault);
  },
};

const noTags: Tags = Object.freeze({});

/** The first digits of a secret's fingerprint, in four bytes. */
const secret: Field<string> = {
  write: (to, digits) => u32.write(to, Number.parseInt(digits, 16)),
  read: (from) => u32.read(from).toString(16).padStart(secretDigits, "0"),
};

const secrets: Field<readonly string[]> = sharedList(secret, secretsMax);

const incarnation: Field<number> = {
  write: (to, value) => to.varint(value, incarnationMax),
  read: (from) => from.varint(incarnationMax),
};

/** The fields of a `PeerProfile`, in records and in member list entries. */
const profileFields = { tags, secrets };

const recordFields = {
  id: peerId,
  address,
  epoch: varint,
  incarnation,
  hasLeft: choice(false, true),
  ...profileFields,
};

/** The signed part of a record. */
export const unsignedRecord: Field<Omit<PeerRecord, "proof">> = record<Omit<PeerRecord, "proof">>(recordFields);

/** A peer's record of itself. */
export const peerRecord: Field<PeerRecord> = record<PeerRecord>({ ...recordFields, proof: optional(packedProof) });

/** A peer that is dead or has left. */
export const ended: Field<Ended> = record<Ended>({ record: peerRecord, agoMs: growing });

const accusationFields = {
  subject: peerId,
  incarnation,
  accuser: peerId,
  evidence: choice("refused", "replaced", "silent", "unresponsive"),
};

/** The signed part of an accusation. */
export const unsignedAccusation: Field<Omit<Accusation, "proof">> = record<Omit<Accusation, "proof">>(accusationFields);

/** One peer says that another does not answer. */
export const accusation: Field<Accusation> = record<Accusation>({ ...accusationFields, proof: optional(proof) });

/** The 32-bit digest of what the sender has for one id. */
export const versionOf: Field<VersionOf> = record<VersionOf>({ id: peerId, version: u32 });

/** One peer, as another peer or a seed sees it. */
export const directoryEntry: Field<DirectoryEntry> = record<DirectoryEntry>({
  id: optional(peerId),
  address,
  dialect: choice("native", "classic"),
  status: choice("alive", "suspect", "dead", "left"),
  epoch: varint,
  incarnation,
  forMs: varint,
  seenAgoMs: optional(varint),
  rttMs: optional(varint),
  ...profileFields,
});
