/** What protects the application's process. `environments/host.system.test.ts` has real limits and other runtimes. */
import { inspect } from "node:util";
import { expect, onTestFinished, test, vi } from "vitest";
import { createPeer, createSeed, type PeerOptions } from "../../src/index.ts";
import { serveRedis } from "../../src/integrations/redis/index.ts";
import { withoutKeys } from "../../src/peer/net/security/key-text.ts";
import { checkRuntime } from "../../src/peer/net/security/runtime-support.ts";
import { closedAtEnd } from "../support/cleanup.ts";

function collectWarnings(): string[] {
  const warnings: string[] = [];
  const hear = ({ message }: Error) => void warnings.push(message);
  process.on("warning", hear);
  onTestFinished(() => void process.off("warning", hear));
  return warnings;
}

test("fake timers get one warning, and a spy gets none", async () => {
  const warnings = collectWarnings();
  const spy = vi.spyOn(globalThis, "setTimeout");
  const peer = closedAtEnd(await createPeer());
  spy.mockRestore();
  expect(warnings).toEqual([]);
  for (const topic of ["a", "b"]) {
    vi.useFakeTimers();
    peer.answer(topic, () => "");
    vi.useRealTimers();
  }
  await expect.poll(() => warnings).toEqual([expect.stringMatching(/^fake timers .* createTestNetwork/)]);
});

test("a seed keeps working when its log callbacks throw or reject", async () => {
  const warnings = collectWarnings();
  const onLine = () => {
    throw new Error("ENOSPC");
  };
  const seed = closedAtEnd(await createSeed({ listen: { port: 0 }, onLine, onEvent: async () => onLine() }));
  closedAtEnd(await createPeer({ seeds: [seed.address] }));
  await closedAtEnd(await createPeer({ seeds: [seed.address] })).ready({ atLeast: 2 });
  expect(warnings.sort()).toEqual(["the callback onEvent failed: ENOSPC", "the callback onLine failed: ENOSPC"]);
});

test("the error names a runtime that lacks features of the language", () => {
  expect(() => checkRuntime("language", { bun: "1.3.14" })).toThrow(/^Hearsay .* on Bun 1.3.14.*upgrade to Bun 1.4.4/);
  expect(() => checkRuntime("language", { deno: "2.6.8" })).toThrow(/on Deno 2.6.8.*upgrade to Deno 2.8.0/);
  for (const versions of [{ bun: "1.4.0" }, { deno: "2.7.1" }])
    expect(() => checkRuntime("language", versions)).not.toThrow();
});

test("the error names a runtime that is too old for encryption", () => {
  expect(() => checkRuntime("secret", { bun: "1.4.3" })).toThrow(/on Bun 1.4.3.*upgrade to Bun 1.4.4/);
  expect(() => checkRuntime("secret", { deno: "2.7.14" })).toThrow(/on Deno 2.7.14.*upgrade to Deno 2.8.0/);
  expect(() => checkRuntime("tls", { bun: "1.3.14" })).toThrow("the option tls does not work on Bun 1.3.14");
  expect(() => checkRuntime("tls", { bun: "1.4.0" })).not.toThrow();
  for (const versions of [{ bun: "1.4.4" }, { bun: "1.4.10" }, { deno: "2.10.0+1a2b" }, { node: "26.0.0" }]) {
    expect(() => checkRuntime("secret", versions)).not.toThrow();
  }
});

test.each([
  { peers: ["redis://:hunter2@localhost:6379"] },
  { seeds: ["me:hunter2@localhost:4222"] },
  { seeds: ["me:hunter2@10s.invalid:4222"] },
  { advertise: "nats://hunter2/a@b@localhost" },
  { listen: "http://localhost/?token=hunter2" },
  { listen: { port: 0, secret: "hunter2" } },
])("the error for %j leaves out the credential", async (options) => {
  const error = await createPeer(options as PeerOptions).catch((error: unknown) => error);
  expect(error).toMatchObject({ code: "bad-option" });
  expect(inspect(error)).not.toContain("hunter2");
});

test("a Redis URL given as a host is not echoed in the error", async () => {
  const serving = serveRedis(closedAtEnd(await createPeer()), { host: "redis://:hunter2@localhost" });
  await expect(serving).rejects.toThrow(/^host must be an IP or a name, not a URL$/);
});

test("paths and simulator faults with an @ stay readable", () => {
  const message = "file:///app/@shop/a.js C:\\app\\@shop hearsay@1.service 20ms:2@10s+5s silent-relay:1@5s";
  expect(withoutKeys(message)).toBe(message);
});
