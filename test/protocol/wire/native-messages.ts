/** Arbitrary messages of the native protocol, and helpers that compare them and split their bytes. */
import * as fc from "fast-check";
import { type Address, joinAddress } from "../../../src/protocol/core/model/address.ts";
import { type Batch, type BatchHead, type Content, NewBatch } from "../../../src/protocol/core/model/batch.ts";
import { type Contact, type PeerId, parsePeerId } from "../../../src/protocol/core/model/identity.ts";
import {
  type Announcement,
  dialOutcomes,
  directKinds,
  type Message,
  type NativeGossip,
  pollKinds,
  setNames,
  topicRoles,
} from "../../../src/protocol/core/model/message.ts";
import { tagsFault } from "../../../src/protocol/core/model/record.ts";
import { sealedBatch } from "../../../src/protocol/wire/native/batch.ts";
import { growingMax } from "../../../src/protocol/wire/native/fields.ts";
import { signedPartOf } from "../../../src/protocol/wire/native/signed.ts";
import {
  NativeReader,
  type NativeReaderOptions,
  type NativeRefusal,
  nativePreamble,
} from "../../../src/protocol/wire/native.ts";

const ip = fc.oneof(
  fc.constantFrom("127.0.0.1", "0.0.0.0", "::", "::1", "1::", "2001:db8::8:0:0:1", "localhost", "seed-1.example", "_a"),
  fc.ipV4(),
  fc.ipV6(),
  fc.domain(),
);
const address: fc.Arbitrary<Address> = fc
  .tuple(ip, fc.integer({ min: 1, max: 65_535 }))
  .map(([anIp, port]) => joinAddress(anIp, port))
  .filter((joined) => joined !== undefined);

const peerId: fc.Arbitrary<PeerId> = fc.oneof(
  fc.constantFrom(...["0".repeat(32), "f".repeat(32), "0123456789abcdef".repeat(2)].map((text) => parsePeerId(text)!)),
  fc.uint8Array({ minLength: 16, maxLength: 16 }).map((bytes) => parsePeerId(Buffer.from(bytes).toString("hex"))!),
);
const contact: fc.Arbitrary<Contact> = fc.record({ id: peerId, address });
const contacts = fc.array(contact, { maxLength: 64 });
const u8 = fc.nat({ max: 255 });
const edges = [0, 127, 128, 16_383, 16_384, 2 ** 31 - 1, 2 ** 31, 2 ** 32, 2 ** 49 - 1, 2 ** 49, 2 ** 53 - 1];
const number = fc.oneof(fc.maxSafeNat(), fc.constantFrom(...edges), u8);
/** Hop counts and ages, which the decoder clamps to `growingMax`. */
const growing = number.map((value) => Math.min(value, growingMax));
const seq = number.map((value) => Math.max(1, value));
/** Up to 255 bytes. Most are short, because generating the characters would otherwise take most of a test's time. */
const text = fc
  .oneof(
    { weight: 7, arbitrary: fc.string({ unit: "binary", maxLength: 10 }) },
    { weight: 1, arbitrary: fc.string({ unit: "binary", maxLength: 255 }) },
  )
  .map((string) => string.slice(0, new TextEncoder().encodeInto(string, new Uint8Array(255)).read));
const announcement: fc.Arbitrary<Announcement> = fc
  .record({ origin: peerId, epoch: fc.oneof(number, fc.constant(7)), seq, count: seq, tree: peerId })
  .chain((entry) => fc.constantFrom(entry, { ...entry, tree: entry.origin }));

/** A signature, or none. */
const proof = fc.option(fc.uint8Array({ minLength: 96, maxLength: 96 }), { nil: undefined });
const packedProof = proof.map((bytes) => bytes && String.fromCharCode(...bytes));

/** Leaves a margin, so that the last sequence number of a batch is a safe integer too. */
const most = Number.MAX_SAFE_INTEGER - 100;

/** Payloads from empty to above the size up to which they are copied. */
const payload = fc.oneof(
  fc.uint8Array({ maxLength: 600 }),
  fc.integer({ min: 0, max: 5000 }).map((length) => new Uint8Array(length).fill(length)),
);

/** A batch as its origin makes it. */
export const batch: fc.Arbitrary<Batch> = fc
  .tuple(
    fc.record({
      origin: peerId,
      epoch: number,
      seq: seq.map((one) => Math.min(one, most)),
      publishedAt: number,
      address,
    }),
    fc.array(text, { minLength: 1, maxLength: 4 }),
    fc.array(fc.tuple(u8, payload), { minLength: 1, maxLength: 6 }),
    proof,
  )
  .map(([head, topics, parts, itsProof]) => {
    const made = new NewBatch(
      head,
      parts.map(([choice, part]) => ({ topic: topics[choice % topics.length]!, payload: part })),
    );
    return itsProof === undefined ? made : sealedBatch(made, () => itsProof);
  });

const u32 = fc.nat({ max: 0xffff_ffff });
const set = fc.constantFrom(...setNames);
const prefix = fc.tuple(peerId, fc.nat({ max: 8 })).map(([id, length]) => id.slice(0, length));
/** Up to this many ranges, with gaps between them. */
const boundsOf = (maxLength: number) =>
  fc.array(fc.tuple(fc.integer({ min: 2, max: 100_000 }), fc.nat({ max: 100_000 })), { maxLength }).map((steps) => {
    let last = -1;
    return steps.flatMap(([gap, length]) => {
      const first = last + gap;
      last = first + length;
      return [first, last];
    });
  });
const bounds = boundsOf(256);
const epochsOf = (maxLength: number, ranges: fc.Arbitrary<number[]>) =>
  fc.array(fc.record({ origin: peerId, epoch: number, seen: ranges, kept: ranges }), { maxLength });

const tags = fc
  .uniqueArray(
    fc.tuple(
      text.filter((name) => name !== "" && name !== "__proto__"),
      text,
    ),
    {
      selector: ([name]) => name,
      maxLength: 4,
    },
  )
  .map((entries) => Object.fromEntries(entries))
  .filter((one) => tagsFault(one) === undefined);
const incarnation = fc.oneof(fc.nat(), fc.constantFrom(0, 2 ** 40, 2 ** 52));
const secrets = fc.array(
  u32.map((value) => value.toString(16).padStart(8, "0")),
  { maxLength: 4 },
);
const peerRecord = fc.record({
  id: peerId,
  address,
  epoch: number,
  incarnation,
  hasLeft: fc.boolean(),
  tags,
  secrets,
  proof: packedProof,
});
const accusation = fc.record({
  subject: peerId,
  incarnation,
  accuser: peerId,
  evidence: fc.constantFrom("refused" as const, "replaced" as const, "silent" as const, "unresponsive" as const),
  proof,
});
/** An entry of a member list. */
export const directoryEntry = fc.record({
  id: fc.option(peerId, { nil: undefined }),
  address,
  dialect: fc.constantFrom("native" as const, "classic" as const),
  status: fc.constantFrom("alive" as const, "suspect" as const, "dead" as const, "left" as const),
  epoch: number,
  incarnation,
  forMs: number,
  seenAgoMs: fc.option(number, { nil: undefined }),
  rttMs: fc.option(number, { nil: undefined }),
  tags,
  secrets,
});

const mapEntries = fc.array(
  fc.record({
    kind: fc.constantFrom("latest" as const, "presence" as const),
    map: text,
    key: text,
    origin: peerId,
    epoch: number,
    time: number,
    value: fc.option(fc.uint8Array({ maxLength: 40 }), { nil: undefined }),
    proof,
  }),
  { maxLength: 8 },
);

const head = { id: peerId, epoch: number, version: number };
const topicPage = fc.record({
  ...head,
  isSnapshot: fc.boolean(),
  isLast: fc.boolean(),
  hasTablelessNeighbor: fc.boolean(),
  entries: fc.array(fc.record({ role: fc.constantFrom(...topicRoles), topic: text, value: number }), { maxLength: 8 }),
  proof: packedProof,
});

/** One of each type; a type that is missing here does not compile. */
const byType: { readonly [Type in Message["type"]]: fc.Arbitrary<Extract<Message, { type: Type }>> } = {
  hello: fc.record({
    type: fc.constant("hello" as const),
    version: number,
    network: text,
    capabilities: fc.nat({ max: 0xffff_ffff }),
    self: contact,
    epoch: number,
    proof,
  }),
  "neighbor-request": fc.record({
    type: fc.constant("neighbor-request" as const),
    priority: fc.constantFrom("high" as const, "low" as const),
  }),
  "neighbor-reply": fc.record({ type: fc.constant("neighbor-reply" as const), accepted: fc.boolean() }),
  disconnect: fc.record({ type: fc.constant("disconnect" as const) }),
  shuffle: fc.record({ type: fc.constant("shuffle" as const), contacts }),
  "shuffle-reply": fc.record({ type: fc.constant("shuffle-reply" as const), contacts }),
  gossip: fc.record({ type: fc.constant("gossip" as const), tree: peerId, round: growing, batch }),
  direct: fc.record({
    type: fc.constant("direct" as const),
    to: peerId,
    toEpoch: number,
    kind: fc.constantFrom(...directKinds),
    about: number,
    first: number,
    heard: number,
    proof,
    batch,
  }),
  entries: fc.record({
    type: fc.constant("entries" as const),
    isAll: fc.boolean(),
    entries: mapEntries,
  }),
  copy: fc.record({ type: fc.constant("copy" as const), isAll: fc.boolean(), entries: mapEntries }),
  "copy-offer": fc.record({ type: fc.constant("copy-offer" as const), distance: number, count: number }),
  "copy-request": fc.record({
    type: fc.constant("copy-request" as const),
    scope: fc.constantFrom("all" as const, "own" as const, "known" as const),
  }),
  channel: fc.record({
    type: fc.constant("channel" as const),
    action: fc.constantFrom(...(["open", "accept", "use", "close"] as const)),
    number,
  }),
  straight: fc
    .tuple(
      fc.record({
        type: fc.constant("straight" as const),
        number,
        heard: number,
        ageMs: fc.nat(),
        audience: fc.nat(0xffff_ffff),
        isRetained: fc.boolean(),
        wantsReceipt: fc.boolean(),
        batch,
      }),
      fc.option(fc.record({ tree: peerId, to: fc.array(fc.nat(0xffff_ffff), { maxLength: 8 }) })),
      fc.record(
        {
          after: number,
          passTo: fc.array(fc.record({ process: fc.nat(0xffff_ffff), after: number }), { maxLength: 8 }),
        },
        { requiredKeys: [] },
      ),
    )
    .map(([straight, forward, ofZones]) => ({ ...straight, ...(forward !== null && { forward }), ...ofZones })),
  "ack-request": fc.record({ type: fc.constant("ack-request" as const), number }),
  "pass-failed": fc.record({ type: fc.constant("pass-failed" as const), process: fc.nat(0xffff_ffff) }),
  "straight-receipt": fc.record({
    type: fc.constant("straight-receipt" as const),
    heard: number,
    version: number,
    wants: fc.constantFrom(...(["nothing", "receipt", "interest"] as const)),
  }),
  interest: fc.record({
    type: fc.constant("interest" as const),
    version: number,
    isNew: fc.boolean(),
    isLast: fc.boolean(),
    added: fc.array(text),
    removed: fc.array(text),
  }),
  dropped: fc.record({ type: fc.constant("dropped" as const), number, count: number, seq: number }),
  "timed-receipt": fc.record({
    type: fc.constant("timed-receipt" as const),
    seq: fc.maxSafeNat(),
    sentAt: fc.maxSafeNat(),
    delayMs: fc.maxSafeNat(),
  }),
  progress: fc.constant({ type: "progress" as const }),
  spread: fc.record({ type: fc.constant("spread" as const), seq: number, count: number }),
  "dial-request": fc.record({ type: fc.constant("dial-request" as const), address }),
  "dial-report": fc.record({
    type: fc.constant("dial-report" as const),
    address,
    outcome: fc.constantFrom(...dialOutcomes),
  }),
  call: fc.record({
    type: fc.constant("call" as const),
    to: peerId,
    from: contact,
    meeting: fc.option(peerId, { nil: undefined }),
  }),
  "call-failed": fc.record({ type: fc.constant("call-failed" as const), to: peerId }),
  receipt: fc.record({
    type: fc.constant("receipt" as const),
    to: peerId,
    toEpoch: number,
    by: peerId,
    byEpoch: number,
    seq: number,
  }),
  ihave: fc.record({
    type: fc.constant("ihave" as const),
    entries: fc.array(announcement, { maxLength: 40 }),
  }),
  beacons: fc.record({
    type: fc.constant("beacons" as const),
    beacons: fc.array(fc.record({ root: peerId, epoch: number, distance: growing }), { maxLength: 40 }),
  }),
  watermarks: fc.record({
    type: fc.constant("watermarks" as const),
    knownForMs: growing,
    isCaughtUp: fc.boolean(),
    marks: fc.array(fc.record({ origin: peerId, epoch: number, last: number, ageMs: growing }), { maxLength: 40 }),
  }),
  goodbye: fc.record({
    type: fc.constant("goodbye" as const),
    record: peerRecord,
    marks: fc.array(fc.record({ origin: peerId, epoch: number, last: number, ageMs: growing }), { maxLength: 40 }),
  }),
  "catching-up": fc.record({ type: fc.constant("catching-up" as const), distance: number }),
  graft: fc.record({
    type: fc.constant("graft" as const),
    tree: fc.option(peerId, { nil: undefined }),
  }),
  prune: fc.record({ type: fc.constant("prune" as const), tree: peerId }),
  inventory: fc.record({
    type: fc.constant("inventory" as const),
    isAll: fc.boolean(),
    // A frame has room for many epochs or for many ranges, but not for both.
    epochs: fc.oneof(epochsOf(100, boundsOf(4)), epochsOf(8, bounds)),
  }),
  want: fc.record({ type: fc.constant("want" as const), origin: peerId, epoch: number, seqs: bounds }),
  repair: fc.record({ type: fc.constant("repair" as const), ageMs: growing, round: growing, batch }),
  probe: fc.record({ type: fc.constant("probe" as const), nonce: number }),
  ack: fc.record({ type: fc.constant("ack" as const), nonce: number }),
  heartbeat: fc.record({ type: fc.constant("heartbeat" as const), nextMs: number }),
  register: fc.record({ type: fc.constant("register" as const) }),
  registered: fc.record({
    type: fc.constant("registered" as const),
    leaseMs: number,
    observedIp: text,
    contacts,
    classic: fc.array(address, { maxLength: 64 }),
  }),
  unregister: fc.record({ type: fc.constant("unregister" as const) }),
  news: fc.record({
    type: fc.constant("news" as const),
    records: fc.array(peerRecord, { maxLength: 8 }),
    ended: fc.array(fc.record({ record: peerRecord, agoMs: growing }), { maxLength: 4 }),
    accusations: fc.array(accusation, { maxLength: 16 }),
  }),
  topics: fc.record({
    type: fc.constant("topics" as const),
    pages: fc.array(topicPage, { maxLength: 4 }),
    heads: fc.array(fc.record(head), { maxLength: 4 }),
    wants: fc.array(fc.record(head), { maxLength: 4 }),
    polls: fc.array(fc.record({ ...head, nonce: number, kind: fc.constantFrom(...pollKinds) }), { maxLength: 4 }),
    acks: fc.array(fc.record({ ...head, nonce: number }), { maxLength: 4 }),
  }),
  summary: fc.record({ type: fc.constant("summary" as const), set, lower: u32, upper: u32, count: number }),
  sums: fc.record({
    type: fc.constant("sums" as const),
    set,
    parts: fc.array(fc.record({ prefix, sums: fc.array(u32, { minLength: 16, maxLength: 16 }) }), { maxLength: 256 }),
  }),
  versions: fc.record({
    type: fc.constant("versions" as const),
    set,
    prefixes: fc.array(prefix, { maxLength: 256 }),
    versions: fc.array(fc.record({ id: peerId, version: u32 }), { maxLength: 64 }),
  }),
  ask: fc.record({ type: fc.constant("ask" as const), set, ids: fc.array(peerId, { maxLength: 64 }) }),
  "probe-request": fc.record({ type: fc.constant("probe-request" as const), subject: peerId }),
  "directory-request": fc.record({
    type: fc.constant("directory-request" as const),
    after: text,
  }),
  "directory-page": fc.record({
    type: fc.constant("directory-page" as const),
    isLast: fc.boolean(),
    entries: fc.array(directoryEntry, { maxLength: 8 }),
  }),
};

/** Any gossip. */
export const gossip: fc.Arbitrary<NativeGossip> = byType.gossip;

/** Any message. */
export const message: fc.Arbitrary<Message> = fc.oneof(...Object.values<fc.Arbitrary<Message>>(byType));

/** One message of each type. */
export const messageOfEachType = fc.tuple(...Object.values<fc.Arbitrary<Message>>(byType));

/** Offsets at which to split a stream. */
export const cuts: fc.Arbitrary<number[]> = fc.array(fc.nat({ max: 10_000 }), { maxLength: 12 });

/** The pieces of a stream, each in a buffer of its own. */
export function cut(bytes: Uint8Array, places: number[]): Uint8Array[] {
  const inside = [...new Set(places.map((place) => place % (bytes.length + 1)))].sort((one, other) => one - other);
  return [0, ...inside].map((start, index) => bytes.slice(start, inside[index] ?? bytes.length));
}

/** Decodes the pieces, after a preamble. */
export function read(
  pieces: readonly Uint8Array[],
  options?: NativeReaderOptions,
): { messages: Message[]; refusal: NativeRefusal | undefined } {
  const reader = new NativeReader(options);
  const readings = [nativePreamble(), ...pieces].map((piece) => reader.push(piece));
  return {
    messages: readings.flatMap((reading) => reading.messages),
    refusal: readings.find((reading) => reading.refusal !== undefined)?.refusal,
  };
}

/** A batch as plain fields, for comparisons in tests. */
export interface PlainBatch extends BatchHead {
  readonly messages: readonly Content[];
  readonly proof: Uint8Array | undefined;
}

/** Reduces a message's batch to plain fields, because decoded and newly built batches are stored differently. */
export function plain(one: Message): Message {
  if (!("batch" in one)) return one;
  const { origin, epoch, seq, publishedAt, address, messages } = one.batch;
  const contents = messages.map(({ topic, payload }) => ({ topic, payload: Uint8Array.from(payload) }));
  const { proof } = signedPartOf(one.batch);
  const batch: PlainBatch = { origin, epoch, seq, publishedAt, address, messages: contents, proof };
  return { ...one, batch: batch as unknown as Batch };
}
