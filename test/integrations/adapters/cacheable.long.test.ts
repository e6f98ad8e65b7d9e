/** Caches with a secondary store, of which one loses messages. */
import { Cacheable, type CacheableOptions } from "cacheable";
import { expect, onTestFinished, test, vi } from "vitest";
import { createTestNetwork, type Peer } from "../../../src/index.ts";
import { createCacheable } from "../../../src/integrations/adapters/cacheable.ts";
import { HearsayMessageProvider } from "../../../src/integrations/adapters/qified.ts";
import { closedAtEnd } from "../../support/cleanup.ts";

const withProvider = (peer: Peer, options: CacheableOptions) =>
  new Cacheable({ ...options, sync: { qified: new HearsayMessageProvider(peer) } });

/** The reader has a value from the secondary store, and then misses its change. */
async function missChange(create: (peer: Peer, options: CacheableOptions) => Cacheable, options: CacheableOptions) {
  const warned = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => warned.mockRestore());
  const network = closedAtEnd(await createTestNetwork({ peers: 2 }));
  const [near, far] = network.peers as [Peer, Peer];
  const secondary = new Cacheable().primary;
  await new Cacheable({ ...options, secondary }).set("stock", "old");
  const [writer, reader] = [create(near, { ...options, secondary }), create(far, { ...options, secondary })];
  await reader.get("stock");
  network.partition([far]);
  await network.until(writer.set("stock", "new"));
  await network.advance(660_000);
  expect(await reader.get("stock")).toBe("old");
  network.heal();
  await network.until(far.once("gap"), { limitMs: 300_000 });
  await network.advance(1_000);
  const warnings = warned.mock.calls.map(([text]) => String(text)).filter((text) => /cache/i.test(text));
  return { value: await reader.get("stock"), warnings };
}

test.each([{}, { namespace: "shop" }, { tags: true }])(
  "after a gap, a cache with the options %j reads its secondary store again",
  async (options) => {
    expect(await missChange(createCacheable, options)).toEqual({ value: "new", warnings: [] });
  },
);

test("a cache that was given the provider directly warns at a gap, and the warning names createCacheable", async () => {
  expect((await missChange(withProvider, {})).warnings).toEqual([expect.stringContaining("createCacheable(peer")]);
});

test("caches of both forms share their writes", async () => {
  await using network = await createTestNetwork({ peers: 2 });
  const one = createCacheable(network.peers[0]!, { namespace: "shop" });
  const other = withProvider(network.peers[1]!, { namespace: "shop" });
  await network.until(Promise.all([one.set("a", 1), other.set("b", 2)]));
  await network.advance(1_000);
  expect([await other.get("a"), await one.get("b")]).toEqual([1, 2]);
});

test("a missing peer and the option sync are refused", async () => {
  await using network = await createTestNetwork({ peers: 1 });
  expect(() => createCacheable({ ttl: 1 } as never)).toThrow("needs a peer");
  expect(() => createCacheable(network.peers[0]!, { sync: {} } as never)).toThrow("sets the option sync itself");
});
