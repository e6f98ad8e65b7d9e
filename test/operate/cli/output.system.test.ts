import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { devNull } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { startTestPeer } from "../../support/api/loopback.ts";
import { killedAtEnd } from "../../support/cleanup.ts";
import { hasScript, until, Workshop } from "./running.ts";

const workshop = new Workshop();

describe("a slow reader", () => {
  /** Starts `hearsay get` for 2 MB of values, reads nothing, and waits until the command has left the network. */
  async function unreadGet() {
    const peer = await startTestPeer({});
    for (let index = 0; index < 2_000; index++) peer.latest("settings").set(`key${index}`, "x".repeat(1_000));
    const left = peer.once("leave");
    const get = workshop.run(["get", "settings", "--peer", peer.address]);
    get.child.stdout.pause();
    await left;
    return get;
  }

  test("gets all results, however long it waits", async () => {
    const get = await unreadGet();
    // Longer than the 2 s for which a command waits for its reader after a shutdown request.
    await sleep(2_500);
    get.child.stdout.resume();
    expect(await get.exit()).toBe(0);
    expect(get.stdout().split("\n")).toHaveLength(2_001);
  });

  test("does not keep a command from ending on request, and the loss is reported", async () => {
    const get = await unreadGet();
    get.child.kill("SIGTERM");
    await until(() => get.child.exitCode !== null, "it ends", get);
    get.child.stdout.resume();
    expect(await get.exit()).toBe(130);
    expect(get.stderr()).toContain("error: stopped before the reader of stdout had taken all output");
  });

  test("gets the messages that are still buffered when subscribe is stopped", async () => {
    const peer = await startTestPeer({});
    const subscribe = workshop.run(["subscribe", "news", "--peer", peer.address]);
    subscribe.child.stdout.pause();
    await peer.once("link");
    // The subscriber is the only other peer, so each of these resolves only when it has acknowledged the message.
    await Promise.all(Array.from({ length: 1_000 }, () => peer.publish("news", "x".repeat(1_000))));
    const left = peer.once("leave");
    subscribe.child.kill("SIGTERM");
    await left;
    subscribe.child.stdout.resume();
    expect(await subscribe.exit()).toBe(0);
    expect(subscribe.stdout().split("\n")).toHaveLength(1_001);
  });
});

describe("publish --lines, with an input that stays open", () => {
  test("ends at the first line that fails", async () => {
    const peer = await startTestPeer({});
    const publish = workshop.run(["publish", "log", "--lines", "--peer", peer.address]);
    publish.child.stdin.write("first\n");
    await until(() => publish.stdout() !== "", "the first line is published", publish);
    await peer.close();
    publish.child.stdin.write("second\n");
    expect(await publish.exit()).toBe(7);
    expect(publish.stderr()).toMatch(/^error: line 2: .*; nothing after line 2 was sent$/m);
  });

  test("refuses a line as soon as it exceeds the limit, without waiting for its end", async () => {
    const peer = await startTestPeer({});
    const messages = peer.subscribe("log");
    const publish = workshop.run(["publish", "log", "--lines", "--peer", peer.address]);
    publish.child.stdin.write(`${"x".repeat(1_048_576)}\n${"y".repeat(1_048_577)}`);
    expect(await publish.exit()).toBe(2);
    expect(publish.stderr()).toContain("error: line 2: a message can have at most 1048576 bytes");
    expect(publish.stdout().split("\n")).toHaveLength(2);
    expect((await messages.next()).value?.payload.length).toBe(1_048_576);
  });
});

test("the first Ctrl-C ends publish while it waits for the end of standard input", async () => {
  const peer = await startTestPeer({});
  const publish = workshop.run(["publish", "news", "-", "--peer", peer.address]);
  // This is more than a pipe holds, so the write ends only once the command is reading.
  await new Promise((resolve) => publish.child.stdin.write("x".repeat(1_000_000), resolve));
  publish.child.kill("SIGINT");
  expect(await publish.exit()).toBe(130);
  expect(publish.stderr()).toBe("error: stopped before another peer had the message\n");
});

test("the error for an empty key calls it a key, and not a topic", async () => {
  const set = workshop.run(["set", "config", "", "green"]);
  expect(await set.exit()).toBe(2);
  expect(set.stderr()).toContain("A key has 1 to 255 bytes");
});

describe("the text of other peers", () => {
  /** Sets a window's title, clears the screen in the 8-bit form, and turns the reading direction. */
  const escapes = "\u001b]0;title\u0007\u009b2J\u202e";

  async function talkingPeer() {
    const network = `${process.env.HEARSAY_NETWORK}${escapes}`;
    const peer = await startTestPeer({ network, tags: { [`name${escapes}`]: escapes } });
    peer.latest("map").set(`key${escapes}`, `a${escapes}\nb`);
    peer.answer("fine", () => escapes);
    peer.answer("failing", () => {
      throw new Error(escapes);
    });
    await peer.publish(`topic${escapes}`, escapes, { allowAlone: true });
    return { HEARSAY_PEERS: peer.address, HEARSAY_NETWORK: network, KEY: `key${escapes}` };
  }

  /** What a terminal shows of a command. With `last`, the user types Ctrl-C when that has appeared. */
  async function onTerminal(words: string, env: NodeJS.ProcessEnv, code: number, last?: string): Promise<string> {
    const paths = { NODE: process.execPath, CLI: resolve("lib/cli/main.js") };
    const options = { cwd: workshop.folder, env: { ...process.env, ...paths, ...env, TERM: "xterm" } };
    const child = killedAtEnd(
      spawn("script", ["-qec", `stty rows 40 cols 200; exec "$NODE" "$CLI" ${words}`, devNull], options),
    );
    const closed = once(child, "close");
    let shown = "";
    child.stdout.setEncoding("utf8").on("data", (text: string) => {
      shown += text;
    });
    if (last !== undefined) {
      await expect.poll(() => shown).toContain(last);
      child.stdin.write("\u0003");
    }
    expect(await closed, words).toEqual([code, null]);
    return shown;
  }

  test.runIf(hasScript())("never controls a terminal (needs script of util-linux)", async () => {
    const env = await talkingPeer();
    const line = { at: 0, peer: 1, event: escapes, text: escapes };
    writeFileSync(join(workshop.folder, "trace.ndjson"), `${JSON.stringify(line)}\n`);
    const commands: readonly (readonly [words: string, code: number, last?: string])[] = [
      ['get map "$KEY"', 0],
      ["get map", 0],
      ["get map --json", 0],
      ["ask fine", 0],
      ["ask failing", 8],
      ["subscribe --count 1", 0],
      ["peers --watch", 0, "1 alive"],
      ["peers --network other", 9],
      ["publish t x --network other", 9],
      ["sim replay trace.ndjson --no-keys", 0],
      ["peer --subscribe 'topic*' --log-level debug --log-dir .", 0, "[topic"],
    ];
    for (const [words, code, last] of commands) {
      const shown = await onTerminal(words, env, code, last);
      expect(shown, words).toMatch(/\\x1b]0;title|\\u001b]0;title/);
      for (const part of ["\u001b]", "\u0007", "\u009b", "\u202e"]) expect(shown, words).not.toContain(part);
    }
  });

  test("reaches a pipe unchanged, except that a list escapes line ends", async () => {
    const env = await talkingPeer();
    const printed = async (...words: string[]) => {
      const running = workshop.run(words, "", env);
      expect(await running.exit()).toBe(0);
      return running.stdout();
    };
    expect(await printed("get", "map", env.KEY)).toBe(`a${escapes}\nb\n`);
    expect(await printed("get", "map")).toBe(`${env.KEY}: a${escapes}\\x0ab\n`);
    expect(JSON.parse(await printed("get", "map", "--json"))).toMatchObject({ text: `a${escapes}\nb` });
    expect(await printed("subscribe", "--count", "1")).toBe(`${escapes}\n`);
  });
});
