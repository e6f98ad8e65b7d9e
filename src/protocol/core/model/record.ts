/**
 * Records and accusations. A peer describes itself in a record. Its only statement about another peer is an accusation,
 * which says that the accused does not answer.
 *
 * Only the peer itself renews its record, each time with a higher incarnation. All others keep the record with the
 * highest incarnation. So all end up with the same one, in whatever order records arrive. The first incarnation of a
 * process is its start time, so a restarted peer has a newer record. An accused peer refutes with a new record (Das,
 * Gupta, Motivala, *SWIM*, DSN 2002).
 */

import type { Dialect } from "../effects.ts";
import type { Address } from "./address.ts";
import type { Contact, PeerId } from "./identity.ts";

/** What an application says about its peer: short strings by name. Their sizes are limited. */
export type Tags = Readonly<Record<string, string>>;

/**
 * The fields of a record that a peer chooses, and that others pass on and show as they are.
 *
 * A new field goes here, into {@link emptyProfile}, {@link profileOf} and {@link recordBytes}, and into `profileFields`
 * of `wire/native/directory-fields.ts`. That changes the wire: released peers can neither read nor verify such a
 * record. A reserved tag needs no such change: see `reserved-tags.ts`.
 */
export interface PeerProfile {
  /** The labels that the peer has set with the option `tags` or with `setTags`. */
  readonly tags: Tags;
  /**
   * The secrets that the peer accepts, each as the first 8 digits of its fingerprint. There are at most 4, with the
   * peer's own first. Empty without a secret.
   */
  readonly secrets: readonly string[];
}

/** The profile of a peer that has set nothing, or has no record. */
export const emptyProfile: PeerProfile = { tags: Object.freeze({}), secrets: Object.freeze([]) };

/** Only the fields of the profile. Missing ones are empty. */
export function profileOf({
  tags = emptyProfile.tags,
  secrets = emptyProfile.secrets,
}: Partial<PeerProfile>): PeerProfile {
  return { tags, secrets };
}

/** What a peer says about itself. */
export interface PeerRecord extends Contact, PeerProfile {
  /** When its process started, in milliseconds since 1970. Differs after a restart. */
  readonly epoch: number;
  /** The record with the highest incarnation is the newest. */
  readonly incarnation: number;
  /** Whether the peer has announced a graceful shutdown. A crash does not set this. */
  readonly hasLeft: boolean;
  /** The peer's signature, if the network has a secret: see `signatures.ts`. */
  readonly proof?: PackedProof | undefined;
}

/**
 * A signature as a string with one character per byte. Every peer keeps two signatures of each member. In V8, each
 * would take 280 bytes as a `Uint8Array`, and takes 112 in this form.
 */
export type PackedProof = string;

/**
 * Why a peer is accused.
 *
 * - `refused`: its address refuses connections, so the process is gone.
 * - `replaced`: another peer answers at its address, so the process is gone.
 * - `silent`: nothing comes from it, neither on its link nor on a new one.
 * - `unresponsive`: the peer sends messages, but no answers; or it was active a moment ago, and can't be dialed now.
 *   For a peer that may pause: its machine answers no dial, so this is not a pause.
 */
export type Evidence = "refused" | "replaced" | "silent" | "unresponsive";

/** One peer says that another does not answer. This counts only against the incarnation that it names. */
export interface Accusation {
  readonly subject: PeerId;
  readonly incarnation: number;
  readonly accuser: PeerId;
  readonly evidence: Evidence;
  /** The accuser's signature, if the network has a secret. */
  readonly proof?: Uint8Array | undefined;
}

/** `suspect`: the peer is accused, and may still refute. `dead`: it did not refute in time. `left`: it said goodbye. */
export type PeerStatus = "alive" | "suspect" | "dead" | "left";

/** A peer, as this one knows it. A snapshot. */
export interface PeerState extends PeerProfile {
  /** Undefined for a peer of the classic dialect, which has no id. */
  readonly id: PeerId | undefined;
  /** The address that other peers connect to. */
  readonly address: Address;
  /** The protocol that the peer speaks. */
  readonly dialect: Dialect;
  /** Whether the peer is alive, suspect, dead or has left, as far as the local peer knows. */
  readonly status: PeerStatus;
  /**
   * When its process started, in milliseconds since 1970, by its own clock; 0 for a classic peer. It grows with each
   * restart.
   */
  readonly epoch: number;
  /** Grows whenever the peer renews its record. The state with the higher incarnation is the newer one. */
  readonly incarnation: number;
  /** Since when the peer is in this state, in milliseconds since 1970. For an alive peer: the start of its process. */
  readonly since: number;
  /**
   * When the local peer last heard from this peer directly, in milliseconds since 1970. Undefined if it is known only
   * through gossip.
   */
  readonly seenAt: number | undefined;
  /** The last round-trip time to the peer, in milliseconds. Undefined unless it is a neighbor or had a health check. */
  readonly rttMs: number | undefined;
  /** Whether this is the local peer. */
  readonly isSelf: boolean;
  /** Whether it was started with `observer: true`, as tools are. Such a peer never owns a key. */
  readonly isObserver: boolean;
  /** False if the peer has found that others can't dial its address, as behind a NAT. It is still a full member. */
  readonly isDialable: boolean;
  /**
   * Whether the peer has begun to drain, and so takes no more requests. Its status stays `alive` until it leaves or
   * dies.
   */
  readonly isDraining: boolean;
  /** The peer's option `stableName`. Missing if it has none. */
  readonly stableName?: string | undefined;
  /** The peer's option `zone`, a string. Missing if it has none. */
  readonly zone?: string | undefined;
}

/** Limit for the tags of one peer. */
export const tagsMax = 64;
/** Limit for all names and values of a peer's tags together, in bytes of UTF-8. */
export const tagsMaxBytes = 1_024;
/** Limit for one name or value of a tag, in bytes of UTF-8. The wire format sets it. */
export const tagTextMaxBytes = 255;

/** Limit for the secrets in a record. There are two while a secret is replaced. */
export const secretsMax = 4;
/** Digits of a secret's fingerprint in a record. They suffice to tell the secrets of one network apart. */
export const secretDigits = 8;

/** The highest incarnation that can be encoded. Peers accept only lower ones: see {@link canBeOutdone}. */
export const incarnationMax = 2 ** 52;

/** How far epochs and incarnations may be ahead of this peer's clock: a thousand years. Some clocks are decades off. */
const aheadMaxMs = 2 ** 45;

/**
 * Whether an epoch or incarnation is low enough for its peer to refute with a higher one. If not, it is ignored.
 *
 * The limit moves with the clock. With a fixed limit, an attacker could claim the highest valid number, and the peer
 * could never refute it. With this limit, the next number is valid a millisecond later.
 */
export function canBeOutdone(now: number, number: number): boolean {
  return number <= now + aheadMaxMs;
}

/** Whether `one` is newer than `other`, a record of the same peer. With equal incarnations, the later process wins. */
export function isNewer(one: PeerRecord, other: PeerRecord): boolean {
  if (one.incarnation !== other.incarnation) return one.incarnation > other.incarnation;
  return one.epoch > other.epoch;
}

const encoder = new TextEncoder();

/** Why these tags are invalid, as the end of a sentence. Undefined if they are valid. */
export function tagsFault(tags: unknown): string | undefined {
  if (typeof tags !== "object" || tags === null || Array.isArray(tags)) return "tags must be an object of strings";
  const entries = Object.entries(tags);
  if (entries.length > tagsMax) return `${entries.length} tags; the limit is ${tagsMax}`;
  let bytes = 0;
  for (const [name, value] of entries) {
    if (typeof value !== "string") return `the tag ${JSON.stringify(name)} is a ${typeof value}, not a string`;
    if (name === "") return "a tag needs a name";
    if (name === "__proto__") return "a tag cannot be called __proto__";
    if (/\p{Surrogate}/u.test(name + value)) return `the tag ${JSON.stringify(name)} contains an unpaired surrogate`;
    for (const text of [name, value]) {
      const { length } = encoder.encode(text);
      if (length > tagTextMaxBytes) return `a tag's name or value has ${length} bytes; the limit is ${tagTextMaxBytes}`;
      bytes += length;
    }
  }
  return bytes > tagsMaxBytes ? `${bytes} bytes of tags; the limit is ${tagsMaxBytes}` : undefined;
}

/** The bytes of a signature: the signer's public key (32 bytes), and the signature proper (64 bytes). */
export const proofBytes = 96;

/** The approximate size of a record on the wire. */
export function recordBytes(record: PeerProfile & Pick<PeerRecord, "address" | "proof">): number {
  const { address, tags, secrets, proof } = record;
  let bytes = 38 + address.length + 4 * secrets.length + (proof?.length ?? 0);
  for (const name in tags) bytes += 2 + 3 * (name.length + tags[name]!.length);
  return bytes;
}
