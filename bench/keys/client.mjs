// The calling process of `bench/keys.ts`. It runs the orders of its parent, and replies to each.
const { connect } = await import(process.argv[2]);
const store = await connect(JSON.parse(process.argv[3]));

/** Multiplying by a prime visits all keys, in an order that is unrelated to that of their names. */
const keyOf = (index, keys) => `user/${(index * 7_919) % keys}`;
const inLoops = (atOnce, loop) => Promise.all(Array.from({ length: atOnce }, loop));
let next = 0;

const orders = {
  async fill({ keys, valueBytes }) {
    const value = "x".repeat(valueBytes);
    const step = Math.min(100, Math.ceil(500_000 / valueBytes));
    const setAll = store.setAll ?? ((names) => Promise.all(names.map((key) => store.set(key, value))));
    let filled = 0;
    await inLoops(8, async () => {
      while (filled < keys) {
        const names = Array.from({ length: Math.min(step, keys - filled) }, () => keyOf(filled++, keys));
        await setAll(names, value);
      }
    });
  },
  async call({ call, keys, valueBytes, atOnce, forMs }) {
    const value = "x".repeat(valueBytes);
    const [first, startedAt] = [next, performance.now()];
    await inLoops(atOnce, async () => {
      while (performance.now() - startedAt < forMs) {
        const key = keyOf(next++, keys);
        if (call === "set") await store.set(key, value);
        else if ((await store.get(key))?.length !== valueBytes) throw new Error(`${key} has a wrong value`);
      }
    });
    return { calls: next - first, tookMs: performance.now() - startedAt };
  },
  async list({ keys }) {
    const count = await store.count();
    if (count !== keys) throw new Error(`${count} of ${keys} keys were listed`);
  },
};

process.on("message", async ({ type, ...rest }) => process.send((await orders[type](rest)) ?? {}));
process.on("disconnect", () => process.exit());
process.send({});
