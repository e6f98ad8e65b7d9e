/** A member with the secret impersonates others. Each peer that receives a forgery rejects it and disconnects. */
import { createHash, randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { beforeEach, expect, test } from "vitest";
import type { Peer } from "../../../../src/index.ts";
import { createIdentity, ed25519KeyOf, type Identity, identityOf } from "../../../../src/peer/net/security/keys.ts";
import { authorityOf, createSecret } from "../../../../src/peer/net/security/secret.ts";
import { trustSecrets } from "../../../../src/peer/net/security/secret-trust.ts";
import { Security } from "../../../../src/peer/net/security/security.ts";
import { isProven, signaturesOf } from "../../../../src/peer/net/security/signatures.ts";
import { type Batch, type BatchHead, NewBatch } from "../../../../src/protocol/core/model/batch.ts";
import type { PeerId } from "../../../../src/protocol/core/model/identity.ts";
import {
  heartbeatCapability,
  type Message,
  type News,
  release3Bit,
  sessionCapability,
  topicsCapability,
} from "../../../../src/protocol/core/model/message.ts";
import type { PeerRecord } from "../../../../src/protocol/core/model/record.ts";
import type { Statement } from "../../../../src/protocol/core/model/signatures.ts";
import { sealedBatch } from "../../../../src/protocol/wire/native/batch.ts";
import { signedPartOf } from "../../../../src/protocol/wire/native/signed.ts";
import { environment } from "../../../../src/runtime/environment.ts";
import { startTestPeer } from "../../../support/api/loopback.ts";
import { until } from "../../../support/patience.ts";
import { startToy, type ToyOnStage } from "../native-toys.ts";

const secret = createSecret();
let peers: readonly [alice: Peer, bob: Peer, carol: Peer];
let mallory: ToyOnStage;
let identity: Identity;

beforeEach(async () => {
  const alice = await startTestPeer({ secret });
  const [bob, carol] = await Promise.all([1, 2].map(() => startTestPeer({ secret, peers: [alice.address] })));
  peers = [alice, bob!, carol!];
  await until(() => peers.every((peer) => peer.peers().length === 3), "all know each other");
  identity = createIdentity();
  const security = new Security(trustSecrets(identity, [await authorityOf(secret)]));
  mallory = await startToy({ security, dialects: ["native"] });
});

/** Mallory becomes Alice's neighbor, and sends this message. @returns whether Alice has disconnected as a result */
async function isCutFor(message: Message): Promise<boolean> {
  const { core, driver } = mallory;
  core.messages.length = 0;
  const link = driver.call(({ effects }) => effects.dial(peers[0].address as never));
  await until(() => core.told.includes(`up ${link} native`), "the link is up");
  const self = { id: identity.id, address: mallory.address };
  const hello = {
    type: "hello",
    version: 1,
    network: environment.network,
    capabilities: sessionCapability | heartbeatCapability | release3Bit | topicsCapability,
    self,
    epoch: 1,
  } as const;
  mallory.send(link, hello as Message, { type: "neighbor-request", priority: "high" });
  await until(() => core.messages.some(({ type }) => type === "neighbor-reply"), "it is a neighbor");
  mallory.send(link, message, { type: "probe", nonce: 77 });
  const isAnswered = () => core.messages.some((said) => said.type === "ack" && said.nonce === 77);
  const hasEnded = () => core.told.some((word) => word.startsWith(`ended ${link}`) || word.startsWith(`down ${link} `));
  await until(() => isAnswered() || hasEnded(), "alice answers or hangs up");
  return !isAnswered();
}

function news(parts: Partial<News>): News {
  return { type: "news", records: [], ended: [], accusations: [], ...parts };
}

/** Bob's record, or somebody else's, with changes that Mallory has signed. */
function recordOfBob(changes: Partial<PeerRecord>, whose = peers[1]): PeerRecord {
  const { id, address, epoch, incarnation } = peers[0].peers().find((peer) => peer.id === whose.id)!;
  const record = { id: id!, address, epoch, incarnation: incarnation + 1, hasLeft: false, tags: {}, secrets: [] };
  return signaturesOf(identity, false).sign({ ...record, ...changes });
}

function batchOfBob(seq: number): Batch {
  const { id, address, epoch } = peers[0].peers().find((peer) => peer.id === peers[1].id)!;
  const head = { origin: id!, epoch, seq, publishedAt: Date.now(), address };
  return new NewBatch(head, [{ topic: "news", payload: new Uint8Array([7]) }]);
}

test("a forged message is not delivered, and uses up none of its victim's sequence numbers", async () => {
  const [alice, bob, carol] = peers;
  const heard = [alice, carol].map((peer) => peer.subscribe("news"));
  const sign = signaturesOf(identity, false).sign;
  for (const [batch, isCut] of [
    [sign(batchOfBob(1)), true],
    [sign(batchOfBob(1_000)), true],
    [batchOfBob(1), false],
  ] as const) {
    const { origin } = batch;
    expect(await isCutFor({ type: "gossip", tree: origin, round: 1, batch })).toBe(isCut);
    expect(await isCutFor({ type: "repair", ageMs: 0, round: 1, batch })).toBe(isCut);
  }
  for (let i = 0; i < 100; i++) await bob.publish("news", `true ${i}`);
  for (const messages of heard) {
    for (let i = 0; i < 100; i++) expect((await messages.next()).value?.text()).toBe(`true ${i}`);
  }
});

test("a message from an unknown peer is not delivered, even with a valid signature", async () => {
  const [alice, bob] = peers;
  const heard = alice.subscribe("news");
  const nobody = createIdentity();
  const old = { origin: nobody.id, epoch: 1, seq: 1, publishedAt: Date.now() - 30 * 86_400_000, address: bob.address };
  const unsigned = new NewBatch(old as BatchHead, [{ topic: "news", payload: new Uint8Array([7]) }]);
  const batch = signaturesOf(nobody, false).sign(unsigned);
  expect(await isCutFor({ type: "gossip", tree: nobody.id, round: 1, batch })).toBe(false);
  expect(await isCutFor({ type: "repair", ageMs: 0, round: 1, batch })).toBe(false);
  await bob.publish("news", "true");
  expect((await heard.next()).value?.text()).toBe("true");
});

test("forged goodbyes, addresses and accusations are ignored", async () => {
  const [alice, bob, carol] = peers;
  const { address } = bob;
  const incarnation = recordOfBob({}).incarnation - 1;
  const accusation = { subject: bob.id, incarnation, accuser: carol.id, evidence: "refused" } as const;
  const changed: string[] = [];
  for (const peer of peers) {
    for (const event of ["leave", "update", "suspect", "dead"] as const) peer.on(event, () => changed.push(event));
  }
  for (const forged of [
    news({ records: [recordOfBob({ hasLeft: true })] }),
    news({ records: [recordOfBob({ hasLeft: true, incarnation: 2 ** 44 })] }),
    news({ records: [recordOfBob({ address: mallory.address })] }),
    news({ ended: [{ record: recordOfBob({}), agoMs: 1 }] }),
    news({ accusations: [signaturesOf(identity, false).sign(accusation)] }),
    // A forged record of the receiver itself.
    news({ records: [recordOfBob({ hasLeft: true }, alice)] }),
  ]) {
    expect(await isCutFor(forged)).toBe(true);
  }
  expect(await isCutFor(news({ accusations: [accusation] }))).toBe(false);
  expect(changed).toEqual([]);
  for (const peer of [alice, carol]) {
    expect(peer.peers().find(({ id }) => id === bob.id)).toMatchObject({ status: "alive", address });
  }
});

test("a weak key that anyone could sign for is rejected, and a malformed key does no harm", () => {
  const weak = ["00".repeat(32), `01${"00".repeat(31)}`, `${"00".repeat(31)}80`, `ec${"ff".repeat(31)}`];
  for (const hex of weak) {
    const key = Buffer.from(hex, "hex");
    const id = createHash("sha256").update(key).digest("hex").slice(0, 32) as PeerId;
    for (const signature of [Buffer.alloc(64), Buffer.concat([key, Buffer.alloc(32)])]) {
      const proof = Buffer.concat([key, signature]);
      for (let i = 0; i < 64; i++) expect(isProven(id, Buffer.from([i]), proof)).toBe(false);
    }
  }
  for (let i = 0; i < 64; i++) expect(isProven(peers[0].id, Buffer.alloc(1), randomBytes(96))).toBe(false);
});

test("signatures match the protocol's test vectors, and are invalid for other data", () => {
  const { frames, signed } = JSON.parse(readFileSync("docs/internals/protocol-vectors.json", "utf8"));
  const [{ privateKey, frames: names }] = signed;
  const signatures = signaturesOf(identityOf(ed25519KeyOf(Buffer.from(privateKey, "hex"))), false);
  const messages = names.map(
    (name: string) => frames.find((frame: { readonly name: string }) => frame.name === name).message,
  );
  const [gossip, its] = messages as [{ batch: BatchHead & { messages: never[]; proof: string } }, News];
  const contents = gossip.batch.messages.map(({ topic, payload }) => ({ topic, payload: Buffer.from(payload, "hex") }));
  const batch = new NewBatch(gossip.batch, contents);
  const statements: Statement[] = [batch, its.records[0]!, its.accusations[0]!];
  const proofs = [gossip.batch.proof, its.records[0]!.proof, its.accusations[0]!.proof];
  const own = statements.map((statement) => signatures.sign(statement));
  expect(own.map((one) => Buffer.from(signedPartOf(one).proof!).toString("hex"))).toEqual(proofs);
  expect(own.map((one) => signatures.verify(one))).toEqual(["believed", "believed", "believed"]);
  const [, record, accusation] = own as [Batch, PeerRecord, never];
  const proof = signedPartOf(own[0]!).proof!;
  const forgeries = [
    sealedBatch(new NewBatch({ ...batch, seq: 2 }, contents), () => proof),
    { ...record, tags: {} },
    { ...record, proof: String.fromCharCode(...proof) },
    { ...(accusation as object), evidence: "silent" },
  ] as Statement[];
  expect(forgeries.map((one) => signatures.verify(one))).toEqual(["forged", "forged", "forged", "forged"]);
});
