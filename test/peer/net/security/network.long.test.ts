import { chmodSync, renameSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { createPeer, createSeed, type Peer, type PeerOptions } from "../../../../src/index.ts";
import { queryDirectory } from "../../../../src/peer/net/diagnostics/directory-query.ts";
import { createIdentity } from "../../../../src/peer/net/security/keys.ts";
import { securityOf } from "../../../../src/peer/net/security/options.ts";
import { authorityOf, createSecret } from "../../../../src/peer/net/security/secret.ts";
import { environment } from "../../../../src/runtime/environment.ts";
import { startPeer } from "../../../../src/runtime/start/start-peer.ts";
import { countHeard, startTestPeer } from "../../../support/api/loopback.ts";
import { atEnd, closedAtEnd, tempFolder } from "../../../support/cleanup.ts";
import { patienceMs, until } from "../../../support/patience.ts";
import { freePorts, serve } from "../../../support/ports.ts";

test("only peers with the secret can join, and others learn nothing but the reason", async () => {
  const secret = createSecret();
  const seed = closedAtEnd(await createSeed({ secret }));
  const seeds = [`127.0.0.1:${seed.port}`];
  const [one, two] = [
    await startTestPeer({ seeds, secret }),
    await startTestPeer({ seeds, secret: [secret, createSecret()] }),
  ];
  const news = two.subscribe("news");
  await one.publish("news", "hello");
  expect((await news.next()).value?.text()).toBe("hello");

  const joinTimeoutMs = patienceMs;
  const peers = [`127.0.0.1:${new URL(`tcp://${one.address}`).port}`];
  for (const options of [{ seeds }, { seeds, secret: createSecret() }, { peers }]) {
    await expect(createPeer({ ...options, joinTimeoutMs })).rejects.toMatchObject({ code: "wrong-secret" });
  }
  const query = { address: seeds[0] as never, network: environment.network, timeoutMs: patienceMs };
  await expect(queryDirectory(query)).rejects.toMatchObject({ code: "wrong-secret" });
  expect(one.peers()).toHaveLength(2);
});

test("a seed with a secret forgets a peer that was killed, and keeps those that live", async () => {
  const secret = createSecret();
  const leaseMs = 1_000;
  const seed = closedAtEnd(await createSeed({ secret, config: { leaseMs } }));
  const options = { secret, seeds: [`127.0.0.1:${seed.port}`], listen: { host: "127.0.0.1" } };
  const living = await startTestPeer(options);
  const killed = await startPeer(options);
  await killed.join();
  await until(() => seed.peers().length === 2, "both are registered");
  killed.crash();
  await until(() => seed.peers().length === 1, "one is forgotten");
  await sleep(2 * leaseMs);
  // On a busy machine its renewal may be late.
  await until(() => seed.peers()[0] === living.address, "the other one is still known");
});

test("a wrong secret is an error also where the list of addresses names the peer itself", async () => {
  const other = await startTestPeer({ secret: createSecret(), listen: { host: "127.0.0.1" } });
  const [port] = await freePorts(1);
  const peers = [`127.0.0.1:${port}`, other.address];
  const start = createPeer({ secret: createSecret(), peers, listen: { host: "127.0.0.1", port: port! } });
  await expect(start).rejects.toMatchObject({ code: "wrong-secret" });
});

test("a contact with another secret does not prevent joining through the others later", async () => {
  const secret = createSecret();
  const stranger = await startTestPeer({ secret: createSecret(), listen: { host: "127.0.0.1" } });
  const [port, ...others] = await freePorts(2);
  const peers = [stranger.address, ...[port, ...others].map((one) => `127.0.0.1:${one}`)];
  const early = await startTestPeer({ secret, peers, joinTimeoutMs: 1_000 });
  const late = await startTestPeer({ secret, peers, listen: { host: "127.0.0.1", port: port! } });
  await early.ready();
  expect(early.neighbors().map(({ id }) => id)).toEqual([late.id]);
});

/** Captures all traffic between two peers, whose only link passes through a recording proxy. */
async function overheard(options: PeerOptions): Promise<string> {
  const one = await startTestPeer({ ...options, tags: { role: "captured-tag" } });
  const { port } = new URL(`tcp://${one.address}`);
  const pieces: Buffer[] = [];
  const between = createServer((near) => {
    const far = connect(Number(port), "127.0.0.1");
    for (const socket of [near, far]) socket.on("data", (piece) => pieces.push(piece)).on("error", () => {});
    near.pipe(far).pipe(near);
  });
  const peers = [`127.0.0.1:${await serve(between)}`];
  const other = await startTestPeer({ ...options, peers });
  const news = one.subscribe("captured-topic");
  await other.publish("captured-topic", "captured-payload");
  expect((await news.next()).value?.text()).toBe("captured-payload");
  await Promise.all([one.close(), other.close()]);
  return Buffer.concat(pieces).toString("latin1");
}

test("an eavesdropper sees no topic, tag or payload", async () => {
  const words = ["captured-topic", "captured-tag", "captured-payload"];
  const plain = await overheard({ insecure: true });
  expect(words.filter((word) => plain.includes(word))).toEqual(words);
  const encrypted = await overheard({ secret: createSecret() });
  expect(encrypted.length).toBeGreaterThan(1_000);
  expect(words.filter((word) => encrypted.includes(word))).toEqual([]);
});

test("a member list query shows each peer's secrets, and a seed answers a client that also has the next secret", async () => {
  const [old, next] = [createSecret(), createSecret()];
  const fingerprints = await Promise.all(
    [old, next].map(async (secret) => (await authorityOf(secret)).fingerprint.slice(0, 8)),
  );
  const one = await startTestPeer({ secret: old });
  const two = await startTestPeer({ secret: [old, next], peers: [one.address] });
  await one.ready();
  const secretsIn = (all: readonly { readonly id?: string | undefined; readonly secrets: readonly string[] }[]) =>
    [one, two].map(({ id }) => all.find((peer) => peer.id === id)?.secrets);
  expect(secretsIn(two.peers())).toEqual([[fingerprints[0]], fingerprints]);
  const ask = async (address: string, secret: readonly string[]) => {
    const security = await securityOf({ secret }, createIdentity());
    return queryDirectory({ address: address as never, network: environment.network, timeoutMs: patienceMs, security });
  };
  expect(secretsIn((await ask(one.address, [old])).entries)).toEqual([[fingerprints[0]], fingerprints]);

  const steps = [[old], [old, next], [next, old], [next]];
  for (const [index, secret] of steps.slice(0, -1).entries()) {
    const seed = closedAtEnd(await createSeed({ secret, listen: { host: "127.0.0.1" } }));
    await ask(seed.address, steps[index]!);
    await ask(seed.address, steps[index + 1]!);
    const tooFar = steps[index + 2];
    if (tooFar !== undefined) await expect(ask(seed.address, tooFar)).rejects.toMatchObject({ code: "wrong-secret" });
  }
});

test.each([
  ["a secret that is undefined", { secret: undefined }, /secret is undefined/],
  ["a short secret", { secret: "short" }, /at least 16 characters/],
  ["a secret with a typo", { secret: createSecret().replace(/.$/, (last) => (last === "_" ? "-" : "_")) }, /typo/],
  ["a secret in quotation marks", { secret: `"${createSecret()}"` }, /quotation marks/],
  ["a secret of spaces", { secret: " ".repeat(20) }, /at least 16 characters/],
  ["a secret as UTF-16", { secret: Buffer.from(createSecret(), "utf16le").toString() }, /UTF-8/],
  ["a secret that is null", { secret: null }, /secret must be a string/],
  ["a secret that is a number", { secret: 1_234_567_890_123_456 }, /secret must be a string/],
  ["a file's name in place of a secret", { secret: import.meta.filename }, /name of a file/],
  ["a secret in place of a file's name", { secret: { file: createSecret() } }, /^[^_]*$/],
  ["a file that is not there", { secret: { file: "/nowhere/secret" } }, /can't be read/],
])("%s is refused at start", async (_name, options, message) => {
  const error = expect.objectContaining({ code: "bad-option", message: expect.stringMatching(message) });
  await expect(createPeer(options as PeerOptions)).rejects.toEqual(error);
});

test("a secret is read the same from a variable with a trailing newline and from a Windows file with a comment", async () => {
  const folder = tempFolder();
  const file = join(folder, "secret.txt");
  for (const secret of [createSecret(), "a text that people have made up"]) {
    writeFileSync(file, `\uFEFF# For the whole network\r\n\r\n${secret}\r\n`);
    const fingerprints = [secret, `${secret}\n`, { file }].map(
      async (form) => (await securityOf({ secret: form }, createIdentity()))?.fingerprints,
    );
    const { fingerprint } = await authorityOf(secret);
    expect(await Promise.all(fingerprints)).toEqual([[fingerprint], [fingerprint], [fingerprint]]);
  }
});

test("a changed secret file applies, a bad or exposed one warns once, and a failed start stops watching", async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  const folder = tempFolder();
  const file = join(folder, "secret.txt");
  try {
    const [old, next] = [createSecret(), createSecret()];
    writeFileSync(file, old);
    chmodSync(file, 0o644);
    const one = await startTestPeer({ secret: { file } });
    const { port } = new URL(`tcp://${one.address}`);
    await expect(startTestPeer({ secret: { file }, listen: { port: Number(port) } })).rejects.toThrow(/taken/);
    expect(vi.getTimerCount()).toBe(1);
    const told: string[] = [];
    one.on("credentials", ({ message }) => told.push(message));
    writeFileSync(file, "# nothing yet");
    for (let look = 0; look < 3; look++) {
      await vi.advanceTimersByTimeAsync(5_000);
      await until(() => told.length > 1, "both are told");
    }
    const { fingerprint } = await authorityOf(next);
    // In one step: a look may be reading.
    writeFileSync(`${file}.new`, `${next}\n${old}`);
    renameSync(`${file}.new`, file);
    const own = () => one.peers().find(({ id }) => id === one.id);
    await until(() => {
      // A look is left out while the one before still reads.
      vi.advanceTimersByTime(5_000);
      return own()?.secrets[0] === fingerprint.slice(0, 8);
    }, "the new one counts");
    expect(told, told.join(" | ")).toEqual([
      expect.stringContaining(`can read ${file}: run chmod 600`),
      expect.stringContaining("there is no secret in"),
    ]);
  } finally {
    vi.useRealTimers();
  }
});

test("a network changes from plain to encrypted, one peer at a time", async () => {
  const secret = createSecret();
  const one = await startTestPeer({ insecure: true });
  const plain = [one, await startTestPeer({ insecure: true, peers: [one.address] })];
  const seeds = plain.map(({ address }) => address);
  const first = await startTestPeer({ peers: seeds, secret, insecure: true });
  expect(first.neighbors()).not.toEqual([]);
  const second = await startTestPeer({ peers: [...seeds, first.address], secret, insecure: true });
  const everybody = [...plain, first, second];
  const heard = everybody.map((peer) => peer.subscribe("news"));
  for (const peer of everybody) await peer.publish("news", peer.address);
  for (const news of heard) {
    const texts: string[] = [];
    while (texts.length < everybody.length) texts.push((await news.next()).value!.text());
    expect(texts.sort()).toEqual(everybody.map(({ address }) => address).sort());
  }
});

test("a secret is replaced in three steps: no peer is declared dead, and no message is lost", async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  atEnd(() => vi.useRealTimers());
  const folder = tempFolder();
  const [old, next] = [createSecret(), createSecret()];
  const files = [1, 2, 3, 4].map((number) => join(folder, `${number}.txt`));
  for (const file of files) writeFileSync(file, old);
  const peers: Peer[] = [];
  const troubles: string[] = [];
  for (const file of files) {
    const peer = await startTestPeer({ secret: { file }, peers: peers.map(({ address }) => address) });
    for (const type of ["dead", "gap"] as const) peer.on(type, () => troubles.push(type));
    peers.push(peer);
  }
  const [publisher, ...others] = peers as [Peer, ...Peer[]];
  const heard = countHeard(others, "news");
  let published = 0;
  for (const lines of [[old, next], [next, old], [next]]) {
    for (const file of files) {
      writeFileSync(file, lines.join("\n"));
      await publisher.publish("news", "still there?");
      published++;
    }
    // Files are looked at every five seconds.
    await vi.advanceTimersByTimeAsync(5_000);
    const fingerprints = await Promise.all(
      lines.map(async (line) => (await authorityOf(line)).fingerprint.slice(0, 8)),
    );
    await until(async () => {
      await publisher.publish("news", "still there?");
      published++;
      return peers.every(
        (peer) => peer.peers().filter(({ secrets }) => `${secrets}` === `${fingerprints}`).length === files.length,
      );
    }, "all peers know that all have read their files");
  }
  await until(
    () => heard.every((count) => count === published),
    () => `all is heard: ${heard} of ${published}`,
  );
  expect(troubles).toEqual([]);
  await expect(
    createPeer({ peers: [publisher.address], secret: old, joinTimeoutMs: patienceMs }),
  ).rejects.toMatchObject({
    code: "wrong-secret",
  });
  await startTestPeer({ peers: [publisher.address], secret: next });
});
