/**
 * Tests which peers are admitted on each runtime. Their TLS implementations differ, and some accept any certificate on
 * a port that several protocols share.
 *
 * The strangers here trust the peer that they meet, so that peer must be the one to refuse them.
 */
import { spawn } from "node:child_process";
import { connect, type Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { describe, expect, test } from "vitest";
import { createPeer } from "../../src/index.ts";
import { createIdentity } from "../../src/peer/net/security/keys.ts";
import { securityOf } from "../../src/peer/net/security/options.ts";
import { createSecret } from "../../src/peer/net/security/secret.ts";
import type { Proof } from "../../src/peer/net/security/security.ts";
import type { SecurityOptions } from "../../src/peer/net/security/security-options.ts";
import { splitAddress } from "../../src/protocol/core/model/address.ts";
import {
  type Hello,
  heartbeatCapability,
  release3Bit,
  sessionCapability,
  topicsCapability,
} from "../../src/protocol/core/model/message.ts";
import { distrustNotice, encodeNative, nativePreamble } from "../../src/protocol/wire/native.ts";
import { environment } from "../../src/runtime/environment.ts";
import { TestAuthority } from "../peer/net/security/test-authority.ts";
import { killedAtEnd, tempFolder } from "../support/cleanup.ts";
import { type Answer, answersOf, program, type Role } from "./programs.ts";
import { hasNoOthers, others, type Runtime } from "./runtimes.ts";

const runtimes: Readonly<Record<string, Runtime>> = { "this Node.js": [process.execPath], ...others };
const folder = tempFolder();
const authority = new TestAuthority(folder, "ours");
const foreignAuthority = new TestAuthority(folder, "theirs");
const [team, otherTeam] = [new TestAuthority(folder, "team", authority), new TestAuthority(folder, "other", authority)];
const [secret, foreignSecret] = [createSecret(), createSecret()];

/** For each way to secure a network: a member, a stranger that would accept members, and the expected refusal. */
const ways = {
  "a secret": {
    insider: { secret },
    stranger: { secret: [foreignSecret, secret] },
    reason: "wrong-secret",
    fault: "has another secret",
  },
  certificates: {
    insider: { tls: authority.issue("insider") },
    stranger: { tls: { ...foreignAuthority.issue("stranger"), ca: authority.ca } },
    reason: "bad-certificate",
    fault: "its certificate is not signed by a trusted authority",
  },
  "an intermediate authority without its root": {
    insider: { tls: { ...team.issue("insider"), ca: team.own } },
    stranger: { tls: otherTeam.issue("stranger") },
    reason: "bad-certificate",
    fault: "its certificate is not signed by a trusted authority",
  },
} as const;
const cases = Object.keys(runtimes).flatMap((name) => Object.keys(ways).map((way) => [name, way] as const));

const listen = { host: "127.0.0.1" };

function run([command, ...args]: Runtime, role: Role): () => Promise<Answer> {
  const child = killedAtEnd(
    spawn(command, [...args, program, JSON.stringify(role)], { stdio: ["pipe", "pipe", "inherit"] }),
  );
  return answersOf(child);
}

/** Sends a hello as early as possible. Returns the first bytes of the reply, or all of them if the peer disconnects. */
async function answerTo(options: SecurityOptions, address: string): Promise<Buffer> {
  const identity = createIdentity();
  const security = await securityOf(options, identity);
  const { ip, port } = splitAddress(address as never);
  const socket: Socket = security?.dial({ host: ip, port }) ?? connect({ host: ip, port });
  const self = { id: identity.id, address: "127.0.0.1:1" };
  const hello = {
    type: "hello",
    version: 1,
    network: environment.network,
    capabilities: sessionCapability | heartbeatCapability | release3Bit | topicsCapability,
    self,
    epoch: 1,
  } as Hello;
  socket.once(security === undefined ? "connect" : "secureConnect", () => {
    const proof = security?.verify(socket as TLSSocket, false, security.fingerprints) as Proof | undefined;
    socket.write(Buffer.concat([nativePreamble(), encodeNative(proof?.sign(hello) ?? hello)]));
  });
  const heard: Buffer[] = [];
  return new Promise((resolve) => {
    const end = () => {
      socket.destroy();
      resolve(Buffer.concat(heard));
    };
    socket.on("data", (bytes) => {
      heard.push(bytes);
      if (Buffer.concat(heard).length > distrustNotice().length) end();
    });
    socket.on("end", end).on("error", end);
  });
}

describe.each(cases)("on %s, a peer with %s", (name, way) => {
  const { insider, stranger, reason, fault } = ways[way as keyof typeof ways];
  const runtime = runtimes[name]!;

  test("refuses peers with wrong or missing credentials before any frame, and names the cause", async () => {
    const next = run(runtime, { peer: { ...insider, listen }, greetings: 2, tellsRefusals: true });
    const { address } = await next();
    expect((await answerTo(insider, address!)).subarray(0, 2).toString("hex"), "an insider is answered").toBe("f648");
    expect(await answerTo(stranger, address!)).toEqual(Buffer.from(distrustNotice()));
    expect(await next()).toEqual({ refused: reason });
    expect(await answerTo({}, address!)).toEqual(Buffer.from(distrustNotice()));
    expect(await next()).toEqual({ refused: "not-encrypted" });
  });

  test("does not join through peers with wrong or missing credentials", async () => {
    for (const [options, message] of [
      [stranger, fault],
      [{ insecure: true }, "has no secret or certificate, and this program has one"],
    ] as const) {
      await using other = await createPeer({ ...options, listen });
      const next = run(runtime, { peer: { ...insider, listen, peers: [other.address] }, greetings: 2 });
      expect(await next()).toEqual({ code: "wrong-secret", message: expect.stringContaining(message) });
    }
  });
});

test.skipIf(hasNoOthers).each(Object.keys(ways))("peers of all runtimes with %s are one network", async (way) => {
  const { insider } = ways[way as keyof typeof ways];
  const [first, ...more] = Object.values(runtimes) as [Runtime, ...Runtime[]];
  const greetings = more.length + 1;
  const peers = [run(first, { peer: { ...insider, listen }, greetings })];
  const addresses = [(await peers[0]!()).address!];
  for (const runtime of more) {
    // Each one joins by way of the one before, so that every runtime but the last is also dialed.
    const next = run(runtime, { peer: { ...insider, listen, peers: [addresses.at(-1)!] }, greetings });
    peers.push(next);
    addresses.push((await next()).address!);
  }
  expect(await Promise.all(peers.map((next) => next()))).toEqual(peers.map(() => ({ heard: addresses.toSorted() })));
});
