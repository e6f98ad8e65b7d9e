/** Peers and seeds with certificates of an authority, as applications start them. */
import { X509Certificate } from "node:crypto";
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { afterEach, expect, test, vi } from "vitest";
import { createPeer, createSeed, type Peer, type PeerOptions } from "../../../../src/index.ts";
import { peerSubject } from "../../../../src/operate/http/peer-subject.ts";
import { startEndpoint } from "../../../../src/operate/http/server.ts";
import { fingerprintOf } from "../../../../src/peer/net/security/secret.ts";
import type { TlsOptions } from "../../../../src/peer/net/security/security-options.ts";
import { startPeer } from "../../../../src/runtime/start/start-peer.ts";
import { countHeard, startTestPeer } from "../../../support/api/loopback.ts";
import { closedAtEnd, tempFolder } from "../../../support/cleanup.ts";
import { patienceMs, until } from "../../../support/patience.ts";
import { TestAuthority } from "./test-authority.ts";
import { setClockTo } from "./wall-clock.ts";

const folder = tempFolder();
const ours = new TestAuthority(folder, "ours");
const theirs = new TestAuthority(folder, "theirs");

afterEach(async () => {
  vi.useRealTimers();
  vi.unstubAllEnvs();
});

test("a certified peer joins under its certificate's name, and others are told why they can't", async () => {
  const seed = closedAtEnd(await createSeed({ tls: ours.issue("seed") }));
  const seeds = [`127.0.0.1:${seed.port}`];
  const one = await startTestPeer({ seeds, tls: ours.issue("one") });
  const two = await startTestPeer({ seeds, tls: ours.issue("two", { uris: ["spiffe://example.org/two", "urn:two"] }) });
  const news = two.subscribe("news");
  await one.publish("news", "hello");
  expect((await news.next()).value?.text()).toBe("hello");
  expect(one.neighbors()).toMatchObject([{ id: two.id, names: ["spiffe://example.org/two", "urn:two"] }]);
  expect(two.neighbors()).toMatchObject([{ id: one.id, names: [] }]);

  const joinTimeoutMs = patienceMs;
  const foreign = { seeds, tls: theirs.issue("foreign"), joinTimeoutMs };
  const message = expect.stringMatching(/^127\.0\.0\.1:\d+ is not trusted: its certificate is not signed by/);
  await expect(createPeer(foreign)).rejects.toMatchObject({ code: "wrong-secret", message });
  await expect(createPeer({ seeds, joinTimeoutMs })).rejects.toMatchObject({ code: "wrong-secret" });
  expect(one.peers()).toHaveLength(2);
});

const whole = ours.issue("whole");
const { cert, key, ca } = whole;
test.each([
  ["a secret beside them", { secret: "0123456789abcdef", tls: whole }, /choose one/],
  ["no files", { tls: undefined }, /tls must be { cert, key, ca }/],
  ["a file without a name", { tls: { cert, key, ca: undefined } }, /tls.ca is missing/],
  ["a word that means nothing", { tls: { ...whole, passphrase: "x" } }, /no option tls.passphrase/],
  ["a file that is not there", { tls: { cert, key, ca: "/nowhere/ca.crt" } }, /tls.ca can't be read/],
  ["a key in place of a certificate", { tls: { cert: key, key, ca } }, /tls.cert holds no certificate/],
  [
    "half a certificate",
    { tls: { cert: readFileSync(cert, "utf8").slice(0, 300), key, ca } },
    /an invalid certificate/,
  ],
  ["another key", { tls: { cert, key: ours.issue("other").key, ca } }, /tls.key is not the key/],
  ["a certificate of yesterday", { tls: ours.issue("old", { to: Date.now() - 1_000 }) }, /has expired/],
])("certificates with %s are refused at start", async (_name, options, message) => {
  const error = expect.objectContaining({ code: "bad-option", message: expect.stringMatching(message) });
  await expect(createPeer(options as PeerOptions)).rejects.toEqual(error);
});

test.each([
  ["one of three", { HEARSAY_TLS_CERT: cert }, /given together/],
  [
    "a secret as well",
    { HEARSAY_TLS_CERT: cert, HEARSAY_TLS_KEY: key, HEARSAY_TLS_CA: ca, HEARSAY_SECRET: "x" },
    /choose/,
  ],
])("variables with %s are refused at start", async (_name, variables, message) => {
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
  const error = expect.objectContaining({ code: "bad-option", message: expect.stringMatching(message) });
  await expect(createPeer()).rejects.toEqual(error);
});

/** As Kubernetes gives files to a container: links into a folder that is exchanged as a whole. */
function mounted(files: TlsOptions) {
  const place = mkdtempSync(join(folder, "mounted-"));
  const tls = { cert: join(place, "data/tls.crt"), key: join(place, "data/tls.key"), ca: join(place, "data/ca.crt") };
  let version = 0;
  const put = (next: TlsOptions) => {
    const target = join(place, `${++version}`);
    mkdirSync(target);
    for (const name of ["cert", "key", "ca"] as const) copyFileSync(next[name], join(target, basename(tls[name])));
    symlinkSync(target, join(place, "next"));
    renameSync(join(place, "next"), join(place, "data"));
  };
  put(files);
  return { tls, put };
}

test("new certificate files take effect once they match each other", async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  const both = join(folder, "both.crt");
  writeFileSync(both, readFileSync(ours.ca, "utf8") + readFileSync(theirs.ca, "utf8"));
  const files = mounted({ ...ours.issue("before", { uris: ["urn:before"] }), ca: both });
  const one = await startTestPeer({ tls: files.tls });
  const two = await startTestPeer({ tls: { ...ours.issue("two"), ca: both }, peers: [one.address] });
  const told: string[] = [];
  one.on("credentials", ({ state, message }) => told.push(`${state}: ${message}`));
  expect(two.neighbors()).toMatchObject([{ names: ["urn:before"] }]);

  const next = { ...theirs.issue("after", { uris: ["urn:after"] }), ca: both };
  files.put({ ...next, key: ours.issue("other").key });
  await vi.advanceTimersByTimeAsync(5_000);
  await until(() => told.length > 0, "it is told that the files do not fit");
  expect(told).toEqual([expect.stringMatching(/^unread: the earlier certificate stays in use: tls.key is not/)]);

  files.put(next);
  await vi.advanceTimersByTimeAsync(5_000);
  const namesTold = async () => {
    const late = await startTestPeer({ tls: { ...ours.issue("late"), ca: both }, peers: [one.address] });
    return late.neighbors().flatMap(({ names }) => names);
  };
  // Reading takes a moment; the test's own limit ends it.
  while (!(await namesTold()).includes("urn:after"));
  expect(told).toHaveLength(1);
});

test("a certificate warns before it expires, and then its process is unready and loses its links", async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  const end = Date.now() + 80_000;
  const tls = ours.issue("short", { from: end - 600_000, to: end });
  const short = await startPeer({ tls });
  closedAtEnd(short.peer);
  await short.join();
  const other = await startTestPeer({ tls: ours.issue("other"), peers: [short.peer.address] });
  const subject = peerSubject(short);
  const told: string[] = [];
  short.peer.on("credentials", ({ state }) => told.push(state));
  await vi.advanceTimersByTimeAsync(5_000);
  await until(() => told.length > 0, "it is told that the certificate expires");
  expect([told, subject.notReady()]).toEqual([["expiring"], []]);

  setClockTo(end);
  // The step of the clock alone does not break the link.
  await other.publish("news", "still linked");
  expect([subject.notReady(), other.neighbors().length]).toEqual([["its certificate has expired"], 1]);
  // An orchestrator restarts what fails /healthz. A restart would not renew the certificate.
  const endpoint = await startEndpoint(subject, { port: 0 });
  const statusOf = async (path: string) => (await fetch(new URL(path, endpoint.url))).status;
  expect([await statusOf("/readyz"), await statusOf("/healthz")]).toEqual([503, 200]);
  await endpoint.close();
  await vi.advanceTimersByTimeAsync(5_000);
  await until(() => told.length > 1 && other.neighbors().length === 0, "the link is closed");
  expect(told).toEqual(["expiring", "expired"]);
});

test("an authority is replaced in three steps: no peer is declared dead, and no message is lost", async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  const both = join(folder, "old-and-new.crt");
  writeFileSync(both, readFileSync(ours.ca, "utf8") + readFileSync(theirs.ca, "utf8"));
  const machines = [0, 1, 2, 3].map((index) => {
    const [old, next] = [ours.issue(`old-${index}`), theirs.issue(`next-${index}`)];
    return { files: mounted(old), steps: [{ ...old, ca: both }, { ...next, ca: both }, next] };
  });
  const peers: Peer[] = [];
  const troubles: string[] = [];
  for (const { files } of machines) {
    const peer = await startTestPeer({ tls: files.tls, peers: peers.map(({ address }) => address) });
    for (const type of ["dead", "gap", "credentials"] as const) peer.on(type, () => troubles.push(type));
    peers.push(peer);
  }
  const [publisher, ...others] = peers as [Peer, ...Peer[]];
  const heard = countHeard(others, "news");
  const [old, next] = [ours, theirs].map((authority) => {
    return fingerprintOf(new X509Certificate(readFileSync(authority.ca)).publicKey).slice(0, 8);
  }) as [string, string];
  const links = () => peers.flatMap((peer) => peer.neighbors().map(({ since }) => since));
  const latest = () => Math.max(...links());
  let published = 0;
  for (const [step, fingerprints] of [[old, next], [next, old], [next]].entries()) {
    const before = latest();
    for (const { files, steps } of machines) files.put(steps[step]!);
    await vi.advanceTimersByTimeAsync(5_000);
    const isKnown = () =>
      peers.every((peer) => peer.peers().every(({ secrets }) => secrets?.join() === fingerprints.join())) &&
      (step < 2 || links().every((since) => since > before));
    do {
      await publisher.publish("news", "still there?");
      published++;
      await new Promise((resolve) => setTimeout(resolve, 20));
    } while (!isKnown());
  }
  await until(
    () => heard.every((count) => count === published),
    () => `all is heard: ${heard} of ${published}`,
  );
  expect(troubles).toEqual([]);
  const refusals: string[] = [];
  publisher.on("turned-away", ({ message }) => refusals.push(message));
  const late = { tls: ours.issue("late"), peers: [publisher.address], joinTimeoutMs: patienceMs };
  await expect(createPeer(late)).rejects.toMatchObject({ code: "wrong-secret" });
  await expect.poll(() => refusals).toContainEqual(expect.stringMatching(/not signed by a trusted authority/));
  expect(publisher.peers()).toHaveLength(peers.length);
  await startTestPeer({ tls: theirs.issue("new"), peers: [publisher.address] });
});
