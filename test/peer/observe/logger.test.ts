import { pino } from "pino";
import { expect, test, vi } from "vitest";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { AnswerError, createPeer, type Logger } from "../../../src/index.ts";
import { PeerServices } from "../../../src/peer/api/peer-services.ts";
import { createSecret } from "../../../src/peer/net/security/secret.ts";
import { startPeer } from "../../../src/runtime/start/start-peer.ts";
import { startTestPeer } from "../../support/api/loopback.ts";
import { closedAtEnd } from "../../support/cleanup.ts";
import { until } from "../../support/patience.ts";

const listen = { host: "127.0.0.1" };

interface PinoLine {
  readonly level: number;
  readonly msg: string;
  readonly service: string;
  readonly hearsay: Record<string, unknown>;
}

function pinoLog(level: string) {
  const lines: PinoLine[] = [];
  const logger = pino({ level }, { write: (line) => lines.push(JSON.parse(line)) }).child({ service: "shop" });
  return { logger, lines, of: (event: string) => lines.filter(({ hearsay }) => hearsay.event === event) };
}

function consoleLog() {
  const lines: string[] = [];
  const method =
    (level: string) =>
    (...values: unknown[]) =>
      lines.push(`${level} ${values.join(" | ")}`);
  const logger = { debug: method("debug"), info: method("info"), warn: method("warn"), error: method("error") };
  return { logger, lines };
}

async function joinAndDie(address: string, tags: Record<string, string>, isSeen: () => boolean) {
  const other = await startPeer({ listen, peers: [address], tags });
  await other.join();
  await until(isSeen, "the join is logged");
  other.crash();
  return other.peer;
}

test("pino gets each event with its fields: a death as a warning, and links only at the level debug", async () => {
  const { logger, of } = pinoLog("debug");
  const peer = await startTestPeer({ listen, logger });
  const other = await joinAndDie(peer.address, { name: "cart" }, () => of("join").length > 0);
  await until(() => of("dead").length > 0, "the death is logged");
  expect(of("listening")).toMatchObject([{ level: 30, service: "shop", hearsay: { address: peer.address } }]);
  const hearsay = { self: peer.id, id: other.id, peer: other.address, tags: { name: "cart" } };
  expect(of("join")).toMatchObject([{ level: 30, msg: `Join -- ${other.address} (name=cart)`, hearsay }]);
  expect(of("dead")).toMatchObject([{ level: 40, hearsay }]);
  expect(of("link")).toMatchObject([{ level: 20 }]);
});

test("console gets one printable line for each event, and nothing at the level debug", async () => {
  const { logger, lines } = consoleLog();
  const peer = await startTestPeer({ listen, logger });
  const has = (word: string) => () => lines.some((line) => line.includes(word));
  const other = await joinAndDie(peer.address, { name: "%s\u001b[2J" }, has("Join --"));
  await until(has("Dead"), "the death is logged");
  expect(lines).toContain(`info hearsay: Join -- ${other.address} (name=%s\\x1b[2J)`);
  expect(lines).toContain(`warn hearsay: Dead -- ${other.address}`);
  expect(lines.filter((line) => line.startsWith("debug") || line.includes(" | "))).toEqual([]);
});

test("the log tells why a start waits, before createPeer resolves", async () => {
  const gone = await createPeer({ listen });
  await gone.close();
  const { logger, of } = pinoLog("info");
  const stop = new AbortController();
  const starting = createPeer({ listen, seeds: [gone.address], logger, joinTimeoutMs: 600_000, signal: stop.signal });
  const ended = starting.then(closedAtEnd, () => {});
  await until(() => of("seed-failed").length > 0, "the failure is logged");
  stop.abort();
  await ended;
  expect(of("seed-failed")[0]).toMatchObject({ level: 40, hearsay: { seed: gone.address } });
});

test("a stranger with another secret is a warning, and no secret is logged", async () => {
  const [secret, wrong] = [createSecret(), createSecret()];
  const { logger, lines, of } = pinoLog("debug");
  const peer = await startTestPeer({ listen, secret, logger });
  await expect(createPeer({ listen, secret: wrong, peers: [peer.address] })).rejects.toThrow();
  await until(() => of("turned-away").length > 0, "the refusal is logged");
  expect(of("turned-away")[0]!.level).toBe(40);
  expect(JSON.stringify(lines)).not.toContain(secret);
});

test("a handler's exception is logged as an error with its stack, on one line", async () => {
  const { logger, of } = pinoLog("warn");
  const peer = await startTestPeer({ listen, logger });
  peer.answer("price", function lookUpPrice() {
    throw new TypeError("two\nlines");
  });
  await expect(peer.request("price")).rejects.toThrow();
  await until(() => of("handler-error").length > 0, "the bug is logged");
  expect(of("handler-error")).toMatchObject([
    {
      level: 50,
      msg: expect.stringMatching(/^the responder for "price" has failed: two\\x0alines at lookUpPrice .*$/),
      hearsay: { topic: "price", error: expect.stringContaining("TypeError") },
    },
  ]);
});

test("a failed attempt is one warning with its job and stack, and the last one is an error", async () => {
  const { logger, of } = pinoLog("debug");
  const peer = await startTestPeer({ listen, logger });
  const queue = await openQueue(peer, "mail", { store: true, copies: 1 });
  const handlerErrors: unknown[] = [];
  peer.on("handler-error", (event) => handlerErrors.push(event));
  queue.work(({ attempt }) => {
    throw attempt === 1 ? new Error("zoe is away") : new AnswerError("bounced", "zoe has no mailbox");
  });
  const jobId = await queue.add("zoe", { backoff: { initialMs: 0 } });
  await until(() => of("attempt-failed").length === 2, "both attempts are logged");
  // The logger gets an event at once, but the application's listeners get it in a later time slice.
  await until(() => handlerErrors.length > 0, "the listener gets the handler's error");
  expect(of("attempt-failed")).toMatchObject([
    {
      level: 40,
      msg: expect.stringMatching(
        `^attempt 1 of the job ${jobId} in the queue "mail" has failed: \\[payload] is away at .*logger.test.ts`,
      ),
    },
    { level: 50, hearsay: { jobId, attempt: 2, isLast: true, error: expect.stringContaining("has no mailbox") } },
  ]);
  expect([of("handler-error"), handlerErrors]).toMatchObject([[], [{ jobId }]]);
  expect(JSON.stringify(of("attempt-failed"))).not.toContain("zoe");
});

test("a sustained flood of one warning is counted, and does not hide other warnings", async () => {
  const { logger, of } = pinoLog("warn");
  const peer = await startTestPeer({ listen, logger });
  peer.subscribe("news", { bufferMax: 1, overflow: "drop-oldest" });
  for (let count = 0; count < 101; count++) await peer.publish("news", "", { allowAlone: true });
  const { sent } = await peer.enqueue("news", "", { to: "0".repeat(32) });
  await expect(sent).rejects.toThrow();
  await peer.close();
  const texts = of("overflow").map(({ msg }) => msg);
  const counted = texts.map((text) => Number(/^… and (\d+) more/.exec(text)?.[1] ?? 1));
  // A new minute may begin meanwhile.
  expect(texts.length).toBeLessThanOrEqual(22);
  expect(counted.reduce((sum, count) => sum + count)).toBe(100);
  expect(of("unsent")).toMatchObject([{ level: 50, hearsay: { topic: "news" } }]);
  expect(of("warning")).toEqual([]);
});

test("a gap is logged once, and causes no warning besides", async () => {
  const { logger, of } = pinoLog("info");
  const start = vi.spyOn(PeerServices.prototype, "start");
  const peer = await startTestPeer({ listen, logger });
  const services = start.mock.contexts[0] as PeerServices;
  start.mockRestore();
  peer.subscribe("orders");
  services.emit({ type: "gap", origin: peer.id, epoch: 1, first: 3, last: 5, count: 3 });
  await new Promise((resolve) => setTimeout(resolve));
  await peer.close();
  expect([of("gap"), of("warning")]).toMatchObject([[{ level: 50 }], []]);
});

test.each([
  [
    "throws",
    () => {
      throw new Error("the disk is full");
    },
  ],
  ["rejects", () => Promise.reject(new Error("the disk is full"))],
])("a logger that %s does not affect the peer", async (_how, fail) => {
  const logger = { debug: fail, info: fail, warn: fail, error: fail };
  const peer = await startTestPeer({ listen, logger });
  const other = await startTestPeer({ listen, logger, peers: [peer.address] });
  const news = peer.subscribe("news");
  await other.publish("news", "hello");
  expect((await news.next()).value?.text()).toBe("hello");
});

test("console is accepted as a logger, and an object that lacks a method is refused", async () => {
  const logger: Logger = console;
  await expect(createPeer({ listen, logger: { ...logger, warn: undefined } as never })).rejects.toMatchObject({
    code: "bad-option",
    message: "logger must be like pino or console, but has no warn",
  });
  await expect(createPeer({ listen, logger: true as never })).rejects.toMatchObject({ code: "bad-option" });
});

test("a topic in a line has no control characters", async () => {
  const { logger, lines } = consoleLog();
  const peer = await startTestPeer({ listen, logger });
  const topic = "a\u009b2J\u202eb";
  peer.subscribe(topic, { bufferMax: 1, overflow: "drop-oldest" });
  await Promise.all(["one", "two", "three"].map((text) => peer.publish(topic, text, { allowAlone: true })));
  await until(() => lines.some((line) => line.includes("dropped")), "the overflow is logged");
  expect(lines.find((line) => line.includes("dropped"))).toContain(String.raw`"a\x9b2J\x202eb"`);
});

test.each<[string, string, (text: string) => unknown, string]>([
  ["JSON.parse", '{"user": zoe4711abcdefghijkl}', (text) => JSON.parse(text), "[payload] is not valid JSON"],
  ["a validator", '{"age":"zoe\\n4711"}', (text) => fail(`age: received ${JSON.parse(text).age}`), "age: received"],
  ["a truncated quote", "zoe4711abcdefghijkl", (text) => fail(`bad token ${text.slice(0, 9)}`), "bad token [payload]"],
  ["a line like a stack frame", "x\n    at zoe4711", (text) => fail(`cannot use ${text}`), "cannot use"],
])("the log has no payload that an error quotes: %s", async (_name, payload, handle, kept) => {
  const { logger, of } = pinoLog("warn");
  const peer = await startTestPeer({ listen, logger });
  peer.work("signup", (job) => void handle(job.text()));
  await expect(peer.dispatch("signup", payload, { attempts: 1 })).rejects.toThrow("zoe");
  await until(() => of("handler-error").length > 0, "the error is logged");
  expect(of("handler-error")[0]!.msg).toContain(kept);
  expect(JSON.stringify(of("handler-error"))).not.toContain("zoe");
});

function fail(message: string): never {
  throw new Error(message);
}
