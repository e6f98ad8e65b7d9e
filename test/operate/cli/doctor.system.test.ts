import { createPrivateKey } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer as createHttpServer } from "node:http";
import { createServer } from "node:net";
import { join } from "node:path";
import { createServer as createTlsServer } from "node:tls";
import { pathToFileURL } from "node:url";
import { describe, expect, onTestFinished, test } from "vitest";
import { createSeed, type PeerOptions, type TlsOptions } from "../../../src/index.ts";
import { makeProgram } from "../../../src/operate/cli/program.ts";
import { createSecret } from "../../../src/peer/net/security/secret.ts";
import { helpOf } from "../../../tools/build/help.ts";
import { TestAuthority } from "../../peer/net/security/test-authority.ts";
import { startTestPeer } from "../../support/api/loopback.ts";
import { closedAtEnd } from "../../support/cleanup.ts";
import { freePort, serve } from "../../support/ports.ts";
import { diagnosisOf } from "./doctor-findings.ts";
import { until, Workshop } from "./running.ts";

const workshop = new Workshop();
const secret = createSecret();
const withSecret = { HEARSAY_SECRET: secret };
const hourMs = 3_600_000;

/** The timeout is long, so that only a hang reaches it. */
const doctor = (env: NodeJS.ProcessEnv, ...flags: string[]) =>
  diagnosisOf(workshop.run(["doctor", "--json", "--timeout", "30s", ...flags], "", env));
const startPeer = (options: PeerOptions) => startTestPeer({ listen: { host: "127.0.0.1" }, ...options });
const served = async (server: Parameters<typeof serve>[0]) => `127.0.0.1:${await serve(server)}`;

test("doctor finds nothing wrong with a healthy service, and the network sees only an observer", async () => {
  const seed = closedAtEnd(await createSeed({ secret, listen: { host: "127.0.0.1" } }));
  const seeds = [`127.0.0.1:${seed.port}`];
  const other = await startPeer({ secret, seeds });
  const identity = join(workshop.folder, "identity.pem");
  const service = await startPeer({ secret, seeds, identity });
  const epoch = readFileSync(`${identity}.epoch`, "utf8");
  const seen: string[] = [];
  for (const peer of [service, other]) {
    await peer.ready({ atLeast: 2 });
    for (const type of ["suspect", "dead", "turned-away"] as const) peer.on(type, () => seen.push(type));
    peer.on(
      "join",
      (event) => event.peer.isObserver || [service.id, other.id].includes(event.peer.id!) || seen.push("join"),
    );
  }
  const lines = [
    "# With the line endings of Windows",
    "",
    `HEARSAY_SEEDS=localhost:${seed.port}`,
    `HEARSAY_NETWORK=${service.network}`,
    `export HEARSAY_SECRET="${secret}"`,
  ];
  const file = `${[...lines, `HEARSAY_LISTEN=${service.address}`].join("\r\n")}\r\n`;
  writeFileSync(join(workshop.folder, "service.env"), file);

  const found = await doctor({ HEARSAY_SECRET: createSecret() }, "--env-file", "service.env", "--identity", identity);
  expect(found).toMatchObject({ exitCode: 0, causes: [] });
  for (const part of [`the peer ${service.id.slice(0, 8)}`, "ok members 1 of 1", "ok version", "ok clock"]) {
    expect(found.text).toContain(part);
  }
  expect(found.text).not.toContain(secret);
  await until(() => other.peers().some(({ status }) => status === "left"), "the observer has left");
  expect(seen).toEqual([]);
  expect(seed.size).toBe(2);
  expect(readFileSync(`${identity}.epoch`, "utf8")).toBe(epoch);
});

test("with an env file, the shell's secret does not hide that the service has none", async () => {
  const { address } = await startPeer({ secret });
  writeFileSync(join(workshop.folder, "open.env"), `HEARSAY_PEERS=${address}\n`);
  const found = await doctor(withSecret, "--env-file", "open.env");
  expect(found.causes).toEqual(["problem reach secret-only-there"]);
  expect(found.text).toMatch(/not used: the shell's .*HEARSAY_SECRET/);
});

test("doctor names a line that Node.js misreads, and prints no secret that another value has swallowed", async () => {
  writeFileSync(join(workshop.folder, "cr.env"), `HEARSAY_NETWORK=shop\rHEARSAY_SECRET=${secret}\r`);
  const { causes, text } = await doctor({}, "--env-file", "cr.env");
  expect(causes).toEqual(["problem settings misread-line", "problem settings misread-line"]);
  expect(text).toContain("does not set HEARSAY_SECRET (line 2): lines end with a carriage return");
  expect(text).not.toContain(secret);
});

test.each(["a third peer", "one of them"])(
  "through %s, doctor finds two processes with one identity",
  async (through) => {
    const logger = { debug() {}, info() {}, warn() {}, error() {} };
    const shared = { secret, logger, identity: join(workshop.folder, through) };
    const third = through === "a third peer" ? [(await startPeer({ secret })).address] : [];
    const original = await startPeer({ ...shared, peers: third });
    const entry = third[0] ?? original.address;
    const [, copy] = await Promise.all([original.once("duplicate-identity"), startPeer({ ...shared, peers: [entry] })]);
    const found = await doctor(withSecret, "--peer", entry);
    expect(found.causes).toContain("problem identity duplicate-identity");
    expect(found.text).toContain(copy.address);
    if (third.length > 0) return;
    await copy.close();
    const planned = await doctor(
      withSecret,
      "--peer",
      entry,
      "--identity",
      shared.identity,
      "--port",
      `${await freePort()}`,
    );
    expect(planned.causes).toEqual(["warning identity duplicate-identity"]);
  },
);

test("a config.txt of the folder does not hide that the service has no seeds", async () => {
  const { address, network } = await startPeer({});
  const list = join(workshop.folder, "config.txt");
  writeFileSync(list, `${address}\n`);
  onTestFinished(() => rmSync(list));
  writeFileSync(join(workshop.folder, "bare.env"), `HEARSAY_NETWORK=${network}\n`);

  const withFile = await doctor({}, "--env-file", "bare.env");
  expect(withFile.causes).toEqual(["warning settings no-contacts"]);
  expect(withFile.text).toContain("not used: this folder's config.txt");
  expect(withFile.text).not.toContain(address);

  const inShell = await doctor({});
  expect(inShell).toMatchObject({ exitCode: 0, causes: ["warning settings no-contacts"] });
  expect(inShell.text).toContain(`${address} is a peer of this network`);

  expect((await doctor({}, "--env-file", "bare.env", "--config", "config.txt")).causes).toEqual([]);
});

test("beside a service whose data directory it was not given, doctor first advises --data-dir", async () => {
  const dataDir = join(workshop.folder, "shop-data");
  await startPeer({ dataDir });
  expect((await doctor({})).text).toMatch(/no seed or peer is given.* --data-dir\. Otherwise.*HEARSAY_SEEDS/);
  expect((await doctor({}, "--data-dir", dataDir)).causes).toEqual([]);
});

test("doctor names misspelled variables, and lines that programs read differently", async () => {
  const lines = [
    ...["HEARSAY_SECERT=x", "hearsay_seeds=x", "HEARSAY_COLOR=red", "DATABASE_URL=x"],
    ...["HEARSAY_NETWORK=shop # ours", "HEARSAY_ADVERTISE"],
  ];
  writeFileSync(join(workshop.folder, "typos.env"), lines.join("\n"));
  const { causes, text } = await doctor({}, "--env-file", "typos.env");
  expect(causes.filter((cause) => cause.endsWith("unknown-variable"))).toHaveLength(3);
  expect(text).toContain("HEARSAY_SECERT use HEARSAY_SECRET");
  expect(text).toContain("hearsay_seeds use HEARSAY_SEEDS");
  expect(text).toContain("HEARSAY_COLOR remove it");
  expect(text).toContain("HEARSAY_ADVERTISE sets no value");
  expect(text).toContain("HEARSAY_NETWORK has a #");
  expect(text).toContain('network "shop"');

  const ofKubernetes = { HEARSAY_PORT: "tcp://10.0.0.1:7946", HEARSAY_SEEDS_SERVICE_HOST: "10.0.0.1" };
  const inShell = await doctor({ ...ofKubernetes, HEARSAY_PEER: "x", HEARSAY_SECRET: '"a passphrase in quotes"' });
  expect(inShell.causes).toEqual([
    "warning settings unknown-variable",
    "warning settings no-contacts",
    "warning security quoted-secret",
  ]);
  expect(inShell.text).toContain("HEARSAY_PEER use HEARSAY_PEERS");
});

test("doctor knows each variable that the manual or the help lists", async () => {
  const rows = readFileSync("docs/api/create-peer.md", "utf8").match(/^\| `HEARSAY_[^|]*/gm)!;
  const names = [...rows, helpOf(makeProgram())].join().match(/HEARSAY_\w+/g)!;
  expect(names).toContain("HEARSAY_REDIS_PASSWORD_FILE");
  writeFileSync(join(workshop.folder, "all.env"), names.map((name) => `${name}=\n`).join(""));
  expect((await doctor({}, "--env-file", "all.env")).causes).toEqual(["warning settings no-contacts"]);
});

describe.each([
  ["with a secret", withSecret],
  ["without a secret", {}],
])("%s, doctor tells apart", (_name, env) => {
  test("a closed port, a proxy with nothing behind it, other services, and another version", async () => {
    const ignore = () => {};
    const answering = (bytes: Uint8Array | string) =>
      createServer((socket) => socket.on("error", ignore).once("data", () => socket.end(bytes)));
    const expected = {
      [`127.0.0.1:${await freePort()}`]: "port-closed",
      [await served(createServer((socket) => socket.destroy()))]: "empty-proxy",
      [await served(createHttpServer())]: "not-hearsay",
      [await served(createServer((socket) => socket.on("error", ignore).write("SSH-2.0-Test\r\n")))]: "not-hearsay",
      [await served(answering(""))]: "not-hearsay",
      [await served(answering(Uint8Array.of(0xf6, 0x48, 0x53, 9, 0, 0, 0, 0)))]: "other-version",
    };
    const found = await doctor({ ...env, HEARSAY_SEEDS: Object.keys(expected).join() });
    expect(found).toMatchObject({
      exitCode: 1,
      causes: Object.values(expected).map((cause) => `problem reach ${cause}`),
    });
    expect(found.text).toContain('it answers "HTTP/1.1 400 Bad Request"');
    expect(found.text).toContain('it answers "SSH-2.0-Test"');
  });
});

test("doctor reports a port that accepts connections and stays silent", async () => {
  const found = await doctor({ HEARSAY_PEERS: await served(createServer()) }, "--timeout", "1s");
  expect(found.causes).toEqual(["problem reach no-answer"]);
});

test("doctor tells apart another network, another secret, and a secret on only one side", async () => {
  const peers = await Promise.all(
    [{ secret, network: "other" }, { secret: createSecret() }, { insecure: true }].map(startPeer),
  );
  const found = await doctor({ ...withSecret, HEARSAY_PEERS: peers.map(({ address }) => address).join() });
  expect(found.causes).toEqual(
    ["other-network", "other-secret", "secret-only-here"].map((cause) => `problem reach ${cause}`),
  );
  expect(found.text).toMatch(/has another secret: it has [0-9a-f]{8}, and the service has the secret [0-9a-f]{8}/);
  expect((await doctor({ HEARSAY_PEERS: peers[0]!.address })).causes).toEqual(["problem reach secret-only-there"]);
});

test("doctor reports two deployments with the same name and secret, and does not merge them", async () => {
  const [one, other] = await Promise.all([startPeer({ secret }), startPeer({ secret })]);
  const found = await doctor({ ...withSecret, HEARSAY_PEERS: `${one.address},${other.address}` });
  expect(found.causes).toEqual(["problem members separate-networks"]);
  expect(other.peers()).toHaveLength(1);
  expect(one.peers().map(({ id }) => id)).not.toContain(other.id);
});

test("doctor reports a service that is alone, a taken port, and an address that leads to another peer", async () => {
  const [other, alone] = await Promise.all([startPeer({ secret }), startPeer({ secret })]);
  const env = { ...withSecret, HEARSAY_PEERS: other.address };
  expect((await doctor({ ...env, HEARSAY_LISTEN: alone.address })).causes).toEqual(["problem service not-joined"]);
  const taken = await doctor({ ...env, HEARSAY_LISTEN: await served(createHttpServer()) });
  expect(taken.causes).toEqual(["problem service not-hearsay"]);
  const copied = await doctor({ ...env, HEARSAY_LISTEN: String(await freePort()), HEARSAY_ADVERTISE: other.address });
  expect(copied.causes).toEqual(["problem way-back wrong-advertise"]);
});

test.each([
  ["5.0.0", "problem"],
  ["4.0.0", "warning"],
  ["2.0.0", "warning"],
  ["1.2.0", "problem"],
])("doctor compares a peer's clock with its own, and reports version %s as a %s", async (version, level) => {
  const peer = await startPeer({});
  const preload = join(workshop.folder, "elsewhere.mjs");
  writeFileSync(
    preload,
    `const [now, stringify] = [Date.now, JSON.stringify];
     Date.now = () => now() + 600_000;
     JSON.stringify = (value, ...more) => stringify(value?.viewSum && value.version ? { ...value, version: "${version}" } : value, ...more);`,
  );
  const odd = workshop.run(["peer", "--peer", peer.address], "", {
    NODE_OPTIONS: `--import=${pathToFileURL(preload)}`,
  });
  await until(() => odd.stderr().includes("Joined"), "it joins", odd);
  const found = await doctor({ HEARSAY_PEERS: peer.address });
  odd.child.kill();
  expect(found.causes).toEqual([`${level} version other-version`, "problem clock clock-off"]);
  expect(found.text).toMatch(/the clock of \S+ is 10 minutes ahead of that of this machine/);
});

describe("certificates", () => {
  const root = new TestAuthority(workshop.folder, "root");
  const variables = ({ cert, key, ca }: TlsOptions) => ({
    HEARSAY_TLS_CERT: cert,
    HEARSAY_TLS_KEY: key,
    HEARSAY_TLS_CA: ca,
  });
  const lasting = { to: Date.now() + 100 * hourMs };

  test("that can't be used are reported before any dial", async () => {
    const locked = root.issue("locked");
    const encrypted = { format: "pem", type: "pkcs8", cipher: "aes-256-cbc", passphrase: "phrase" } as const;
    writeFileSync(locked.key, createPrivateKey(readFileSync(locked.key)).export(encrypted));
    const cases: readonly (readonly [TlsOptions, RegExp])[] = [
      [root.issue("old", { from: Date.now() - 2 * hourMs, to: Date.now() - hourMs }), /expired/],
      [root.issue("early", { from: Date.now() + hourMs }), /not valid (yet|before|until)|not yet valid/],
      [root.issue("server", { usage: "serverAuth" }), /for servers only/],
      [locked, /encrypted/],
    ];
    for (const [tls, text] of cases) {
      const found = await doctor({ ...variables(tls), HEARSAY_SEEDS: `127.0.0.1:${await freePort()}` });
      expect(found).toMatchObject({ exitCode: 1, causes: ["problem security bad-credentials"] });
      expect(found.text).toMatch(text);
    }
  });

  test("of an intermediate authority work without its root, or else doctor asks for the root", async () => {
    const middle = new TestAuthority(workshop.folder, "middle", root);
    const peer = await startPeer({ tls: middle.issue("first") });
    const found = await doctor({
      ...variables({ ...middle.issue("second", lasting), ca: middle.own }),
      HEARSAY_PEERS: peer.address,
    });
    expect(found.text).toMatch(found.exitCode === 0 ? /ok reach/ : /problem security .*root/);
  });

  test("are diagnosed separately for an unknown CA, a rejected service, and a non-Hearsay server", async () => {
    const foreign = new TestAuthority(workshop.folder, "foreign");
    const stranger = await startPeer({ tls: foreign.issue("stranger") });
    const strict = await startPeer({ tls: { ...root.issue("strict"), ca: foreign.ca } });
    const fine = await startPeer({ tls: root.issue("fine") });
    const HEARSAY_PEERS = [stranger, strict, fine].map(({ address }) => address).join();
    const found = await doctor({ ...variables(root.issue("own", lasting)), HEARSAY_PEERS });
    expect(found.causes).toEqual(["problem reach untrusted-certificate", "problem reach refused-credentials"]);
    expect(found.text).toContain("ok clock");
    const web = root.issue("web");
    const address = await served(createTlsServer({ cert: readFileSync(web.cert), key: readFileSync(web.key) }));
    expect((await doctor({ ...withSecret, HEARSAY_PEERS: address })).text).toContain('has a certificate from "root"');
  });
});

test("doctor reports all faults of the settings in one run, and creates no identity file", async () => {
  mkdirSync(join(workshop.folder, "folder.pem"));
  const found = await doctor(
    { HEARSAY_SEEDS: "no-port", HEARSAY_SECRET: `\${HEARSAY_SECRET}` },
    "--identity",
    "folder.pem",
  );
  expect(found.causes).toEqual([
    "problem settings bad-setting",
    "problem security bad-credentials",
    "problem identity bad-identity",
  ]);
  expect(await doctor({}, "--identity", "new.pem")).toMatchObject({
    exitCode: 0,
    causes: ["warning settings no-contacts"],
  });
  expect(existsSync(join(workshop.folder, "new.pem"))).toBe(false);
});
