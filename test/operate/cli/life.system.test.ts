import { chmodSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { freePort } from "../../support/ports.ts";
import { until, Workshop } from "./running.ts";

const quick = ["--dialect", "classic", "--port", "0", "--every", "200ms", "--liveness", "1s"];

/** The warning of a program that accepts anyone, as the original programs do. */
function strangersWarning(port: number): string {
  return `warning: everybody who can reach port ${port} can join, read and publish; --host 127.0.0.1 keeps others out\n`;
}

describe("seeds and classic peers as processes", () => {
  const workshop = new Workshop();

  test("a seed takes its port from a pipe, warns that anyone can reach it, and exits with 0 on SIGTERM", async () => {
    const seed = await workshop.listening(["seed", "--host", "0.0.0.0"], "0\n");
    expect(seed.stdout()).toMatch(/^Enter port number for seed: \nSeed is listening on port \d+\n$/);
    seed.child.kill("SIGTERM");
    expect(await seed.exit()).toBe(0);
    expect(seed.stderr()).toBe(strangersWarning(seed.port));
    expect(workshop.read("seedlog.txt")).toBe("");
  });

  test("seeds that share seedlog.txt add their ports to its lines, but not to stdout", async () => {
    const shared = new Workshop();
    const seeds = [await shared.listening(["seed"], "0\n"), await shared.listening(["seed"], "0\n")];
    const named = seeds.flatMap(({ port }) => ["--seed", `127.0.0.1:${port}`]);
    const peer = await shared.listening(["peer", "--dialect", "classic", "--port", "0", ...named]);
    const line = `Received Connection -- 127.0.0.1:${peer.port}`;
    for (const seed of seeds) {
      await until(() => shared.read("seedlog.txt").includes(`${line} [seed ${seed.port}]\n`), "the seed has logged");
      await until(() => seed.stdout().includes(`${line}\n`), "the seed has printed");
    }
  });

  test("a seed that is given its port writes no file, and says that only this machine can reach it", async () => {
    const seed = await workshop.listening(["seed", "--port", "0"]);
    seed.child.kill("SIGTERM");
    expect(await seed.exit()).toBe(0);
    expect(seed.stderr()).toMatch(/^Only this machine can reach it\. .*--secret-file\n$/);
    expect(() => workshop.read(`seedlog_${seed.port}.txt`)).toThrow("ENOENT");
  });

  test.each(["seed", "peer"])(
    "a %s with a secret prints the first digits of the secret's fingerprint",
    async (command) => {
      const made = workshop.run(["secret"]);
      expect(await made.exit()).toBe(0);
      const [, mark] = /^Its fingerprint is ([0-9a-f]{8})/.exec(made.stderr())!;
      const running = workshop.run([command, "--port", "0"], undefined, { HEARSAY_SECRET: made.stdout() });
      await until(
        () => running.stderr().includes(`Links are encrypted; fingerprints: ${mark}\n`),
        "it is named",
        running,
      );
    },
  );

  test.each([
    ["a new file private", "umask 022; %s > secret.txt", 0o600],
    ["a new file private, also with its note", "umask 022; %s > secret.txt 2>&1", 0o600],
    ["no change to a file that only a group shares", "umask 027; %s > secret.txt", 0o640],
    ["no change to a file that has content", "umask 022; echo '# old' > secret.txt; %s >> secret.txt", 0o644],
  ])("hearsay secret makes %s", async (_what, line, mode) => {
    await workshop
      .run(["secret"], "", {}, ["sh", "-c", `rm -f secret.txt; ${line.replace("%s", '"$@"')}`, "sh"])
      .result();
    expect(statSync(join(workshop.folder, "secret.txt")).mode & 0o777).toBe(mode);
  });

  test("a seed and a peer warn of a secret's file that every user can read, and name the remedy", async () => {
    const file = join(workshop.folder, "secret.txt");
    writeFileSync(file, "a secret that people have made up");
    chmodSync(file, 0o644);
    const line = `warning: every user of this machine can read ${file}: run chmod 600 on it`;
    const both = ["seed", "peer"].map((command) => workshop.run([command, "--port", "0", "--secret-file", file]));
    for (const running of both) await until(() => running.stderr().includes(line), "it warns", running);
  });

  test("a peer prints the port that it listens on, even if it advertises another one", async () => {
    const peer = await workshop.listening(["peer", "--advertise", "127.0.0.1:9"]);
    expect(peer.port).toBeGreaterThan(1_023);
    expect(peer.stderr()).toContain(`${peer.port}, others reach it at 127.0.0.1:9\n`);
  });

  test("a classic peer warns that HEARSAY_SECRET is not used", async () => {
    const words = ["peer", ...quick, "--host", "127.0.0.1", "--seed", "127.0.0.1:1"];
    const peer = workshop.run(words, undefined, { HEARSAY_SECRET: "a secret of the shell" });
    const line = "warning: the classic dialect is plain text: HEARSAY_SECRET is not used\n";
    await until(() => peer.stderr().includes(line), "it warns", peer);
  });

  test("with --json, the prompt for the port goes to stderr, and stdout has only JSON", async () => {
    const seed = workshop.run(["seed", "--json"], "0\n");
    await until(() => seed.stdout().includes("listening"), "the seed listens", seed);
    seed.child.kill("SIGINT");
    expect(await seed.exit()).toBe(0);
    expect(seed.stderr()).toContain("Enter port number for seed: ");
    expect(seed.events().map(({ event }) => event)).toEqual(["listening", "left"]);
    expect(seed.events()[0]).toEqual({
      time: expect.stringMatching(/^\d{4}-.*Z$/),
      event: "listening",
      port: expect.any(Number),
    });
  });

  test("a seed warns if its --config does not list it", async () => {
    writeFileSync(join(workshop.folder, "others.txt"), "127.0.0.1:1\n");
    const seed = await workshop.listening(["seed", "--port", "0", "--host", "127.0.0.1", "--config", "others.txt"]);
    await until(() => seed.stderr() !== "", "a warning", seed);
    expect(seed.stderr()).toMatch(/^warning: others\.txt names no seed with port \d+: .*\n$/);
  });

  test("a seed warns if the folder's config.txt does not list it", async () => {
    const own = new Workshop();
    const port = await freePort();
    async function warningsWith(list: string): Promise<string> {
      writeFileSync(join(own.folder, "config.txt"), list);
      const seed = await own.listening(["seed", "--host", "127.0.0.1"], `${port}\n`);
      seed.child.kill("SIGTERM");
      return (await seed.result()).stderr;
    }
    expect(await warningsWith("127.0.0.1:1\n")).toContain(`warning: config.txt names no seed with port ${port}: `);
    expect(await warningsWith(`127.0.0.1:1\n127.0.0.1:${port}\n`)).toBe("");
  });

  test("two classic peers gossip and chat, and a killed one is reported and removed", async () => {
    const seed = await workshop.listening(["seed", "--port", "0", "--log-dir", "logs"]);
    writeFileSync(join(workshop.folder, "config.txt"), `127.0.0.1:${seed.port}\n`);
    const peer = await workshop.listening(["peer", ...quick, "--messages", "2", "--log-dir", "logs"]);
    await until(() => peer.stdout().includes("the first here"), "the first peer joins", peer);
    await until(
      () => /^Only this machine can reach it, because its seed list .*\n$/.test(peer.stderr()),
      "it says that it stays on loopback, and nothing else",
      peer,
    );
    const chat = await workshop.listening(
      ["peer", "--dialect", "classic", ...quick.slice(4), "--messages", "0", "--chat"],
      `0\n${"too long ".repeat(150)}\n\nhello, all of you\n`,
    );
    const said = `:127.0.0.1:${chat.port}:GOSSIP hello, all of you\n`;
    await until(() => peer.stdout().includes(said), "the chat is heard", peer);
    await until(() => /:GOSSIP2\n/.test(peer.stdout()), "the messages of the first peer", peer);
    await until(
      () =>
        /not published: the text is too long: it has 1,349 bytes of UTF-8, and the limit is 98\d\n/.test(chat.stderr()),
      "a refused line",
      chat,
    );
    expect(peer.stdout()).toContain(`Linked -- 127.0.0.1:${chat.port}`);
    chat.child.kill("SIGKILL");
    await until(() => seed.stdout().includes(`Removed -- 127.0.0.1:${chat.port}`), "the seed removes it", seed);
    peer.child.kill("SIGINT");
    seed.child.kill("SIGINT");
    expect(await peer.exit()).toBe(0);
    expect(await seed.exit()).toBe(0);
    const log = workshop.read(`logs/peerlog_${peer.port}.txt`);
    expect(log).toContain(said);
    expect(log).toMatch(/Message List: 1 [0-9a-f]{64}\n/);
    expect(log).toContain(`Dead Node:127.0.0.1:${chat.port}:`);
    const seedLog = workshop.read(`logs/seedlog_${seed.port}.txt`);
    expect(seedLog).toContain(`Received Connection -- 127.0.0.1:${peer.port}\n`);
    expect(seedLog).toContain(`Dead Node:127.0.0.1:${chat.port}:`);
  });

  test("a peer warns about seeds that are down or don't resolve, and joins when one starts", async () => {
    const probe = { port: await freePort() };
    writeFileSync(join(workshop.folder, "away.txt"), `no-such-name.invalid:5001\n[::1]:${probe.port}\n`);
    const peer = workshop.run(["peer", ...quick, "--config", "away.txt", "--json"]);
    const warned = (text: string) => () => peer.stderr().includes(text);
    await until(warned(`seed [::1]:${probe.port} refuses connections; no seed answers so far`), "a warning", peer);
    await until(warned("seed no-such-name.invalid:5001 "), "a warning of the other", peer);
    expect(peer.events().some(({ event }) => event === "joined")).toBe(false);
    await workshop.listening(["seed", "--port", String(probe.port), "--host", "::1"]);
    await until(() => peer.stdout().includes('"joined"'), "it joins", peer);
    workshop.run(["peer", ...quick, "--seed", `[::1]:${probe.port}`, "--messages", "0"]);
    await until(() => peer.stdout().includes('"GOSSIP1"'), "it gossips", peer);
    expect(peer.events().find(({ event }) => event === "gossip")).toMatchObject({
      body: "GOSSIP1",
      own: true,
      seen: 1,
    });
  });

  test("hearsay up does not crash when its stdout is closed", async () => {
    const up = workshop.run(["up", "--for", "500ms", "--seeds", "1", "--peers", "2"]);
    up.child.stdout.destroy();
    expect(await up.exit(), up.stderr()).toBe(0);
    expect(up.stderr()).not.toMatch(/ at .*\(|EPIPE/);
  });
});
