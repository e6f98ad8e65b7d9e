import { spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, existsSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { connect as connectTls } from "node:tls";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { type RedisOptions, serveRedis } from "../../../src/integrations/redis/index.ts";
import { linkedPeers } from "../../support/api/loopback.ts";
import { killedAtEnd, tempFolder } from "../../support/cleanup.ts";
import { selfSignedCertificate } from "./redis-server.ts";
import { dial, request, served, servedPeer, servedPeers, subscriber, WireClient } from "./wire-client.ts";

const password = "open sesame";
const mebibyte = "x".repeat(2 ** 20);

/** Timers that begin from now on are moved by hand. Those of the peer have begun before. */
function takeTimers(): void {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval"] });
  onTestFinished(() => void vi.useRealTimers());
}

function dialTls(port: number, cert: string): WireClient {
  return new WireClient(connectTls({ port, host: "127.0.0.1", ca: readFileSync(cert) }));
}

describe("the listen address", () => {
  test("is loopback by default", async () => {
    const { url, port } = await servedPeer();
    expect(url).toBe(`redis://127.0.0.1:${port}`);
  });

  test.each([{ port: 0 }, { port: 0, host: "::1" }, { path: "\0hearsay-test" }])(
    "%j needs a password, because every user of the machine can reach it",
    async (place) => {
      const [peer] = await linkedPeers(1);
      const message = expect.stringMatching(/needs a password: .*HEARSAY_REDIS_PASSWORD.*insecure: true/);
      await expect(serveRedis(peer!, place)).rejects.toMatchObject({ code: "bad-option", message });
    },
  );

  test("a password is enough on loopback", async () => {
    const client = await dial(await servedPeer({ password, insecure: false }));
    expect([await client.call("PING"), await client.call("AUTH", password)]).toEqual([
      "-NOAUTH Authentication required.",
      "OK",
    ]);
  });

  test.each([
    [{}, 0o600],
    [{ password }, 0o777],
    [{ insecure: true }, 0o777],
  ])(
    "a Unix socket with %j is closed to other users only if nothing else decides who gets in",
    async (options, mode) => {
      const [peer] = await linkedPeers(1);
      const path = join(tempFolder(), "redis.sock");
      const umask = process.umask(0);
      await served(peer!, { path, ...options }).finally(() => process.umask(umask));
      expect(statSync(path).mode & 0o777).toBe(mode);
    },
  );

  test("another host needs a password and TLS, or insecure", async () => {
    const [peer] = await linkedPeers(1);
    const tls = selfSignedCertificate();
    const open = (options: RedisOptions) => served(peer!, { host: "0.0.0.0", insecure: false, ...options });
    await expect(open({})).rejects.toThrow("needs a password and TLS: pass password and tls, or insecure: true");
    await expect(open({ password })).rejects.toThrow("needs TLS");
    await expect(open({ tls })).rejects.toThrow("needs a password:");
    await expect(open({ host: "::" })).rejects.toMatchObject({ code: "bad-option" });
    const client = dialTls((await open({ password, tls })).port, tls.cert);
    expect([await client.call("PING"), await client.call("AUTH", password)]).toEqual([
      "-NOAUTH Authentication required.",
      "OK",
    ]);
    expect(await (await dial(await open({ insecure: true }))).call("PING")).toBe("PONG");
  });

  test.each([
    [{ prot: 1 }, "there is no option prot"],
    [{ port: "6379" }, "port must be of type number"],
    [{ port: 70_000 }, "port must be an integer from 0 to 65535"],
    [{ insecure: "false" }, "insecure must be of type boolean"],
    [{ maxClients: 0 }, "maxClients must be an integer of at least 1"],
    [{ path: "a.sock" }, "either path, or host and port"],
    [{ password: "" }, "password is empty"],
    [{ password: { file: "no-such-file" } }, "file of the Redis password: no such file"],
    [{ tls: { cert: "package.json", key: "package.json" } }, "certificate and its key can't be used"],
  ])("the options %j are refused", async (options, message) => {
    const [peer] = await linkedPeers(1);
    const started = serveRedis(peer!, { port: 0, insecure: true, ...options } as RedisOptions);
    await expect(started).rejects.toMatchObject({ code: "bad-option", message: expect.stringContaining(message) });
  });

  test("a taken port is an error, and the peer can serve at another one", async () => {
    const [one, other] = await linkedPeers(2);
    await expect(serveRedis(other!, { port: (await served(one!)).port, password })).rejects.toMatchObject({
      code: "port-taken",
    });
    expect(await (await dial(await served(other!))).call("PING")).toBe("PONG");
  });

  test("a Unix socket replaces that of a killed process, but not a live socket or any other file", async () => {
    const [peer] = await linkedPeers(1);
    const path = join(tempFolder(), "redis.sock");
    const program = `require("net").createServer().listen(process.argv[1], () => console.log())`;
    const earlier = killedAtEnd(spawn(process.execPath, ["-e", program, path]));
    await once(earlier.stdout, "data");
    await expect(served(peer!, { path })).rejects.toMatchObject({ code: "port-taken" });
    earlier.kill("SIGKILL");
    await once(earlier, "exit");
    const server = await served(peer!, { path });
    expect([server.url, await new WireClient(connect(path)).call("PING")]).toEqual([`unix://${path}`, "PONG"]);
    await server.close();
    expect(existsSync(path)).toBe(false);
    writeFileSync(path, "mine");
    await expect(served(peer!, { path })).rejects.toMatchObject({ code: "port-taken" });
    expect(readFileSync(path, "utf8")).toBe("mine");
  });

  test("a renewed certificate is used without a restart", async () => {
    const [peer] = await linkedPeers(1);
    const [tls, renewed] = [selfSignedCertificate(), selfSignedCertificate()];
    takeTimers();
    const { port } = await served(peer!, { tls });
    for (const name of ["cert", "key"] as const) copyFileSync(renewed[name], tls[name]);
    vi.advanceTimersByTime(10_000);
    vi.useRealTimers();
    await expect.poll(() => dialTls(port, renewed.cert).call("PING")).toBe("PONG");
  });
});

describe("the password", () => {
  test.each([
    ["UTF-8", Buffer.from("pässword\n")],
    ["a byte order mark and CRLF", Buffer.from("\uFEFFpässword\r\n\r\n")],
    ["UTF-16", Buffer.from("\uFEFFpässword\r\n", "utf16le")],
    ["UTF-16 BE", Buffer.from("\uFEFFpässword\r\n", "utf16le").swap16()],
  ])("comes from a file with %s", async (_name, bytes) => {
    const file = join(tempFolder(), "password.txt");
    writeFileSync(file, bytes);
    const client = await dial(await servedPeer({ password: { file } }));
    expect(await client.call("AUTH", "p\xc3\xa4ssword")).toBe("OK");
  });

  test("comes from the variable, and a wrong one is logged without being shown", async () => {
    vi.stubEnv("HEARSAY_REDIS_PASSWORD", password);
    onTestFinished(() => void vi.unstubAllEnvs());
    const server = await servedPeer();
    const client = await dial(server);
    expect(await client.call("AUTH", "guess")).toMatch(/^-WRONGPASS/);
    expect(await client.call("AUTH", password)).toBe("OK");
    expect(server.warnings).toEqual([
      expect.stringMatching(/^the Redis client [\d.:]+ gave a wrong user or password$/),
    ]);
  });

  test("must be sent within 30 seconds", async () => {
    const server = await servedPeer({ password });
    takeTimers();
    const [known, stranger] = [await dial(server), await dial(server)];
    await Promise.all([known.call("AUTH", password), stranger.call("PING")]);
    vi.advanceTimersByTime(30_000);
    await stranger.closed;
    expect(await known.call("PING")).toBe("PONG");
  });

  test("is needed before the server keeps many replies for a client", async () => {
    const server = await servedPeer({ password });
    const client = await dial(server);
    client.socket.pause();
    client.write(`${"x".repeat(120)} ${"y".repeat(120)}\n`.repeat(60_000));
    await expect.poll(() => server.warnings.join()).toContain("has not authenticated, and does not read");
  });
});

test("an HTTP request is closed before the commands in its body run", async () => {
  const server = await servedPeer();
  const listener = await subscriber(server, "SUBSCRIBE", "a");
  for (const method of ["POST", "PUT"]) {
    const browser = await dial(server);
    browser.write(`${method} / HTTP/1.1\r\nHost: localhost\r\n\r\nPUBLISH a forged\r\n`);
    expect(await browser.rest()).not.toContain(":1");
  }
  expect(await listener.call("PING")).toEqual(["pong", ""]);
  expect(server.warnings).toEqual([0, 1].map(() => expect.stringContaining("it sent an HTTP request")));
});

test("a client beyond the limit gets Redis' error, and the next one gets a freed slot", async () => {
  const server = await servedPeer({ maxClients: 1 });
  const first = await subscriber(server, "SUBSCRIBE", "a");
  expect(await (await dial(server)).rest()).toBe("-ERR max number of clients reached\r\n");
  await first.call("QUIT");
  expect(await (await dial(server)).call("PING")).toBe("PONG");
});

test("a flood of faulty clients logs ten lines a second, and a count of the rest", async () => {
  const server = await servedPeer();
  takeTimers();
  const clients = await Promise.all(Array.from({ length: 25 }, () => dial(server)));
  await Promise.all(clients.map((client) => client.call("POST").catch(() => "closed")));
  vi.advanceTimersByTime(1_000);
  expect(server.warnings.slice(10)).toEqual(["… and 15 more warnings about Redis clients"]);
});

test("a payload past the limit is refused at its header, and the client can read why", async () => {
  const client = await dial(await servedPeer());
  client.write(`*3\r\n$7\r\nPUBLISH\r\n$1\r\na\r\n$${2 ** 26 + 1}\r\n${mebibyte.repeat(4)}`);
  expect(await client.rest()).toBe("-ERR Protocol error: invalid bulk length: the limit is 64 MiB\r\n");
});

test("a transaction past the limit fails, and the connection stays", async () => {
  const client = await dial(await servedPeer());
  await client.call("MULTI");
  const large = mebibyte.repeat(43);
  const replies = [
    await client.call("ECHO", large),
    await client.call("ECHO", large),
    await client.call("ECHO", large),
  ];
  expect(replies).toEqual(["QUEUED", "QUEUED", "-ERR the transaction is too large: the limit is 128 MiB"]);
  expect(await client.call("EXEC")).toMatch(/^-EXECABORT/);
});

describe("a subscriber that does not read", () => {
  test("is disconnected at 32 MiB, with a log line, and the others get everything", async () => {
    const server = await servedPeer();
    const [slow, fast] = [await subscriber(server, "SUBSCRIBE", "a"), await subscriber(server, "SUBSCRIBE", "a")];
    const publisher = await dial(server);
    slow.socket.pause();
    let count = 0;
    for (let deliveries: unknown = 2; deliveries === 2; count++) {
      deliveries = await publisher.call("PUBLISH", "a", mebibyte);
      expect(((await fast.next()) as string[])[2]!.length).toBe(mebibyte.length);
    }
    expect(count).toBeGreaterThan(32);
    expect(server.warnings).toEqual([expect.stringContaining("it has left more than 32 MiB unread")]);
  });

  test("gets its backlog in order when it reads again", async () => {
    const server = await servedPeer();
    const [slow, publisher] = [await subscriber(server, "SUBSCRIBE", "a"), await dial(server)];
    slow.socket.pause();
    const payloads = Array.from({ length: 2_000 }, (_, index) =>
      `${index}\xff`.padEnd(index % 5 === 0 ? 20_000 : index),
    );
    publisher.write(payloads.map((payload) => request("PUBLISH", "a", payload)).join(""));
    await publisher.take(payloads.length);
    const expected = payloads.map((payload) => request("message", "a", payload)).join("");
    slow.socket.resume();
    await slow.until(() => slow.text.length >= expected.length);
    expect(slow.text === expected).toBe(true);
  });

  test("is named in the log if the server closes first", async () => {
    const server = await servedPeer();
    (await subscriber(server, "SUBSCRIBE", "a")).socket.pause();
    await (await dial(server)).call("PUBLISH", "a", mebibyte.repeat(24));
    await server.close();
    expect(server.warnings).toContain("the Redis port has closed before 1 of its clients had read everything");
  });

  test("is disconnected after a minute above 8 MiB, unless it has caught up", async () => {
    const server = await servedPeer();
    const [slow, late] = [await subscriber(server, "SUBSCRIBE", "a"), await subscriber(server, "SUBSCRIBE", "a")];
    const publisher = await dial(server);
    for (const { socket } of [slow, late]) socket.pause();
    takeTimers();
    await publisher.call("PUBLISH", "a", mebibyte.repeat(24));
    late.socket.resume();
    await late.next();
    vi.advanceTimersByTime(60_000);
    expect(await publisher.call("PUBSUB", "NUMSUB", "a")).toEqual(["a", 1]);
    expect(server.warnings).toEqual([expect.stringContaining("more than 8 MiB for a minute")]);
  });
});

test("a pattern of many stars is matched at once", async () => {
  const server = await servedPeer();
  await subscriber(server, "PSUBSCRIBE", `${"*a".repeat(5_000)}b`);
  expect(await (await dial(server)).call("PUBLISH", "a".repeat(20_000), "")).toBe(0);
});

test("a message that the peer refuses is not confirmed to its publisher", async () => {
  const [server] = await servedPeers(1);
  vi.spyOn(server!.peer, "enqueue").mockRejectedValueOnce(new Error("too many wait"));
  const [listener, publisher] = [await subscriber(server!, "SUBSCRIBE", "b"), await dial(server!)];
  publisher.write(request("PUBLISH", "a", "1"));
  expect(await publisher.rest()).toBe("");
  expect(server!.warnings).toEqual([expect.stringContaining("its message was not published: too many wait")]);
  await (await dial(server!)).call("PUBLISH", "b", "once");
  await server!.peer.publish("b", "end", { allowAlone: true });
  expect(await listener.take(2)).toEqual(["once", "end"].map((text) => ["message", "b", text]));
});
