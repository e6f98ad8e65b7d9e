import { createServer } from "node:net";
import { beforeAll, describe, expect, test } from "vitest";
import { freePort, serve } from "../../support/ports.ts";
import { refused } from "./refused.ts";
import { type Running, until, Workshop } from "./running.ts";

const begunAt = Date.now();
const workshop = new Workshop();
let seedAddress = "";
let worker: Running & { readonly port: number };
let operator: Running & { readonly port: number };
let address = "";

beforeAll(async () => {
  const seed = await workshop.listening(["seed", "--port", "0"]);
  seedAddress = `127.0.0.1:${seed.port}`;
  const identity = ["--identity", "worker.pem", "--preset", "wan"];
  worker = await workshop.listening([
    "peer",
    "--seed",
    seedAddress,
    "--tag",
    "role=worker",
    "--tag",
    "q=a b",
    ...identity,
  ]);
  operator = await workshop.listening(["peer", "--seed", seedAddress, "--tag", "name=\u001b[2J"]);
  address = `127.0.0.1:${worker.port}`;
  await until(() => /Join -- /.test(worker.stderr()), "they know each other", worker);
});

/** Runs `hearsay peers`, and waits until it exits. */
async function peers(...args: string[]): Promise<Running & { readonly code: number | null }> {
  const running = workshop.run(["peers", ...args]);
  const code = await running.exit();
  return { ...running, code };
}

/** A server that sends these bytes to each client, and closes. Without bytes, it stays silent. */
async function serverThatSays(bytes: string | Uint8Array | undefined): Promise<string> {
  const server = createServer((socket) => {
    socket.on("error", () => {});
    if (bytes !== undefined) socket.end(bytes);
  });
  return `127.0.0.1:${await serve(server)}`;
}

describe("hearsay peers", () => {
  test("prints a table of the asked peer and the others, with their tags and their number", async () => {
    const { stdout, stderr, code } = await peers(address);
    expect([stderr(), code]).toEqual(["", 0]);
    const [head, ...lines] = stdout().trimEnd().split("\n");
    expect(head).toMatch(/^ADDRESS +ID +STATUS +RTT +SEEN +TAGS$/);
    expect(lines.slice(-2)).toEqual(["2 alive", expect.stringMatching(/^fingerprints: [0-9a-f]{8} at all 2 peers$/)]);
    const line = (port: number) => lines.find((text) => text.startsWith(`127.0.0.1:${port} `));
    expect(line(worker.port)).toMatch(/ {2}[0-9a-f]{8} {2}alive +– +itself {2}q=a b role=worker$/);
    expect(line(operator.port)).toMatch(/ {2}[0-9a-f]{8} {2}alive +\d+ ms +(now|\d+s ago) {2}name=\\x1b\[2J$/);
    expect(lines).toHaveLength(4);
  });

  test("--json prints one object for each peer", async () => {
    const { events, code } = await peers("--json", "--peer", address);
    expect(code).toBe(0);
    const asked = events().find(({ isAsked }) => isAsked === true);
    expect(asked).toEqual({
      time: expect.any(String),
      event: "peer",
      id: expect.stringMatching(/^[0-9a-f]{32}$/),
      address,
      dialect: "native",
      status: "alive",
      epoch: expect.any(Number),
      incarnation: expect.any(Number),
      tags: { role: "worker", q: "a b" },
      since: expect.any(Number),
      isAsked: true,
      isDialable: true,
      secrets: [expect.stringMatching(/^[0-9a-f]{8}$/)],
    });
    expect(asked!.since).toSatisfy((since: number) => since >= begunAt && since <= Date.now());
    expect(events().filter(({ isAsked }) => isAsked === false)).toMatchObject([{ rttMs: expect.any(Number) }]);
  });

  test("skips an address that does not answer, and lists the registrations of a seed", async () => {
    const { stdout, code } = await peers("127.0.0.1:1", "--seed", seedAddress);
    expect(code).toBe(0);
    expect(stdout()).toContain("2 alive");
    expect(stdout()).not.toContain("role=worker");
  });

  test("--watch in a pipe prints all peers, and then each join, death and leave until Ctrl-C", async () => {
    const watch = workshop.run(["peers", address, "--watch", "--every", "100ms"]);
    await until(() => watch.stdout().split("\n").length > 2, "the first answer", watch);
    const guests = [];
    for (const name of ["one", "two"]) {
      const guest = await workshop.listening(["peer", "--seed", seedAddress, "--tag", `guest=${name}`]);
      await until(() => watch.stdout().includes(`guest=${name}\n`), "the guest is seen", watch);
      guests.push(guest);
    }
    const [victim, leaver] = guests;
    victim!.child.kill("SIGKILL");
    await until(() => new RegExp(`^dead {7}127.0.0.1:${victim!.port} `, "m").test(watch.stdout()), "a death", watch);
    leaver!.child.kill("SIGTERM");
    await until(() => new RegExp(`^left {7}127.0.0.1:${leaver!.port} `, "m").test(watch.stdout()), "a leave", watch);
    watch.child.kill("SIGINT");
    expect(await watch.exit()).toBe(0);
    expect(watch.stderr()).toBe("");
    const told = watch
      .stdout()
      .split("\n")
      .filter((line) => line.includes(`:${leaver!.port} `));
    expect(told.map((line) => line.split(" ")[0])).toEqual(["alive", "left"]);
    const { code, stdout } = await peers(address);
    expect(code).toBe(0);
    expect(stdout()).toMatch(/^2 alive, 1 dead, 1 left$/m);
    expect(stdout()).toMatch(new RegExp(`^127.0.0.1:${victim!.port} .* dead +– +(now|\\d+s ago) {2}guest=one$`, "m"));
  });

  test("--watch --json keeps polling a peer that is down, warns once, and exits on SIGTERM", async () => {
    const guest = await workshop.listening(["peer", "--port", String(await freePort()), "--peer", address]);
    const watch = workshop.run(["peers", `127.0.0.1:${guest.port}`, "--watch", "--every", "100ms", "--json"]);
    await until(() => watch.stdout().split("\n").length > 2, "the first answer", watch);
    guest.child.kill("SIGKILL");
    await until(() => watch.stderr().includes("refuses connections"), "a warning", watch);
    await new Promise((resolve) => setTimeout(resolve, 600));
    // A kill in the middle of an answer causes a different warning first.
    expect(watch.stderr()).toMatch(/^(warning: .*\n)?warning: \S+ refuses connections\n$/);
    expect(new Set(watch.events().map(({ event }) => event))).toEqual(new Set(["peer", "secrets"]));
    watch.child.kill("SIGTERM");
    expect(await watch.exit()).toBe(0);
  });

  test.each<[string, () => Promise<string[]>, number, RegExp]>([
    ["the port is closed", async () => ["127.0.0.1:1"], 7, /^error: 127\.0\.0\.1:1 refuses connections\n$/],
    [
      "the peer belongs to another network",
      async () => [address, "--network", "staging"],
      9,
      /^error: \S+ belongs to the network "t\w+", and not to "staging"\n$/,
    ],
    [
      "the answer is not TLS",
      async () => [await serverThatSays("HTTP/1.1 400 Bad Request\r\n\r\n")],
      7,
      /^error: \S+ does not speak this protocol\n$/,
    ],
    [
      "another protocol answers without encryption",
      async () => [await serverThatSays("HTTP/1.1 400 Bad Request\r\n\r\n"), "--insecure"],
      7,
      /^error: \S+ does not speak this protocol\n$/,
    ],
    ["the server hangs up", async () => [await serverThatSays("")], 7, /^error: \S+ does not speak this protocol\n$/],
    [
      "the server stays silent",
      async () => [await serverThatSays(undefined), "--timeout", "300ms"],
      8,
      /^error: \S+ does not answer\n$/,
    ],
    ["no address is given", async () => [], 2, /^error: no seed or peer is given, /],
    ["the address is invalid", async () => ["nonsense"], 2, /^error: .*'nonsense'.*Expected ip:port.*\n$/],
    ["two addresses are given", async () => [address, address], 2, /^error: too many arguments.*\n$/],
    ["a time has no unit", async () => [address, "--every", "5"], 2, /^error: .*--every.*\n$/],
  ])("fails with one line and an exit code if %s", async (_name, args, code, message) => {
    const refusal = await refused(["peers", ...(await args())], workshop.folder);
    expect(refusal.stderr).toMatch(message);
    expect(refusal.code).toBe(code);
  });

  test("Ctrl-C while it waits for an answer ends it gracefully", async () => {
    const waiting = workshop.run(["peers", await serverThatSays(undefined), "--timeout", "1m"]);
    await until(() => /asking 127/.test(waiting.stderr()), "it says that it waits", waiting);
    waiting.child.kill("SIGINT");
    expect(await waiting.exit()).toBe(0);
    expect(waiting.stdout()).toBe("");
  });
});

describe("hearsay peer", () => {
  test.each([
    [["--tag", "role"], /^error: .*--tag.*\n$/],
    [["--tag", "=x"], /^error: .*--tag.*\n$/],
    [["--tag", `a=${"x".repeat(256)}`], /^error: .*256 bytes.*\n$/],
    [["--preset", "moon"], /^error: .*--preset.*lan, wan, local, classic.*\n$/],
    [["--dialect", "classic", "--port", "0", "--tag", "a=b"], /^error: --tag works only with --dialect native.*\n$/],
  ])("a usage error prints one line and exits with 2: %j", async (args, message) => {
    const { code, stderr } = await refused(["peer", ...args], workshop.folder);
    expect(code).toBe(2);
    expect(stderr).toMatch(message);
  });

  test("exits with 5, and names the file, if --identity can't be read", async () => {
    const { code, stderr } = await refused(["peer", "--identity", "."], workshop.folder);
    expect(code).toBe(5);
    expect(stderr).toMatch(/^error: the identity file \. cannot be read: .*\n$/);
  });

  test("restarts with --identity as the same member list entry, and other peers see it join again", async () => {
    const before = (await peers(address, "--json")).events().find(({ isAsked }) => isAsked === true);
    const identity = ["--identity", "guest.pem"];
    const first = await workshop.listening([
      "peer",
      "--seed",
      seedAddress,
      ...identity,
      "--port",
      `${await freePort()}`,
    ]);
    const joins = () => worker.stderr().split(`Join -- 127.0.0.1:${first.port}\n`).length - 1;
    await until(() => joins() === 1, "it comes", worker);
    first.child.kill("SIGKILL");
    await until(() => worker.stderr().includes(`Dead -- 127.0.0.1:${first.port}\n`), "it dies", worker);
    const second = await workshop.listening(["peer", "--seed", seedAddress, ...identity, "--port", `${first.port}`]);
    await until(() => joins() === 2, "it comes again", worker);
    const same = (await peers(address, "--json"))
      .events()
      .filter(({ address: at }) => at === `127.0.0.1:${second.port}`);
    expect(same).toMatchObject([{ status: "alive" }]);
    expect(before!.id).not.toBe(same[0]!.id);
  });
});
