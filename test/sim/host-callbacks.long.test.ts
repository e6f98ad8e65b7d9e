/** Code under test that needs `process.nextTick` or `setImmediate`. */
import Fastify from "fastify";
import { expect, test, vi } from "vitest";
import { createTestNetwork } from "../../src/index.ts";
import { atEnd, closedAtEnd } from "../support/cleanup.ts";

async function shop() {
  const network = closedAtEnd(await createTestNetwork({ peers: 2 }));
  const [api, prices] = network.peers;
  prices.answer("price", (item) => `${item.text()} for 3`);
  return { network, price: async (item: string) => (await api.request("price", item)).text() };
}

async function order(isOverHttp: boolean) {
  const { network, price } = await shop();
  const app = closedAtEnd(Fastify());
  for (let count = 0; count < 20; count++) app.register(async () => {});
  app.post("/orders", ({ body }) => price(body.item));
  const post = async (item: string) => (await app.inject({ method: "POST", url: "/orders", payload: { item } })).body;
  const answers = [];
  for (const item of ["tea", "jam"]) answers.push(await network.until((isOverHttp ? post : price)(item)));
  return { answers, now: network.now, hash: network.traceHash };
}

test("a Fastify inject gives the same run as a direct call, also while other networks run", async () => {
  const direct = await order(false);
  expect(direct.answers).toEqual(["tea for 3", "jam for 3"]);
  expect(await order(true)).toEqual(direct);
  expect(await Promise.all([order(true), order(true)])).toEqual([direct, direct]);
});

test("immediates take no virtual time, even during a concurrent advance", async () => {
  const { network, price } = await shop();
  const waited = price("tea").then(async () => {
    const start = network.now;
    for (let count = 0; count < 5; count++) await new Promise(setImmediate);
    return network.now - start;
  });
  expect((await Promise.all([network.until(waited), network.advance(5_000)]))[0]).toBe(0);
});

test("code that polls with setImmediate does not stop virtual time", async () => {
  const { network, price } = await shop();
  let immediate = setImmediate(function poll() {
    immediate = setImmediate(poll);
  });
  atEnd(() => clearImmediate(immediate));
  expect(await network.until(price("tea"))).toBe("tea for 3");
});

test("real timers don't fire while no immediate is pending", async () => {
  const { network } = await shop();
  const fired = vi.fn();
  const timer = setTimeout(fired, 1);
  await network.advance(600_000);
  clearTimeout(timer);
  expect(fired).not.toHaveBeenCalled();
});

test("a fake nextTick and setImmediate don't hold up the network", async () => {
  const { network, price } = await shop();
  vi.useFakeTimers({ toFake: ["setImmediate"] });
  // Vitest refuses to fake this in a child process. Jest does so by default.
  const { nextTick } = process;
  process.nextTick = Object.assign(() => {}, { clock: {} });
  try {
    expect(await network.until(price("tea"))).toBe("tea for 3");
  } finally {
    process.nextTick = nextTick;
    vi.useRealTimers();
  }
});
