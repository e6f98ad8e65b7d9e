/**
 * Compares the server with a real one, byte by byte. What the random requests leave out is the list of differences in
 * the doc comment of `serveRedis`.
 */
import { beforeAll, describe, expect, test } from "vitest";
import { keyCommands } from "../../../src/integrations/redis/commands/key-commands.ts";
import { seededRuns } from "../../support/seeded.ts";
import { hasRedisServer, startRedisServer } from "./redis-server.ts";
import { Dice, type Step, steps } from "./requests.ts";
import { dial, type Reply, replyAt, request, servedPeer, type WireClient } from "./wire-client.ts";

type Server = { readonly port: number };
const password = "open sesame";

/** Sends bytes in random chunks, each in a packet of its own. */
async function sendInChunks(client: WireClient, bytes: string, dice: Dice): Promise<void> {
  const mostBytes = dice.pick([3, 20, 200, bytes.length]);
  for (let at = 0; at < bytes.length;) {
    const end = at + 1 + dice.below(Math.max(mostBytes, bytes.length >> 6));
    client.write(bytes.slice(at, end));
    at = end;
    await new Promise(setImmediate);
  }
}

/** Takes out what differs by its nature: the version, and the number of the connection. */
function comparable(bytes: string): string {
  return bytes.replace(/version\r\n\$\d+\r\n[\d.]+(\r\n\$5\r\nproto\r\n:\d\r\n\$2\r\nid\r\n):\d+/g, "version$1");
}

/** Redis delivers to several patterns in the order of a hash table. This sorts each run of `pmessage`s. */
function withSortedPatterns(bytes: string): string {
  const frame = /[*>]4\r\n\$8\r\npmessage\r\n/y;
  let sorted = "";
  for (let at = 0; at < bytes.length;) {
    const run: string[] = [];
    let message: string | undefined;
    for (frame.lastIndex = at; frame.test(bytes); frame.lastIndex = at) {
      const [reply, end] = replyAt(bytes, at)!;
      const its = JSON.stringify((reply as Reply[]).slice(2));
      if (its !== (message ?? its)) break;
      message = its;
      run.push(bytes.slice(at, end));
      at = end;
    }
    sorted += run.length > 0 ? run.sort().join("") : bytes[at++];
  }
  return sorted;
}

/** All that each client gets. A step is over when its last request is answered, so both servers see the same order. */
async function play(server: Server, script: readonly Step[], dice: Dice): Promise<string[]> {
  const clients = await Promise.all([0, 1, 2].map(() => dial(server)));
  for (const [index, step] of script.entries()) {
    const client = clients[step.client]!;
    // The error about an unknown command comes in every state of a connection.
    await sendInChunks(client, step.bytes + request(`step-${index}`), dice);
    await client.until(() => client.text.includes(`'step-${index}'`));
  }
  for (const client of clients) client.write(request("QUIT"));
  return (await Promise.all(clients.map((client) => client.rest()))).map(comparable).map(withSortedPatterns);
}

/** The server's reply to a client that sends only these bytes. */
async function answerTo(server: Server, bytes: string, dice?: Dice): Promise<string> {
  const client = await dial(server);
  if (dice === undefined) client.write(bytes);
  else await sendInChunks(client, bytes, dice);
  client.socket.end();
  return comparable(await client.rest());
}

describe.runIf(hasRedisServer)("compared with a real Redis", () => {
  let open: [ours: Server, real: Server];
  let locked: [ours: Server, real: Server];
  beforeAll(async () => {
    open = [await servedPeer(), await startRedisServer()];
    locked = [await servedPeer({ password }), await startRedisServer({ password })];
  });

  for (const protocol of [2, 3] as const) {
    seededRuns(`random requests of three clients get the same bytes in RESP${protocol}`, 15, async (randomSeed) => {
      const script = steps(new Dice(randomSeed), protocol);
      const [ours, real] = await Promise.all(open.map((server) => play(server, script, new Dice(randomSeed))));
      expect(ours!.map((bytes) => bytes.split("\r\n"))).toEqual(real!.map((bytes) => bytes.split("\r\n")));
      expect(real!.join("").length).toBeGreaterThan(2_000);
    });
  }

  seededRuns("random requests before and after AUTH get the same bytes", 30, async (randomSeed) => {
    const dice = new Dice(randomSeed);
    const choices = [
      ...[["AUTH", password], ["AUTH", "default", password], ["AUTH", "wrong"], ["AUTH", "ann", password], ["AUTH"]],
      ...[
        ["HELLO"],
        ["HELLO", "3"],
        ["HELLO", "3", "AUTH", "default", password],
        ["HELLO", "2", "AUTH", "default", ""],
      ],
      ...[
        ["RESET"],
        ["RESET"],
        ["PING"],
        ["MULTI"],
        ["EXEC"],
        ["PUBLISH", "a", "b"],
        ["PUBLISH"],
        ["PUBSUB"],
        ["nope"],
      ],
      ...[
        ["CLIENT", "GETNAME"],
        ["UNSUBSCRIBE", "a"],
        ["PUBSUB", "NUMSUB", "a"],
      ],
    ];
    const last = dice.pick(["*11\r\n", "*1\r\n$16385\r\n", request("ECHO", "x".repeat(16_384))]);
    const bytes = dice.list(30, () => request(...dice.pick(choices))).join("") + last;
    const [ours, real] = await Promise.all(locked.map((server) => answerTo(server, bytes, new Dice(randomSeed))));
    expect(ours).toBe(real);
  });

  seededRuns("damaged requests get the same replies and the same protocol errors", 300, async (randomSeed) => {
    const dice = new Dice(randomSeed);
    const noise = () => dice.text("*$\r\n\r\n\"'\\ \t\v-+0123x\xff", 3);
    const whole = [request("ECHO", "hello"), request("PING"), 'ECHO "a\\x41\\n" \r\n', "ECHO 'it\\'s'\n", "*0\r\n"];
    let bytes = dice.list(4, () => dice.pick(whole)).join("");
    for (let count = 1 + dice.below(3); count > 0; count--) {
      const at = dice.below(bytes.length);
      bytes = bytes.slice(0, at) + noise() + bytes.slice(at + dice.below(3));
    }
    const [ours, real] = await Promise.all(open.map((server) => answerTo(server, bytes)));
    expect(ours, JSON.stringify(bytes)).toBe(real);
  });

  seededRuns("random patterns match the same channels", 10, async (randomSeed) => {
    const dice = new Dice(randomSeed);
    // Only on x86 does Redis compare the bytes of a range with their signs.
    const letters = `ab]-^\\${process.arch === "x64" ? "\xe9" : ""}`;
    const channels = dice.list(200, () => dice.text(letters, 4));
    const patterns = dice.list(300, () => dice.text(`${letters}**?[[`, 7));
    const listsAt = async (server: Server) => {
      const [listener, asker] = [await dial(server), await dial(server)];
      listener.write(request("SUBSCRIBE", ...channels));
      await listener.take(channels.length);
      asker.write(patterns.map((pattern) => request("PUBSUB", "CHANNELS", pattern)).join(""));
      const lists = (await asker.take(patterns.length)) as string[][];
      listener.write(request("QUIT"));
      await listener.closed;
      return lists.map((list, index) => [patterns[index], list.sort()]);
    };
    const [ours, real] = await Promise.all(open.map(listsAt));
    expect(ours).toEqual(real);
  });

  test.each(["a", "*1", "*1\r\n$1"])(
    "a line that begins with %j and does not end gets the same error",
    async (start) => {
      const [ours, real] = await Promise.all(open.map((server) => answerTo(server, start + "1".repeat(65_536))));
      expect(ours).toBe(real);
      expect(ours).toContain("too big");
    },
  );

  test("every Redis command that takes a key is recognized as a key-value command", async () => {
    const described = (await (await dial(open[1])).call("COMMAND")) as [string, number, string[], number][];
    const withKeys = described.filter(([, , flags, firstKey]) => firstKey > 0 && !flags.includes("pubsub"));
    expect(withKeys.length).toBeGreaterThan(100);
    expect(withKeys.map(([name]) => name).filter((name) => !keyCommands.has(name))).toEqual([]);
  });
});
