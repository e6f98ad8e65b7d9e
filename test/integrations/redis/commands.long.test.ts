/** Where the server differs from Redis 7.0, or where random requests don't reach. */
import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { dial, request, servedPeer, subscriber } from "./wire-client.ts";

test("a key-value command gets an explanatory error, and the connection stays open", async () => {
  const client = await dial(await servedPeer());
  for (const words of [["SET", "a", "b"], ["get", "a"], ["BLPOP", "a", "0"], ["EVALSHA", "0", "0"], ["XADD"]]) {
    expect(await client.call(...words)).toMatch(/^-ERR unknown command '\w+': Hearsay is not a key-value store/);
  }
  expect(await client.call("PING")).toBe("PONG");
});

test("a client's own messages follow the reply to its PUBLISH or EXEC", async () => {
  const client = await dial(await servedPeer());
  await client.call("HELLO", "3");
  await client.call("SUBSCRIBE", "a");
  client.write("PUBLISH a 1\nMULTI\nPUBLISH a 2\nPUBSUB NUMSUB a\nUNSUBSCRIBE a\nPUBSUB NUMSUB a\nEXEC\nPING\n");
  expect(await client.take(10)).toEqual([
    1,
    ["message", "a", "1"],
    ...["OK", "QUEUED", "QUEUED", "QUEUED", "QUEUED"],
    [1, ["a", 1], ["unsubscribe", "a", 0], ["a", 0]],
    ["message", "a", "2"],
    "PONG",
  ]);
});

test("CLIENT REPLY OFF silences replies, but neither confirmations nor messages", async () => {
  const client = await dial(await servedPeer());
  await client.call("HELLO", "3");
  client.write("CLIENT REPLY OFF\nSUBSCRIBE a\nPUBSUB NUMPAT\nPUBLISH a 1\nCLIENT REPLY ON\n");
  expect(await client.take(3)).toEqual([["subscribe", "a", 1], ["message", "a", "1"], "OK"]);
});

test("UNSUBSCRIBE without names ends all subscriptions of its kind, oldest first", async () => {
  const client = await subscriber(await servedPeer(), "SUBSCRIBE", "b", "a");
  await client.call("PSUBSCRIBE", "*");
  client.write("UNSUBSCRIBE\n");
  expect(await client.take(2)).toEqual([
    ["unsubscribe", "b", 2],
    ["unsubscribe", "a", 1],
  ]);
});

test("a client that has finished sending still gets all replies", async () => {
  const client = await dial(await servedPeer());
  client.socket.end("PUBSUB NUMPAT\nPUBSUB NUMPAT\nPING\n");
  expect(await client.rest()).toBe(":0\r\n:0\r\n+PONG\r\n");
});

test("a pattern with a long literal prefix matches, even with an escape at the 256th byte", async () => {
  const server = await servedPeer();
  const start = "x".repeat(255);
  await subscriber(server, "PSUBSCRIBE", `${start}\\**`);
  expect(await (await dial(server)).call("PUBLISH", `${start}*!`, "")).toBe(1);
});

test("CLIENT LIST shows the clients, and CLIENT KILL ends them", async () => {
  const server = await servedPeer();
  const [listener, operator] = [await subscriber(server, "PSUBSCRIBE", "a*"), await dial(server)];
  operator.write("CLIENT SETINFO lib-name py\nCLIENT SETNAME ann\nSELECT 9\n");
  expect(await operator.take(3)).toEqual(["OK", "OK", "OK"]);
  expect(await operator.call("CLIENT", "INFO")).toMatch(/^id=2 addr=127.0.0.1:\d+ name=ann .* db=9 .*lib-name=py /);
  expect(await operator.call("CLIENT", "LIST", "TYPE", "pubsub")).toMatch(/^id=1 .* flags=P .* psub=1 .*\n$/);
  expect(await operator.call("CLIENT", "KILL", "TYPE", "pubsub")).toBe(1);
  await listener.closed;
  expect(await operator.call("PUBSUB", "NUMPAT")).toBe(0);
  operator.write(request("CLIENT", "KILL", "ID", "2", "SKIPME", "no"));
  expect(await operator.rest()).toBe(":1\r\n");
});

test("INFO, COMMAND and HELP describe the server", async () => {
  const server = await servedPeer();
  await subscriber(server, "SUBSCRIBE", "a", "b");
  const client = await dial(server);
  expect(await client.call("INFO")).toMatch(/redis_version:7.2.0\r\n.*connected_clients:2\r\n.*loading:0\r\n/s);
  expect(await client.call("INFO", "STATS")).toMatch(/^# Stats\r\npubsub_channels:2\r\n/);
  expect(await client.call("COMMAND")).toHaveLength((await client.call("COMMAND", "COUNT")) as number);
  expect(await client.call("COMMAND", "INFO", "publish")).toEqual([["publish", 3, [], 0, 0, 0, [], [], [], []]]);
  expect(await client.call("PUBSUB", "HELP")).toContain("PUBSUB NUMSUB [channel ...]");
});

test("a refused command is logged once, without its arguments, and counted each time", async () => {
  const server = await servedPeer();
  const client = await dial(server);
  await client.call("CLIENT", "MAINT_NOTIFICATIONS", "ON");
  for (let i = 0; i < 3; i++) {
    for (const words of [["set", "lock", "private"], ["EVAL", "return 1", "0"], ["odd\x1b"]])
      await client.call(...words);
  }
  expect(server.warnings).toEqual([
    expect.stringMatching(/^refused the command SET: Hearsay is not a key-value store.*client 127.0.0.1:/),
    expect.stringMatching(/^refused the command EVAL: /),
    expect.stringMatching(/^refused the command ODD\?: Hearsay has no such command/),
  ]);
  expect(server.warnings.join()).not.toContain("private");
  expect(await client.call("INFO", "hearsay")).toContain("hearsay_refused_commands:9\r\n");
});

test("a refusal that the log's rate limit has dropped is logged when it next occurs", async () => {
  const server = await servedPeer();
  const client = await dial(server);
  client.write([..."abcdefghijk"].map((name) => request(name)).join(""));
  await client.take(11);
  await expect
    .poll(async () => (await client.call("k")) && server.warnings.join(), { interval: 200 })
    .toContain("command K");
});

test.each([
  "for i = 2, #ARGV do\n  redis.call('publish', ARGV[i], ARGV[1])\nend",
  'for i = 2, #ARGV do redis.call("publish", ARGV[i], ARGV[1]) end',
  "  for at=2,#ARGV do redis.call('PUBLISH',ARGV[at],ARGV[1]);end\n",
])("the script %j publishes on each channel, by its text or its digest", async (script) => {
  const server = await servedPeer();
  const [listener, client] = [await subscriber(server, "PSUBSCRIBE", "*"), await dial(server)];
  const digest = createHash("sha1").update(script).digest("hex");
  expect(await client.call("EVALSHA", digest, "0", "lost", "a")).toMatch(/^-NOSCRIPT/);
  expect(await client.call("EVAL", script, "0", "one", "a", "b")).toBe(null);
  expect(await client.call("SCRIPT", "EXISTS", digest, "0")).toEqual([1, 0]);
  expect(await client.call("SCRIPT", "FLUSH")).toBe("OK");
  expect(await client.call("SCRIPT", "LOAD", script)).toBe(digest);
  expect(await client.call("EVALSHA", digest, "1", "key", "two", "c")).toBe(null);
  const heard = ((await listener.take(3)) as string[][]).map(([, , channel, payload]) => `${channel} ${payload}`);
  expect(heard).toEqual(["a one", "b one", "c two"]);
  expect(await client.call("EVAL", script, "3", "x")).toMatch(/^-ERR Number of keys/);
  expect(await client.call("EVAL", script, "0", "x".repeat(2 ** 20), ...Array(200).fill("a"))).toMatch(/too large/);
  for (const other of [script.replace("2", "1"), `${script} return 1`]) {
    expect(await client.call("EVAL", other, "0", "x", "a")).toMatch(/no keys or scripts/);
    expect(await client.call("SCRIPT", "LOAD", other)).toMatch(/no keys or scripts/);
  }
});

test("INFO counts connections, commands, errors and bytes", async () => {
  const client = await dial(await servedPeer());
  const requests = request("PING") + request("PING") + request("ECHO") + request("SELECT", "99");
  client.write(requests);
  await client.take(4);
  const text = (await client.call("INFO", "ALL")) as string;
  expect(Object.fromEntries(text.split("\r\n").map((line) => line.split(":")))).toMatchObject({
    total_connections_received: "1",
    total_commands_processed: "3",
    total_error_replies: "2",
    total_net_input_bytes: `${requests.length + request("INFO", "ALL").length}`,
    total_net_output_bytes: expect.stringMatching(/^[1-9]/),
    cmdstat_ping: expect.stringMatching(/^calls=2,usec=\d+,usec_per_call=[\d.]+,rejected_calls=0,failed_calls=0$/),
    cmdstat_echo: expect.stringContaining("rejected_calls=1"),
    cmdstat_select: expect.stringContaining("failed_calls=1"),
  });
});
