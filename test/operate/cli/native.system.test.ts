import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { createPeer } from "../../../src/index.ts";
import { journalOf } from "../../../src/peer/observe/peer-journal.ts";
import { environment } from "../../../src/runtime/environment.ts";
import { freePort } from "../../support/ports.ts";
import { type Running, until, Workshop } from "./running.ts";

const workshop = new Workshop();
let seed: Running & { readonly port: number };
let seedAddress = "";
let relay: Running;

beforeAll(async () => {
  seed = await workshop.listening(["seed", "--port", "0"]);
  seedAddress = `127.0.0.1:${seed.port}`;
  relay = workshop.run(["peer", "--seed", seedAddress, "--json", "--messages", "3", "--every", "100ms"]);
  await until(() => relay.stdout().includes('"joined"'), "the first peer joins", relay);
});

describe("hearsay peer", () => {
  test("without contacts starts a network, prints how to join it, and chats with a second peer", async () => {
    const first = await workshop.listening(["peer", "--chat", "--log-dir", "logs", "--network", "two"]);
    // This line may arrive in a later chunk than the port.
    const invitation = new RegExp(`Others join it with --peer \\S+:${first.port}\n`);
    await until(() => invitation.test(first.stderr()), "it says how others join it", first);
    const other = workshop.run(["peer", "--peer", `127.0.0.1:${first.port}`, "--chat", "--network", "two"]);
    await until(() => /Linked -- /.test(first.stderr()), "they are linked", first);
    other.child.stdin.write("hello, \u001b[31mall of you\n");
    await until(() => first.stdout() !== "", "the chat is heard", first);
    expect(first.stdout()).toMatch(/^\S+:\d+: hello, \\x1b\[31mall of you\n$/);
    other.child.kill("SIGTERM");
    expect(await other.exit()).toBe(0);
    expect(other.stdout()).toBe("");
    await until(() => /Unlinked -- /.test(first.stderr()), "the other has left", first);
    first.child.kill("SIGINT");
    expect(await first.exit()).toBe(0);
    expect(workshop.read(`logs/peerlog_${first.port}.txt`)).toMatch(/^Started, no other peer found yet\nLinked -- /);
  });

  test("--json prints the peer's events, including its own test messages", async () => {
    await until(() => relay.stdout().includes("message 3"), "its messages", relay);
    const events = relay.events();
    const named = (name: string) => events.filter(({ event }) => event === name);
    expect(events[0]).toMatchObject({ event: "listening", port: expect.any(Number), network: environment.network });
    expect(named("registered")[0]).toMatchObject({ seed: seedAddress, contacts: 0 });
    expect(named("joined")).toEqual([{ time: expect.any(String), event: "joined", alone: true }]);
    expect(named("message").map(({ text, topic, own }) => [text, topic, own])).toEqual(
      [1, 2, 3].map((count) => [`message ${count}`, "demo", true]),
    );
    expect(named("published")[0]).toMatchObject({ id: named("message")[0]!.id, topic: "demo" });
  });

  test("prints the topics it subscribes to, and registers with the seeds of config.txt", async () => {
    writeFileSync(join(workshop.folder, "config.txt"), `${seedAddress}\n`);
    const peer = workshop.run(["peer", "--subscribe", "demo", "--subscribe", "other"]);
    await until(() => peer.stdout().includes("message 3"), "what was said before it came", peer);
    expect(peer.stdout()).toMatch(/^\[demo\] \S+:\d+: message 1\n/);
    peer.child.kill("SIGINT");
    expect(await peer.exit()).toBe(0);
  });
});

describe("hearsay ask", () => {
  test("prints the answers, and the reason for each missing one", async () => {
    const one = await createPeer({ seeds: [seedAddress] });
    one.answer("version", () => "1.2.3");
    const asking = workshop.run(["ask", "version", "--seed", seedAddress]);
    expect(await asking.exit()).toBe(8);
    expect(asking.stdout()).toBe(`${one.address}: 1.2.3\n`);
    expect(asking.stderr()).toMatch(/warning: No answer from \S+: it has no responder for this topic/);
    const events = workshop.run(["ask", "version", "--seed", seedAddress, "--json"]);
    expect(await events.exit()).toBe(8);
    expect(events.events()).toContainEqual({ peer: one.address, id: one.id, text: "1.2.3" });
    expect(events.events()).toContainEqual(expect.objectContaining({ missing: "no-handler" }));
    await one.close();
  });
});

describe("hearsay get and hearsay set", () => {
  test("set and delete values of a shared map, which later commands read", async () => {
    const run = async (...args: string[]) => {
      const running = workshop.run([...args, "--seed", seedAddress]);
      return running.result();
    };
    expect(await run("set", "config", "color", "green")).toMatchObject({ code: 0, stdout: "" });
    expect(await run("set", "config", "size", "3")).toMatchObject({ code: 0 });
    expect(await run("get", "config", "color")).toMatchObject({ code: 0, stdout: "green\n" });
    expect(await run("get", "config")).toMatchObject({ stdout: "color: green\nsize: 3\n" });
    expect(await run("set", "config", "color", "--delete")).toMatchObject({ code: 0 });
    const missing = await run("get", "config", "color");
    expect([missing.code, missing.stderr]).toEqual([1, expect.stringContaining("color has no value in config")]);
    expect((await run("set", "config", "color")).code).toBe(2);
  });
});

describe("hearsay publish and hearsay subscribe", () => {
  test("publish prints the id, and the message reaches current and later subscribers unchanged", async () => {
    const early = workshop.run(["subscribe", "news", "--seed", seedAddress, "--count", "2"]);
    const first = workshop.run(["publish", "news", "all is well", "--seed", seedAddress]);
    expect(await first.exit()).toBe(0);
    expect(first.stdout()).toMatch(/^\d{10}\.\d{3}:\S+:\d+:#1\n$/);
    const second = workshop.run(["publish", "news", "-", "--seed", seedAddress, "--json"], "two\nlines\n");
    expect(await second.exit()).toBe(0);
    const [published] = second.events();
    expect(published).toEqual({ id: expect.stringMatching(/:#1$/), neighbors: expect.any(Number) });
    expect([first.stderr(), second.stderr()].join("")).not.toMatch(/error|warning/);
    expect(await early.exit()).toBe(0);
    expect(early.stdout()).toBe("all is well\ntwo\nlines\n");
    const late = workshop.run(["subscribe", "news", "--seed", seedAddress, "--count", "2", "--json"]);
    expect(await late.exit()).toBe(0);
    const heard = late.events().filter(({ event }) => event === "message");
    // The two messages have different origins, so they may arrive in either order.
    expect(heard.find(({ id }) => id === published!.id)).toEqual({
      time: expect.any(String),
      event: "message",
      id: published!.id,
      topic: "news",
      origin: expect.stringMatching(/^[0-9a-f]{32}$/),
      address: expect.stringMatching(/:\d+$/),
      publishedAt: expect.any(Number),
      text: "two\nlines\n",
    });
  });

  test("--lines publishes each line in order, and --history none skips earlier messages", async () => {
    const lines = Array.from({ length: 300 }, (_, index) => `line ${index + 1}`);
    const subscriber = workshop.run(["subscribe", "--seed", seedAddress, "--history", "none", "--json"]);
    await until(() => subscriber.stdout().includes('"joined"'), "it joins", subscriber);
    const publisher = workshop.run(["publish", "log", "--lines", "--seed", seedAddress], `${lines.join("\n")}\n`);
    expect(await publisher.exit()).toBe(0);
    expect(publisher.stdout().trimEnd().split("\n")).toHaveLength(300);
    const heard = () => subscriber.events().filter(({ event }) => event === "message");
    await until(() => heard().length >= 300, "all lines", subscriber);
    expect(heard().map(({ text }) => text)).toEqual(lines);
    subscriber.child.kill("SIGTERM");
    expect(await subscriber.exit()).toBe(0);
  });

  test("subscribe takes several topics, and prints a payload that is not UTF-8 in base64, with a note", async () => {
    const topics = ["bytes", "words"];
    const plain = workshop.run(["subscribe", ...topics, "--seed", seedAddress, "--count", "2"]);
    const json = workshop.run(["subscribe", ...topics, "--seed", seedAddress, "--count", "2", "--json"]);
    const bytes = workshop.run(["publish", "bytes", "-", "--seed", seedAddress]);
    bytes.child.stdin.end(Buffer.from([0xff, 0xfe, 0]));
    expect(await bytes.exit()).toBe(0);
    expect(await workshop.run(["publish", "words", "a word", "--seed", seedAddress]).exit()).toBe(0);
    expect([await plain.exit(), await json.exit()]).toEqual([0, 0]);
    expect(plain.stdout().split("\n").sort()).toEqual(["", "//4A", "a word"]);
    expect(plain.stderr()).toContain("is not UTF-8: printed in base64\n");
    const payloads = json.events().flatMap(({ base64, text }) => base64 ?? text ?? []);
    expect(payloads.sort()).toEqual(["//4A", "a word"]);
  });

  test("subscribe exits quietly when its stdout is closed", async () => {
    const subscriber = workshop.run(["subscribe", "pipe", "--seed", seedAddress]);
    subscriber.child.stdout.destroy();
    expect(await workshop.run(["publish", "pipe", "anybody?", "--seed", seedAddress]).exit()).toBe(0);
    expect(await subscriber.exit()).toBe(0);
    expect(subscriber.stderr()).not.toMatch(/EPIPE|error/);
  });

  test("subscribe exits with 8 if fewer than --count messages arrive within --for", async () => {
    const subscriber = workshop.run(["subscribe", "silence", "--seed", seedAddress, "--count", "1", "--for", "500ms"]);
    expect(await subscriber.exit()).toBe(8);
    expect(subscriber.stderr()).toMatch(/error: only 0 of 1 messages arrived in time\n$/);
  });

  test("publish prints its progress, and exits with 7 and the reason if it finds no peer", async () => {
    const address = `127.0.0.1:${await freePort()}`;
    const publisher = workshop.run(["publish", "news", "x", "--seed", address, "--timeout", "1500ms"]);
    expect(await publisher.exit()).toBe(7);
    expect(publisher.stdout()).toBe("");
    expect(publisher.stderr()).toBe(
      `joining through ${address} …\nerror: no other peer was found in time: seed ${address} refuses connections\n`,
    );
  });

  test("publish names its only contact if that peer can't be reached", async () => {
    const publisher = workshop.run(["publish", "news", "x", "--peer", "127.0.0.1:1", "--timeout", "500ms"]);
    expect(await publisher.exit()).toBe(7);
    expect(publisher.stderr()).toMatch(/error: no other peer was found in time: no link to 127\.0\.0\.1:1\n$/);
  });

  test("Ctrl-C exits with 130 while an acknowledgement is pending, and with 0 once none is", async () => {
    const alone = workshop.run(["publish", "news", "x", "--peer", "127.0.0.1:1"]);
    await until(() => alone.stderr().includes("joining through"), "it looks for others", alone);
    alone.child.kill("SIGINT");
    expect(await alone.exit()).toBe(130);
    expect(alone.stderr()).toMatch(/error: stopped before another peer had the message\n$/);
    const reading = workshop.run(["publish", "log", "--lines", "--seed", seedAddress]);
    reading.child.stdin.write("one\ntwo\n");
    await until(() => reading.stdout().split("\n").length === 3, "two ids", reading);
    reading.child.kill("SIGINT");
    expect(await reading.exit()).toBe(0);
  });

  test("a seed or peer of another network causes exit code 9, and the error names both networks", async () => {
    const { port } = relay.events()[0]!;
    for (const where of [
      ["--seed", seedAddress],
      ["--peer", `127.0.0.1:${port}`],
    ]) {
      for (const command of [["publish", "news", "x"], ["subscribe"], ["peer"]]) {
        const stranger = workshop.run([...command, ...where, "--network", "other"], "");
        expect(await stranger.exit()).toBe(9);
        expect(stranger.stderr()).toMatch(/error: \S+ belongs to the network "t\w+", and this peer to "other"\n$/);
      }
    }
    expect(seed.stderr()).toContain(`it belongs to the network "other", and this seed to "${environment.network}"`);
  });

  test("in a network with directory neighbors, a command names the flag that it needs, and works with it", async () => {
    await using member = await createPeer({ directory: "neighbors" });
    const news = member.subscribe("news");
    const refused = workshop.run(["publish", "news", "first", "--peer", member.address]);
    expect(await refused.exit()).toBe(9);
    expect(refused.stderr()).toMatch(/has directory: "neighbors", and this peer "full".* --directory\n$/);
    const accepted = workshop.run(["publish", "news", "second", "--peer", member.address, "--directory", "neighbors"]);
    expect(await accepted.exit()).toBe(0);
    expect((await news.next()).value?.text()).toBe("second");
    for (const command of ["peers", "doctor"]) {
      const asking = workshop.run([command, "--peer", member.address]);
      expect(await asking.exit(), asking.stderr()).toBe(0);
      expect(asking.stdout()).not.toContain("has directory");
    }
  });

  test("a seed with --network serves that network", async () => {
    const own = await workshop.listening(["seed", "--port", "0", "--network", "own"]);
    const where = ["--seed", `127.0.0.1:${own.port}`, "--network", "own"];
    const subscriber = workshop.run(["subscribe", ...where, "--count", "1"]);
    expect(await workshop.run(["publish", "news", "here", ...where]).exit()).toBe(0);
    expect(await subscriber.exit()).toBe(0);
    expect(subscriber.stdout()).toBe("here\n");
  });
});

test("short-lived commands join as observers, and a single peer does not warn when they leave", async () => {
  await using peer = await createPeer();
  const warnings: string[] = [];
  journalOf(peer, { onWarning: (line) => warnings.push(line) });
  for (const words of [["get", "settings"], ["subscribe"], ["peer", "--observer"]]) {
    const [joined, alone] = [peer.once("join"), peer.once("link").then(() => peer.once("alone"))];
    const tool = workshop.run([...words, "--peer", peer.address]);
    expect((await joined).peer.isObserver, words[0]).toBe(true);
    tool.child.kill("SIGTERM");
    expect([0, 130], tool.stderr()).toContain(await tool.exit());
    await alone;
  }
  expect(warnings).toEqual([]);
});
