/** The warnings about failing jobs that nothing listens for. */
import { expect, test, vi } from "vitest";
import { openQueue } from "../../../../src/durable/queue/index.ts";
import { createTestNetwork } from "../../../../src/index.ts";
import { linkedPeers } from "../../../support/api/loopback.ts";
import { closedAtEnd } from "../../../support/cleanup.ts";
import { hooksOf } from "../support/world.ts";

async function world() {
  const network = closedAtEnd(await createTestNetwork({ peers: 2 }));
  const [peer, other] = network.peers;
  const warnings: string[] = [];
  vi.spyOn(hooksOf(peer), "warn").mockImplementation((message) => void warnings.push(message));
  const open = (name = "mail") => network.until(openQueue(peer, name, { store: true, copies: 1 }));
  async function fail(queue, attempts = 1) {
    const stop = queue.work((job) => Promise.reject(new Error(`no mailbox for ${job.text()}`)));
    await network.until(queue.add("ann@example.com", { attempts, backoff: { initialMs: 10 } }));
    await network.advance(1_000);
    stop();
  }
  return { network, peer, other, warnings, open, fail };
}

test("a job's first and last attempts warn, without its payload, and once a minute each", async () => {
  const { network, warnings, open, fail } = await world();
  const queue = await open();
  for (let count = 0; count < 3; count++) await fail(queue, 3);
  expect(warnings).toEqual([
    expect.stringMatching(/^attempt 1 .*"mail".*no mailbox for \[payload\].*attempt-failed/),
    expect.stringMatching(/last attempt \(3\).*"mail".*no mailbox for \[payload\].*attempt-failed/),
  ]);
  await network.advance(60_000);
  await fail(queue);
  expect(warnings.slice(2)).toEqual([expect.stringContaining("(2 more since")]);
});

test.each([1, 2])(
  "the first warning of a job with %i attempts has the handler's frames, and no payload",
  async (attempts) => {
    const { network, peer, open } = await world();
    const queue = await open();
    queue.work(function renderLetter(job) {
      throw new Error(`can't render ${job.text()}`);
    });
    await network.until(queue.add("Meet me\n    at the harbor", { attempts }));
    await network.advance(100);
    const [[message, frames]] = vi.mocked(hooksOf(peer).warn).mock.calls;
    expect(frames[0]).toMatch(/^at .*renderLetter .*unheard-failures[\w.]+:\d+/);
    expect(message + frames.join()).not.toContain("harbor");
  },
);

test("the frames of an error whose message was replaced have no line of the earlier message", async () => {
  const { network, peer, open } = await world();
  const queue = await open();
  queue.work((job) => {
    const error = new Error(job.text());
    throw Object.assign(error, { stack: error.stack, message: "can't render the letter" });
  });
  await network.until(queue.add("Meet me\n    at pier 12"));
  await network.advance(100);
  const [[, frames]] = vi.mocked(hooksOf(peer).warn).mock.calls;
  expect(frames[0]).toContain("unheard-failures");
});

test.each([
  ["a string", "bug"],
  ["an error without a stack", Object.assign(new Error("bug"), { stack: undefined })],
  ["an error whose stack throws", Object.defineProperty(new Error("bug"), "stack", { get: () => JSON.parse("") })],
])("a handler that throws %s warns without frames", async (_name, thrown) => {
  const { network, peer, open } = await world();
  const queue = await open();
  queue.work(() => Promise.reject(thrown));
  await network.until(queue.add("ann"));
  await network.advance(100);
  expect(vi.mocked(hooksOf(peer).warn).mock.calls).toEqual([[expect.stringContaining("bug"), []]]);
});

test("a broken handler warns at once, and not again until its last attempt", async () => {
  const { network, warnings, open } = await world();
  const queue = await open();
  queue.work(() => Promise.reject(new Error("bug")));
  await network.until(queue.add("ann"));
  await network.advance(100);
  expect(warnings).toEqual([expect.stringMatching(/^attempt 1 .*bug/)]);
  await network.advance(200_000);
  expect(warnings).toHaveLength(1);
});

test("a listener of the queue does not suppress the warning for a first attempt, because it gets only the last error", async () => {
  const { network, warnings, open, fail } = await world();
  const queue = await open();
  await network.until(queue.listen(() => {}));
  await fail(queue, 2);
  expect(warnings).toEqual([expect.stringMatching(/^attempt 1 /)]);
});

test("the retries of many queues do not hide a last attempt", async () => {
  const { warnings, open, fail } = await world();
  for (let count = 0; count < 7; count++) await fail(await open(`tenant${count}`), 100);
  await fail(await open());
  expect(warnings.map((text) => text.startsWith("the last"))).toEqual([false, false, false, false, false, true]);
});

test("many failing queues of a peer print five warnings a minute", async () => {
  const { warnings, open, fail } = await world();
  for (let count = 0; count < 7; count++) await fail(await open(`tenant${count}`));
  expect(warnings).toHaveLength(5);
});

test.each(["attempt-failed", "handler-error", "the queue"])("a listener of %s prevents the warning", async (what) => {
  const { network, peer, other, warnings, open, fail } = await world();
  const queue = await open();
  const listener = vi.fn();
  if (what === "the queue") await network.until((await openQueue(other, "mail")).listen(listener));
  else peer.on(what, listener);
  // Another process announces its listener by gossip.
  await network.advance(1_000);
  await fail(queue, what === "the queue" ? 1 : 2);
  expect(listener).toHaveBeenCalled();
  expect(warnings).toEqual([]);
});

test("the leader warns at a job's second crash and at its last", async () => {
  const { network, warnings, open } = await world();
  const queue = await open();
  await network.until(queue.add("poison", { maxCrashes: 3 }));
  for (let crashes = 1; crashes <= 3; crashes++) {
    const peer = network.addPeer();
    const handler = vi.fn(() => new Promise(() => {}));
    (await openQueue(peer, "mail")).work(handler);
    await network.until(() => handler.mock.calls.length > 0);
    network.crash(peer);
    await network.until(async () => (await queue.counts()).running === 0);
    expect(warnings).toHaveLength(crashes - 1);
  }
  expect(warnings).toEqual([
    expect.stringContaining("has lost 2 workers"),
    expect.stringContaining("last attempt (3)"),
  ]);
});

test("Node.js has time to print that warning before the job starts in the leader's process, which it may end", async () => {
  const [peer, ...victims] = await linkedPeers(3);
  const queue = await openQueue(peer, "mail", { store: true, copies: 1 });
  await queue.add("poison", { maxCrashes: 3, backoff: { initialMs: 0 } });
  const steps: string[] = [];
  for (const victim of victims) {
    const handler = vi.fn(() => new Promise(() => {}));
    (await openQueue(victim, "mail")).work(handler);
    await expect.poll(() => handler).toHaveBeenCalled();
    if (victim === victims.at(-1)) {
      peer.on("attempt-failed", () => process.nextTick(() => steps.push("printed")));
      queue.work(() => void steps.push("started"));
      await expect.poll(async () => (await queue.status()).workers).toBe(2);
    }
    await victim.close();
  }
  await expect.poll(() => steps.length).toBe(2);
  expect(steps).toEqual(["printed", "started"]);
});
