import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { createSeed, type PeerEventMap, type PeerOptions } from "../../src/index.ts";
import { createSecret } from "../../src/peer/net/security/secret.ts";
import { startPeer } from "../../src/runtime/start/start-peer.ts";
import { closedAtEnd } from "../support/cleanup.ts";
import { until } from "../support/patience.ts";

const listen = { host: "127.0.0.1" };
const folder = mkdtempSync(join(tmpdir(), "hearsay-"));
afterAll(() => rmSync(folder, { recursive: true }));
let files = 0;
const newFile = (): string => join(folder, `identity-${files++}`);

function copyOf(identity: string): string {
  const copy = newFile();
  copyFileSync(identity, copy);
  return copy;
}

describe.each([
  ["without a secret", {}],
  ["with a secret", { secret: createSecret() }],
])("%s", (_name, security) => {
  async function start(options: PeerOptions) {
    const events: PeerEventMap["duplicate-identity"][] = [];
    const errors: string[] = [];
    const logger = { debug() {}, info() {}, warn() {}, error: (line: string) => errors.push(line) };
    const started = await startPeer({ listen, logger, joinTimeoutMs: 0, ...security, ...options });
    closedAtEnd(started.peer).on("duplicate-identity", (event) => events.push(event));
    await started.join();
    return { ...started, events, errors };
  }
  type Started = Awaited<ReturnType<typeof start>>;

  async function expectBothReport(one: Started, other: Started): Promise<void> {
    for (const [self, { peer }] of [
      [one, other],
      [other, one],
    ] as const) {
      await until(() => self.events.length > 0 && self.errors.length > 0, "the duplicate is reported");
      expect(self.events).toMatchObject([{ id: peer.id, address: peer.address }]);
      expect(self.errors).toEqual([expect.stringContaining(`${peer.address} has the same identity`)]);
    }
  }

  test("two processes with one identity report each other when one dials the other", async () => {
    const identity = newFile();
    const original = await start({ identity });
    await expectBothReport(original, await start({ identity: copyOf(identity), peers: [original.peer.address] }));
  });

  test("both report the duplicate when they only know a third peer", async () => {
    const identity = newFile();
    const peers = [(await start({})).peer.address];
    const original = await start({ identity, peers });
    await original.peer.ready();
    await expectBothReport(original, await start({ identity: copyOf(identity), peers }));
  });

  test.each([
    ["older", 0],
    ["newer", 60_000],
  ])("both report it when they only know a seed, and the %s registers first", async (_age, aheadMs) => {
    const identity = newFile();
    writeFileSync(`${identity}.epoch`, `${Date.now() + aheadMs}\n`);
    const seed = closedAtEnd(await createSeed({ listen, ...security, config: { leaseMs: 3_000 } }));
    const seeds = [`127.0.0.1:${seed.port}`];
    const original = await start({ identity, seeds });
    await until(() => seed.size === 1, "it is registered");
    await expectBothReport(original, await start({ identity: copyOf(identity), seeds }));
  });

  test("restarts and crashes are not reported, even with a clock that goes back", async () => {
    const identity = newFile();
    const seeds = [`127.0.0.1:${closedAtEnd(await createSeed({ listen, ...security })).port}`];
    const witness = await start({ seeds });
    const all = [witness];
    for (const [round, aheadMs] of [0, 0, 0, 90_000, 60_000, 0].entries()) {
      writeFileSync(`${identity}.epoch`, `${Date.now() + aheadMs}\n`);
      const last = all.at(-1)!;
      // Every other process takes the port of its predecessor, and so has its own address among its peers.
      const port = round % 2 === 1 ? last.watch.port : 0;
      const peers = [witness.peer.address, last.peer.address];
      const next = await start({ identity, seeds, peers, listen: { ...listen, port } });
      all.push(next);
      await until(() => witness.peer.peers().some(({ epoch }) => epoch === next.watch.epoch), "the restart is known");
      if (round === 1) await next.peer.close();
      else next.crash();
    }
    expect(all.flatMap(({ events }) => events)).toEqual([]);
  });
});
