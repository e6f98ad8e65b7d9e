import { createServer, type Socket } from "node:net";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { type DirectoryAnswer, queryDirectory } from "../../../../src/peer/net/diagnostics/directory-query.ts";
import { createIdentity } from "../../../../src/peer/net/security/keys.ts";
import { securityOf } from "../../../../src/peer/net/security/options.ts";
import { createSecret } from "../../../../src/peer/net/security/secret.ts";
import type { Address } from "../../../../src/protocol/core/model/address.ts";
import type { DirectoryEntry, DirectoryPage, Hello, Message } from "../../../../src/protocol/core/model/message.ts";
import { encodeNative, NativeReader, nativePreamble } from "../../../../src/protocol/wire/native.ts";
import { createPeer } from "../../../../src/runtime/create-peer.ts";
import { Seed } from "../../../../src/runtime/create-seed.ts";
import { environment } from "../../../../src/runtime/environment.ts";
import { plain } from "../../../support/api/loopback.ts";
import { closedAtEnd } from "../../../support/cleanup.ts";
import { idOf } from "../../../support/numbered.ts";
import { patienceMs } from "../../../support/patience.ts";
import { serve } from "../../../support/ports.ts";

function ask(address: string, changes: Partial<Parameters<typeof queryDirectory>[0]> = {}): Promise<DirectoryAnswer> {
  return queryDirectory({
    address: address as Address,
    network: environment.network,
    timeoutMs: patienceMs,
    ...changes,
  });
}

function entryOf(index: number, changes: Partial<DirectoryEntry> = {}): DirectoryEntry {
  return {
    id: idOf(index),
    address: "10.0.0.1:5000" as Address,
    dialect: "native",
    status: "alive",
    epoch: 1,
    incarnation: 1,
    forMs: 0,
    seenAgoMs: undefined,
    rttMs: undefined,
    tags: {},
    secrets: [],
    ...changes,
  };
}

function page(isLast: boolean, ...entries: DirectoryEntry[]): DirectoryPage {
  return { type: "directory-page", isLast, entries };
}

/** A fake peer with scripted replies. */
interface Liar {
  readonly address: Address;
  /** The `after` of each request. */
  readonly questions: string[];
  connections: number;
}

/** Says hello, and answers each request; `answer` may also write to the socket, or end it. */
async function liar(
  answer: (count: number, after: string, socket: Socket) => readonly Message[],
  hello: Partial<Hello> = {},
): Promise<Liar> {
  const address = await listener((socket) => {
    one.connections++;
    const reader = new NativeReader();
    const self = { id: idOf(0xffff), address };
    const own: Hello = {
      type: "hello",
      version: 1,
      network: environment.network,
      capabilities: 0,
      self,
      epoch: 1,
      ...hello,
    };
    socket.on("data", (bytes) => {
      for (const message of reader.push(bytes).messages) {
        if (message.type === "hello") socket.write(Buffer.concat([nativePreamble(), encodeNative(own)]));
        else if (message.type === "directory-request") {
          one.questions.push(message.after);
          for (const said of answer(one.questions.length - 1, message.after, socket)) socket.write(encodeNative(said));
        }
      }
    });
  });
  const one: Liar = { address, questions: [], connections: 0 };
  return one;
}

/** A server that passes each connection to the test. */
async function listener(onConnection: (socket: Socket) => void): Promise<Address> {
  const server = createServer((socket) => {
    socket.on("error", () => {});
    onConnection(socket);
  });
  return `127.0.0.1:${await serve(server)}` as Address;
}

describe("asking for the member list", () => {
  test("a queried peer returns its whole member list, and does not gain a neighbor", async () => {
    const elder = closedAtEnd(await createPeer({ ...plain, tags: { role: "elder" } }));
    const other = closedAtEnd(await createPeer({ ...plain, peers: [elder.address], tags: { role: "other" } }));
    await elder.ready({ signal: AbortSignal.timeout(patienceMs) });
    const { entries, asked, isSeed } = await ask(elder.address);
    expect({ asked, isSeed }).toEqual({ asked: elder.id, isSeed: false });
    expect(entries.map(({ id, status, tags }) => [id, status, tags.role])).toEqual(
      [elder, other].map(({ id }, i) => [id, "alive", ["elder", "other"][i]]).sort(),
    );
    expect(entries.find(({ id }) => id === other.id)).toMatchObject({
      rttMs: expect.any(Number),
      seenAgoMs: expect.any(Number),
    });
    expect(elder.neighbors()).toHaveLength(1);
    expect(elder.peers()).toHaveLength(2);
  });

  test("a queried seed returns its registrations, and identifies itself as a seed", async () => {
    const seed = closedAtEnd(await Seed.start({ port: 0, host: "127.0.0.1", insecure: true }));
    const seeds = [`127.0.0.1:${seed.port}`];
    const peer = closedAtEnd(await createPeer({ ...plain, seeds, tags: { role: "worker" } }));
    const { entries, isSeed } = await ask(seeds[0]!);
    expect(isSeed).toBe(true);
    expect(entries).toMatchObject([
      { id: peer.id, address: peer.address, status: "alive", tags: {}, rttMs: undefined },
    ]);
  });

  test("a member list query pages by key, and reconnects if the connection ends", async () => {
    const all = Array.from({ length: 1_000 }, (_, i) => entryOf(i + 1, { tags: { n: String(i) } }));
    const one = await liar((count, after, socket) => {
      const from = after === "" ? 0 : all.findIndex(({ id }) => id === after) + 1;
      if (count === 4) socket.end();
      return count === 4 ? [] : [page(from + 100 >= all.length, ...all.slice(from, from + 100))];
    });
    expect((await ask(one.address)).entries).toEqual(all);
    expect(one.connections).toBe(2);
    expect(one.questions).toHaveLength(11);
  });

  test("a rate-limited member list query continues after a pause", async () => {
    const all = [1, 2, 3].map((index) => entryOf(index));
    const one = await liar((count, after, socket) => {
      if (count === 1 || count === 2) socket.end();
      return count === 1 || count === 2 ? [] : [page(after !== "", ...(after === "" ? all.slice(0, 2) : all.slice(2)))];
    });
    expect((await ask(one.address)).entries).toEqual(all);
    expect(one.questions).toEqual(["", idOf(2), idOf(2), idOf(2)]);
  });

  test("a member list query puts classic peers last, and pages through them by address", async () => {
    const classic = ["10.0.0.1:9", "10.0.0.2:1"].map((address) =>
      entryOf(0, { id: undefined, dialect: "classic", address: address as Address }),
    );
    const one = await liar((count) =>
      count === 0 ? [page(false, entryOf(1), classic[0]!)] : [page(true, classic[1]!)],
    );
    expect((await ask(one.address)).entries).toEqual([entryOf(1), ...classic]);
    expect(one.questions).toEqual(["", "~10.0.0.1:9"]);
  });
});

describe("a misbehaving server", () => {
  const nonsense = { code: "alone", message: expect.stringMatching(/sends invalid answers$/) };
  const longName = `${"a".repeat(62)}.${"b".repeat(62)}.${"c".repeat(62)}.${"d".repeat(60)}`;

  test.each<[string, (count: number) => readonly Message[]]>([
    ["the same page again and again", () => [page(false, entryOf(1), entryOf(2))]],
    ["pages that go back", (count) => [page(false, entryOf(9 - count))]],
    ["entries out of order", () => [page(true, entryOf(2), entryOf(1))]],
    ["one entry twice", () => [page(true, entryOf(1), entryOf(1))]],
    ["a page of nothing that is not the last", () => [page(false)]],
    [
      "a key that nobody can ask on from",
      () => [page(false, entryOf(0, { id: undefined, dialect: "classic", address: `${longName}:65535` as Address }))],
    ],
  ])("an invalid member list page fails the query at once: %s", async (_name, answer) => {
    const one = await liar(answer);
    await expect(ask(one.address)).rejects.toMatchObject(nonsense);
    expect(one.questions.length).toBeLessThan(3);
  });

  test("endless member list pages end at the query's timeout", async () => {
    // Time passes only with the pages, or a busy host could use it up before the first one.
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    onTestFinished(() => void vi.useRealTimers());
    const one = await liar((count) => {
      if (vi.isFakeTimers()) vi.advanceTimersByTime(patienceMs / 10);
      return [page(false, entryOf(count + 1))];
    });
    await expect(ask(one.address)).rejects.toMatchObject({
      code: "timeout",
      message: expect.stringMatching(/ has sent \d+ peers so far, and takes too long$/),
    });
  });

  test("a server that hangs up after each entry can't extend the query's timeout", async () => {
    const one = await liar((count, _after, socket) => {
      setImmediate(() => socket.end());
      return [page(false, entryOf(count + 1))];
    });
    await expect(ask(one.address, { timeoutMs: 300 })).rejects.toMatchObject({ code: "timeout" });
  });

  test("unrequested pages after the last one are ignored", async () => {
    const one = await liar(() => [page(true, entryOf(1)), page(false, entryOf(2)), page(true, entryOf(3))]);
    expect((await ask(one.address)).entries).toEqual([entryOf(1)]);
  });

  test("a member list query times out on a silent server, and fails if the server hangs up", async () => {
    const silent = await listener(() => {});
    await expect(ask(silent, { timeoutMs: 200 })).rejects.toMatchObject({
      code: "timeout",
      message: `${silent} does not answer`,
    });
    const short = await listener((socket) => socket.end());
    await expect(ask(short)).rejects.toMatchObject({ code: "alone", message: `${short} does not speak this protocol` });
    const greeting = await liar((_count, _after, socket) => {
      socket.end();
      return [];
    });
    await expect(ask(greeting.address)).rejects.toMatchObject({
      code: "timeout",
      message: `${greeting.address} hung up without an answer`,
    });
  });

  test("an encrypted query says that a server that hangs up on the handshake speaks another protocol", async () => {
    const classic = await listener((socket) => socket.once("data", () => socket.end()));
    const security = await securityOf({ secret: createSecret() }, createIdentity());
    await expect(ask(classic, { security })).rejects.toMatchObject({
      code: "alone",
      message: `${classic} does not speak this protocol`,
    });
  });

  test("a member list query rejects garbage and unexpected messages", async () => {
    const web = await listener((socket) => socket.end("HTTP/1.1 400 Bad Request\r\n\r\n"));
    await expect(ask(web)).rejects.toMatchObject({ code: "alone", message: `${web} does not speak this protocol` });
    const one = await liar(() => [{ type: "disconnect" }]);
    await expect(ask(one.address)).rejects.toMatchObject({
      code: "alone",
      message: `${one.address} does not answer requests for its directory`,
    });
    const torn = await liar((_count, _after, socket) => {
      socket.write(Buffer.from("0000000139", "hex"));
      socket.end(Buffer.from("ffffffffff", "hex"));
      return [];
    });
    await expect(ask(torn.address)).rejects.toMatchObject({ code: "alone" });
  });

  test("a member list query names a wrong network, and sends it no request", async () => {
    const one = await liar(() => [page(true)], { network: "staging" });
    await expect(ask(one.address)).rejects.toMatchObject({
      code: "wrong-network",
      message: `${one.address} belongs to the network "staging", and not to "${environment.network}"`,
    });
    expect(one.questions).toEqual([]);
  });

  test("a member list query fails at once if nothing is listening", async () => {
    await expect(ask("127.0.0.1:1")).rejects.toMatchObject({
      code: "alone",
      message: "127.0.0.1:1 refuses connections",
    });
  });

  test("a signal aborts a member list query, before or after it has started", async () => {
    const silent = await listener(() => {});
    const control = new AbortController();
    const asked = ask(silent, { signal: control.signal });
    control.abort("enough");
    await expect(asked).rejects.toMatchObject({ code: "aborted", cause: "enough" });
    await expect(ask(silent, { signal: AbortSignal.abort() })).rejects.toMatchObject({ code: "aborted" });
  });
});
