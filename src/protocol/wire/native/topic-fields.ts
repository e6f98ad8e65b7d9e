/** The fields of the topic table. */
import {
  type Poll,
  type PollAck,
  pollKinds,
  type TopicEntry,
  type TopicHead,
  type TopicPage,
  topicRoles,
} from "../../core/model/message.ts";
import { choice, type Field, optional, packedProof, peerId, record, sharedList, text, varint } from "./fields.ts";

/** Limit for the entries of one page. A sender fills 32 KiB, and counts at least 13 bytes for each. */
const entriesMax = 4_096;

const headFields = { id: peerId, epoch: varint, version: varint };

const pageFields = {
  ...headFields,
  isSnapshot: choice(false, true),
  isLast: choice(false, true),
  hasTablelessNeighbor: choice(false, true),
  entries: sharedList(record<TopicEntry>({ role: choice(...topicRoles), topic: text, value: varint }), entriesMax),
};

/** The signed part of a page. */
export const unsignedTopicPage: Field<Omit<TopicPage, "proof">> = record<Omit<TopicPage, "proof">>(pageFields);

/** One step in the log of a process. */
export const topicPage: Field<TopicPage> = record<TopicPage>({ ...pageFields, proof: optional(packedProof) });

/** A position in the log of a process. */
export const topicHead: Field<TopicHead> = record<TopicHead>(headFields);

/** A poll, which asks all peers for an ack. */
export const poll: Field<Poll> = record<Poll>({ nonce: varint, kind: choice(...pollKinds), ...headFields });

/** One peer's ack of a poll. */
export const pollAck: Field<PollAck> = record<PollAck>({ nonce: varint, ...headFields });
