/** Links between programs with certificates of an authority, on real sockets. */
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { connect as connectPlain, createServer } from "node:net";
import { join } from "node:path";
import { connect } from "node:tls";
import { expect, test } from "vitest";
import { readCertificates } from "../../../../src/peer/net/security/certificate-files.ts";
import { helloProof, isHelloProven, trustCertificates } from "../../../../src/peer/net/security/certificate-trust.ts";
import { createIdentity, ed25519KeyOf, type Identity, identityOf } from "../../../../src/peer/net/security/keys.ts";
import { Security } from "../../../../src/peer/net/security/security.ts";
import type { TlsOptions } from "../../../../src/peer/net/security/security-options.ts";
import type { Address } from "../../../../src/protocol/core/model/address.ts";
import {
  type Hello,
  heartbeatCapability,
  type Message,
  release3Bit,
  sessionCapability,
  topicsCapability,
} from "../../../../src/protocol/core/model/message.ts";
import { encodeNative, nativePreamble } from "../../../../src/protocol/wire/native.ts";
import { atEnd, tempFolder } from "../../../support/cleanup.ts";
import { until } from "../../../support/patience.ts";
import { serve } from "../../../support/ports.ts";
import { linked, probe, startToy, type ToyOnStage } from "../native-toys.ts";
import { TestAuthority } from "./test-authority.ts";
import { setClockTo } from "./wall-clock.ts";

const folder = tempFolder();
const ours = new TestAuthority(folder, "ours");
const branch = new TestAuthority(folder, "branch", ours);
const theirs = new TestAuthority(folder, "theirs");

interface Certified extends ToyOnStage {
  readonly identity: Identity;
  readonly security: Security;
}

async function certified(tls: TlsOptions): Promise<Certified> {
  const identity = createIdentity();
  const security = new Security(trustCertificates(identity, await readCertificates(tls)));
  return { ...(await startToy({ security })), identity, security };
}

function hello({ id }: { readonly id: string }, more: object = {}): Message {
  const self = { id, address: "127.0.0.1:1" };
  return {
    type: "hello",
    version: 1,
    network: "n",
    capabilities: sessionCapability | heartbeatCapability | release3Bit | topicsCapability,
    self,
    epoch: 1,
    ...more,
  } as Message;
}

test("two peers of one authority connect, one of them through an intermediate", async () => {
  const from = await certified(branch.issue("from"));
  const to = await certified(ours.issue("to"));
  from.send(await linked(from, to), hello(from.identity), probe(7));
  await until(() => to.core.messages.length === 2, "it is heard");
  expect(to.core.messages[1]).toEqual(probe(7));
  expect([from.turned, to.turned]).toEqual([[], []]);
});

test("an untrusted or expired certificate is refused, and both sides report why", async () => {
  const to = await certified(ours.issue("to"));
  const expired = { to: Date.now() - 1_000 };
  for (const [name, tls, fault] of [
    [
      "another authority",
      { ...theirs.issue("from"), ca: ours.ca },
      /^its certificate is not signed by a trusted authority/,
    ],
    ["expired", ours.issue("late", expired), /^its certificate has expired/],
  ] as const) {
    const from = await certified(tls);
    from.driver.call((core) => core.effects.dial(to.address));
    await until(() => from.core.told.length === 2 && to.turned.length > 0, `${name}: both know`);
    expect(to.turned.splice(0)).toMatchObject([
      { why: "bad-certificate", error: { message: expect.stringMatching(fault) } },
    ]);
    expect([from.core.told, from.turned]).toMatchObject([
      ["up 1 native", "down 1 untrusted"],
      [{ nativeRefusal: { reason: "untrusted" } }],
    ]);
    // The other way round, the dialer finds the fault.
    to.driver.call((core) => core.effects.dial(from.address));
    await until(() => to.turned.length > 0, `${name}: the dialer says why`);
    expect(to.turned.splice(0)).toMatchObject([{ error: { message: expect.stringMatching(fault) } }]);
  }
  expect(to.core.told.filter((word) => word.startsWith("up"))).toEqual([]);
});

test("a hello must prove its id on this very connection, also among peers that share a certificate", async () => {
  const shared = ours.issue("shared");
  const [from, to, witness] = [await certified(shared), await certified(shared), await certified(shared)];
  // Capture a genuine proof that the peer has sent to another one.
  from.send(await linked(from, witness), hello(from.identity));
  await until(() => witness.core.messages.length === 1, "the witness has heard it");
  const { proof } = witness.core.messages[0] as unknown as Hello;
  expect(proof).toHaveLength(96);
  const forgeries: [string, Certified, object][] = [
    ["without a proof", from, { proof: undefined }],
    ["by another key", from, hello(to.identity)],
    ["made for somebody else", from, { proof }],
    ["of somebody else", witness, { ...hello(from.identity), proof }],
  ];
  for (const [name, liar, said] of forgeries) {
    const told = to.core.told.length;
    const socket = liar.security.dial({ host: "127.0.0.1", port: to.port });
    const heard: Buffer[] = [];
    socket.on("data", (bytes) => heard.push(bytes));
    await once(socket, "secureConnect");
    socket.write(Buffer.concat([nativePreamble(), encodeNative(hello(liar.identity, said)), encodeNative(probe(1))]));
    await once(socket, "end");
    socket.destroy();
    expect(to.turned.splice(0), name).toMatchObject([{ why: "impostor" }]);
    expect(Buffer.concat(heard).toString("hex"), name).toBe("f648530215030300020228");
    expect(to.core.told.slice(told), name).toMatchObject(
      [/^up/, /^down \d+ untrusted/].map((word) => expect.stringMatching(word)),
    );
  }
  expect(to.core.messages).toEqual([]);
});

test("a hello that is reflected to its sender is not accepted as proof", async () => {
  const { security } = await certified(ours.issue("mirror"));
  const mirror = security.listen({ secured: (socket) => socket.pipe(socket), failed() {} });
  const port = await serve(mirror);
  const to = await certified(ours.issue("to"));
  const link = to.driver.call((core) => core.effects.dial(`127.0.0.1:${port}` as Address));
  await until(() => to.core.told.length === 1, "the link is up");
  to.send(link, hello(to.identity));
  await until(() => to.turned.length > 0, "it is refused");
  expect(to.turned).toMatchObject([{ why: "impostor" }]);
  expect(to.core.messages).toEqual([]);
});

test("the identity proof matches the protocol's test vectors", () => {
  const { frames, proofs } = JSON.parse(readFileSync("docs/internals/protocol-vectors.json", "utf8"));
  const [{ hello: name, privateKey, keyingMaterial }] = proofs;
  const { message } = frames.find((frame: { readonly name: string }) => frame.name === name);
  const identity = identityOf(ed25519KeyOf(Buffer.from(privateKey, "hex")));
  const material = Buffer.from(keyingMaterial, "hex");
  const proof = helloProof(identity, material);
  expect(Buffer.from(proof).toString("hex")).toBe(message.proof);
  expect([
    isHelloProven({ ...message, proof }, material),
    isHelloProven({ ...message, proof }, Buffer.alloc(32)),
  ]).toEqual([true, false]);
});

test("TLS sessions can't be resumed, so the certificate is checked each time", async () => {
  const to = await certified(ours.issue("to"));
  const { cert, key, ca } = await readCertificates(ours.issue("from"));
  const own = { cert, key, ca, checkServerIdentity: () => undefined };
  const dial = (session?: Buffer) => connect({ host: "127.0.0.1", port: to.port, ...own, session });
  const first = dial();
  const [session] = (await once(first, "session")) as [Buffer];
  first.destroy();
  const second = dial(session);
  await once(second, "secureConnect");
  expect(second.isSessionReused()).toBe(false);
  second.destroy();
});

test("when an authority is no longer accepted, its links are closed, and new ones refused", async () => {
  const both = join(folder, "both.crt");
  writeFileSync(both, readFileSync(ours.ca, "utf8") + readFileSync(theirs.ca, "utf8"));
  const own = ours.issue("to");
  const to = await certified({ ...own, ca: both });
  const from = await certified({ ...theirs.issue("from"), ca: both });
  await linked(from, to);
  to.security.replace(trustCertificates(to.identity, await readCertificates(own)));
  await until(() => to.core.told.includes("down 1 closed"), "the link is closed");
  from.driver.call((core) => core.effects.dial(to.address));
  await until(() => to.turned.length > 0, "the next one is refused");
  expect(to.turned).toMatchObject([{ why: "bad-certificate" }]);
});

test("a handshake in progress is refused once its authority is removed", async () => {
  const both = join(folder, "both-for-long.crt");
  writeFileSync(both, readFileSync(ours.ca, "utf8") + readFileSync(theirs.ca, "utf8"));
  const own = ours.issue("to");
  const to = await certified({ ...own, ca: both });
  const { security } = await certified({ ...theirs.issue("from"), ca: both });
  // Between the two: lets the greeting through, and holds back the certificate.
  const held: Buffer[] = [];
  const inner = connectPlain({ host: "127.0.0.1", port: to.port });
  const middle = createServer((outer) => {
    inner.pipe(outer);
    outer.once("data", (greeting) => {
      inner.write(greeting);
      outer.on("data", (bytes) => held.push(bytes));
    });
    outer.on("error", () => {});
  });
  atEnd(() => inner.destroy());
  const socket = security.dial({ host: "127.0.0.1", port: await serve(middle) });
  atEnd(() => socket.destroy());
  socket.on("error", () => {});
  await until(() => held.length > 0, "the certificate is on its way");

  to.security.replace(trustCertificates(to.identity, await readCertificates(own)));
  inner.write(Buffer.concat(held));
  await until(() => to.turned.length + to.core.told.length > 0, "it is decided");
  expect(to.core.told).toEqual([]);
  expect(to.turned).toMatchObject([{ why: "bad-certificate" }]);
});

test("a link is closed when the other side's certificate expires", async () => {
  const end = Date.now() + 600_000;
  const from = await certified(ours.issue("short", { to: end }));
  const to = await certified(ours.issue("to"));
  await linked(from, to);
  to.security.onRevalidate?.();
  expect(to.core.told).toEqual(["up 1 native"]);
  setClockTo(end);
  await until(() => {
    to.security.onRevalidate?.();
    return to.core.told.includes("down 1 closed");
  }, "the link is closed");
});
