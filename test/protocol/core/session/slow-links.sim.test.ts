/** A payload crosses any link that keeps moving, once, and its sender is not taken for dead meanwhile. */
import { expect } from "vitest";
import { ApiWorld } from "../../../support/api/api-world.ts";
import { seededRuns } from "../../../support/seeded.ts";

const megabyte = 1_000_000;

async function withNarrowUplink(randomSeed, size, peerBytesPerS, tuning = {}) {
  const world = new ApiWorld({ randomSeed, tuning });
  for (let i = 0; i < size; i++) world.add();
  await world.run(3_000);
  const [store, ...others] = world.peers;
  const trouble = [];
  for (const peer of world.peers)
    for (const type of ["suspect", "dead", "gap"]) peer.on(type, () => trouble.push(type));
  world.network.setBandwidth({ peerBytesPerS }, [store.address]);
  const isCopy = ({ from, message }) => from === store.address && message.batch?.payloadBytes >= megabyte;
  return { world, store, others, trouble, copies: () => world.frames.filter(isCopy).length };
}

for (const [size, bytesPerS, retain] of [
  [3, 250_000, true],
  [3, 250_000, false],
  [2, 30_000, true],
  [6, 100_000, true],
]) {
  const name = `a megabyte with retain: ${retain} reaches ${size - 1} readers over ${bytesPerS} bytes a second`;
  seededRuns(name, 3, async (randomSeed) => {
    const { world, store, others, trouble, copies } = await withNarrowUplink(randomSeed, size, bytesPerS);
    const got = others.map(() => []);
    for (const [place, peer] of others.entries()) peer.listen("news", ({ payload }) => got[place].push(payload.length));
    await world.run(1_000);
    const sent = [store.publish("news", new Uint8Array(megabyte), { retain })];
    for (let length = 1; length <= 5; length++) {
      await world.run(1_000);
      sent.push(store.publish("news", new Uint8Array(length), { retain }));
    }
    await world.until(Promise.all(sent));
    await world.run(10_000);
    expect(got).toEqual(others.map(() => [megabyte, 1, 2, 3, 4, 5]));
    expect(trouble).toEqual([]);
    expect(copies()).toBeLessThanOrEqual(others.length);
  });
}

seededRuns("a megabyte goes down a tree once from each peer", 3, async (randomSeed) => {
  const trees = { broadcast: { straightPeersMax: 0 } };
  const { world, store, others, trouble, copies } = await withNarrowUplink(randomSeed, 4, 150_000, trees);
  const got = [];
  for (const peer of others) peer.listen("news", ({ payload }) => got.push(payload.length));
  await world.until(store.publish("news", new Uint8Array(megabyte)));
  await world.run(30_000);
  expect([got, trouble]).toEqual([[megabyte, megabyte, megabyte], []]);
  expect(copies()).toBeLessThanOrEqual(others.length);
});

seededRuns("an answer that takes 40 s on its link arrives, and is sent once", 3, async (randomSeed) => {
  const { world, store, others, trouble } = await withNarrowUplink(randomSeed, 4, 25_000);
  store.answer("file", () => new Uint8Array(megabyte));
  await world.run(1_000);
  const answer = await world.until(others[0].request("file", "", { timeoutMs: 60_000 }));
  await world.run(5_000);
  const slices = world.frames.filter(({ message }) => message.kind === "answer");
  const sentBytes = slices.reduce((sum, { message }) => sum + message.batch.messages[0].payload.length, 0);
  expect([answer.payload.length, sentBytes, trouble]).toEqual([megabyte, megabyte, []]);
});

for (const bytesPerS of [60_000, 250_000, 2_500_000]) {
  seededRuns(`small requests overtake a download at ${bytesPerS} bytes a second`, 1, async (randomSeed) => {
    const { world, store, others, trouble } = await withNarrowUplink(randomSeed, 2, bytesPerS);
    const pieces = [megabyte, 3, 20_000, megabyte, 1].map((bytes) => Buffer.alloc(bytes, `${bytes} bytes`));
    store.answer("ping", () => "pong");
    store.answer("file", async function* () {
      yield* pieces;
    });
    await world.run(1_000);
    const [got, pings, began] = [[], [], world.network.now];
    let tookMs: number | undefined;
    void (async () => {
      for await (const { payload } of others[0].requestStream("file")) got.push(payload);
      tookMs = world.network.now - began;
    })();
    while (tookMs === undefined && pings.length < 200) {
      pings.push(others[0].request("ping", "", { timeoutMs: 3_000 }).then((answer) => answer.text(), String));
      await world.run(250);
    }
    expect(new Set(await world.until(Promise.all(pings)))).toEqual(new Set(["pong"]));
    expect([got.map((payload, index) => pieces[index].equals(payload)), trouble]).toEqual([pieces.map(() => true), []]);
    // The slices keep the link full.
    expect(tookMs).toBeLessThan(500 + (1_000 * 2.2 * megabyte) / bytesPerS);
  });
}

for (const size of [2, 3, 5]) {
  seededRuns(`jitter on a fast link is not mistaken for a queue among ${size} peers`, 3, async (randomSeed) => {
    const downloadMs = async (latencyMs) => {
      const { world, store, others } = await withNarrowUplink(randomSeed, size, 12.5 * megabyte);
      world.network.setLatency(latencyMs);
      store.answer("file", () => new Uint8Array(megabyte));
      await world.run(1_000);
      const began = world.network.now;
      const download = (_none, index) => others[index % others.length].request("file", "", { timeoutMs: 100_000 });
      await world.until(Promise.all(Array.from({ length: 8 }, download)));
      return world.network.now - began;
    };
    // At the minimum window, the download takes 30 times as long.
    expect(await downloadMs([1, 150])).toBeLessThan(4 * (await downloadMs([150, 150])));
  });
}

seededRuns("small requests and a trickling stream overtake a stream of small chunks", 1, async (randomSeed) => {
  const { world, store, others } = await withNarrowUplink(randomSeed, 2, 60_000);
  store.answer("ping", async function* () {
    yield* ["po", "ng"];
  });
  store.answer("rows", async function* () {
    for (let i = 0; i < 600; i++) yield new Uint8Array(1_000);
  });
  await world.run(1_000);
  const rows = others[0].request("rows");
  for (let i = 0; i < 8; i++) {
    await world.until(world.sleep(300));
    expect((await world.until(others[0].request("ping", "", { timeoutMs: 2_000 }))).text()).toBe("pong");
  }
  expect((await world.until(rows)).payload.length).toBe(600_000);
});

for (const callers of [6, 12]) {
  seededRuns(`${callers} parallel downloads at 256 kbit/s arrive, and nobody is suspected`, 1, async (randomSeed) => {
    const { world, store, others, trouble } = await withNarrowUplink(randomSeed, callers + 1, 32_000);
    store.answer("file", () => new Uint8Array(600_000 / callers));
    store.answer("ping", () => "pong");
    await world.run(3_000);
    const files = Promise.all(others.map((peer) => peer.request("file", "", { timeoutMs: 30_000 })));
    await world.run(5_000);
    await world.until(others[0].request("ping", "", { timeoutMs: 2_000 }));
    await world.until(files);
    expect(trouble).toEqual([]);
  });
}

/** Requests fill the windows of a fast uplink, which then slows down. */
async function slowingDown(randomSeed, size, peerBytesPerS) {
  const scene = await withNarrowUplink(randomSeed, size, 12_500_000);
  const { world, store, others } = scene;
  store.answer("file", () => new Uint8Array(megabyte));
  await world.run(1_000);
  const download = () => Promise.allSettled(others.map((peer) => peer.request("file", "", { timeoutMs: 60_000 })));
  await world.until(download());
  const files = download();
  await world.run(10);
  world.network.setBandwidth({ peerBytesPerS }, [store.address]);
  await world.run(25_000);
  return { ...scene, files };
}

for (const [size, bytesPerS] of [
  [4, 16_000],
  [5, 24_000],
]) {
  seededRuns(
    `none of ${size} peers dies when a busy uplink drops to ${bytesPerS} bytes per second`,
    1,
    async (seed) => {
      const { world, store, trouble, files } = await slowingDown(seed, size, bytesPerS);
      expect(trouble).not.toContain("dead");
      world.network.setBandwidth(undefined, [store.address]);
      expect((await world.until(files)).map(({ value }) => value?.payload.length)).toEqual(
        Array(size - 1).fill(megabyte),
      );
    },
  );
}

for (const [count, bytes, isWarm] of [
  [1, 70_000, false],
  [1, 70_000, true],
  [1, 200_000, true],
  [3, 10_000, false],
  [40, 1_000, false],
]) {
  const name = `${count} messages of ${bytes} bytes to 15 readers on a ${isWarm ? "slowed" : "slow"} uplink kill nobody`;
  seededRuns(name, 1, async (randomSeed) => {
    const { world, store, others, trouble } = await withNarrowUplink(randomSeed, 16, 12_500_000);
    const got = others.map(() => 0);
    for (const [place, peer] of others.entries()) peer.listen("news", () => got[place]++);
    await world.run(1_000);
    for (let round = 0; round < 4; round++) {
      await world.until(store.publish("news", new Uint8Array(isWarm ? bytes : 1)));
      await world.run(1_000);
    }
    world.network.setBandwidth({ peerBytesPerS: 30_000 }, [store.address]);
    const sent = [];
    for (let index = 0; index < count; index++) {
      const published = store.publish("news", new Uint8Array(bytes));
      // Frames of one packet cause no reports of progress, so this backlog of 20 s outlasts the timeout of `publish`.
      sent.push(
        bytes > 1_000 ? published : published.catch(({ message }) => expect(message).toMatch(/may still spread/)),
      );
      await world.run(5);
    }
    await world.run(25_000);
    world.network.setBandwidth(undefined, [store.address]);
    await world.until(Promise.all(sent));
    await world.run(10_000);
    expect(trouble.filter((type) => type !== "suspect")).toEqual([]);
    expect(got).toEqual(others.map(() => 4 + count));
  });
}

const uploads = {
  request: (from, _to, payload) => from.request("upload", payload),
  ask: (from, to, payload) => from.ask("upload", payload, { to: to.id }),
  job: (from, _to, payload) => from.dispatch("upload", payload),
  send: (from, to, payload) => from.send(to.id, "upload", payload),
};

async function uploading(randomSeed, size = 2) {
  const { world, store, others, trouble } = await withNarrowUplink(randomSeed, size, 100_000);
  const reader = world.strangerTo(store) ?? others[0];
  const got = [];
  const take = ({ payload }) => void got.push(Buffer.from(payload));
  reader.answer("upload", take);
  reader.work("upload", take, { concurrency: 2 });
  reader.listen("upload", take);
  reader.answer("ping", () => "pong");
  await world.run(1_000);
  const ping = () => store.request("ping", "", { timeoutMs: 1_500 }).then((answer) => answer.text(), String);
  return { world, store, reader, trouble, got, ping };
}

for (const [kind, upload] of Object.entries(uploads)) {
  seededRuns(
    `small requests overtake a large ${kind}, which arrives once though its link breaks`,
    1,
    async (randomSeed) => {
      const { world, store, reader, trouble, got, ping } = await uploading(randomSeed);
      const payload = Buffer.alloc(megabyte, "some text");
      const uploaded = upload(store, reader, payload);
      for (let i = 0; i < 5; i++) {
        await world.run(1_000);
        expect(await world.until(ping())).toBe("pong");
      }
      expect([got, trouble]).toEqual([[], []]);
      world.network.resetLinks(store.address);
      await world.until(uploaded);
      await world.run(5_000);
      expect(got.map((one) => one.equals(payload))).toEqual([true]);
    },
  );
}

for (const kind of ["request", "send"]) {
  seededRuns(`a burst of small ${kind}s leaves capacity for probes on a slow uplink`, 1, async (randomSeed) => {
    const { world, store, reader, trouble, got } = await uploading(randomSeed, 3);
    const began = world.network.now;
    await world.until(
      Promise.all(Array.from({ length: 100 }, () => uploads[kind](store, reader, Buffer.alloc(10_000)))),
    );
    // The link stays full.
    expect(world.network.now - began).toBeLessThan(11_000);
    await world.run(100);
    expect([got.length, trouble]).toEqual([100, []]);
  });
}

for (const limit of ["peerBytesPerS", "linkBytesPerS"]) {
  seededRuns(`small requests overtake a large broadcast, unlike later broadcasts: ${limit}`, 1, async (randomSeed) => {
    const { world, store, got, ping } = await uploading(randomSeed);
    world.network.setBandwidth({ [limit]: 100_000 }, [store.address]);
    const large = store.publish("upload", new Uint8Array(megabyte));
    await world.run(100);
    const small = store.publish("upload", "x");
    for (let i = 0; i < 5; i++) {
      await world.run(1_000);
      expect(await world.until(ping())).toBe("pong");
    }
    await world.until(Promise.all([large, small]));
    await world.run(100);
    expect(got.map(({ length }) => length)).toEqual([megabyte, 1]);
  });
}

seededRuns("a small request overtakes a large one that had to wait for the link", 1, async (randomSeed) => {
  const { world, store, ping } = await uploading(randomSeed, 16);
  const uploaded = store.request("upload", new Uint8Array(megabyte));
  expect(await world.until(ping())).toBe("pong");
  await world.until(uploaded);
});

for (const kind of ["send", "job"]) {
  seededRuns(`a small ${kind} stays behind a large one`, 1, async (randomSeed) => {
    const { world, store, reader, got } = await uploading(randomSeed);
    const sizes = [200_000, 1, 17_000, 0, 100_000, 2];
    await world.until(Promise.all(sizes.map((bytes) => uploads[kind](store, reader, new Uint8Array(bytes)))));
    await world.run(100);
    expect(got.map(({ length }) => length)).toEqual(sizes);
  });
}

seededRuns("the rest of a cancelled request is not sent, and the next request arrives intact", 1, async (seed) => {
  const { world, store, got } = await uploading(seed);
  await expect(world.until(store.request("upload", new Uint8Array(megabyte), { timeoutMs: 1_000 }))).rejects.toThrow();
  const next = Buffer.alloc(50_000, "next");
  await world.until(store.request("upload", next, { timeoutMs: 2_000 }));
  await world.run(15_000);
  expect(got.map((one) => one.equals(next))).toEqual([true]);
});

seededRuns("a receiver whose event loop is busy does not count as a slow link", 1, async (randomSeed) => {
  const { world, store, reader, got } = await uploading(randomSeed);
  world.network.setBandwidth(undefined, [store.address]);
  await world.until(store.request("upload", new Uint8Array(17_000)));
  void store.request("upload", new Uint8Array(megabyte));
  const { process } = world.of(reader);
  for (let turn = 0; turn < 20; turn++) {
    process.freeze();
    await world.run(400);
    process.thaw();
    await world.run(1);
  }
  expect(got.map(({ length }) => length)).toEqual([17_000, megabyte]);
});

seededRuns("a sender that is cut off in the middle of a megabyte is found dead", 2, async (randomSeed) => {
  const { world, store, others } = await withNarrowUplink(randomSeed, 4, 100_000);
  void store.publish("news", new Uint8Array(megabyte)).catch(() => {});
  await world.run(5_000);
  world.network.partition([[store.address], others.map(({ address }) => address)]);
  await world.run(8_000);
  expect(others.map((peer) => peer.peers().find(({ id }) => id === store.id).status)).toEqual(["dead", "dead", "dead"]);
});

seededRuns("close waits for a large message while its slices are acknowledged", 1, async (randomSeed) => {
  const { world, store, reader, got } = await uploading(randomSeed);
  const sizes = [300_000, 1];
  const outcomes = Promise.allSettled(sizes.map((bytes) => uploads.send(store, reader, new Uint8Array(bytes))));
  await world.until(store.close());
  await world.run(10_000);
  expect(got.map(({ length }) => length)).toEqual(sizes);
  expect((await outcomes).map(({ status }) => status)).toEqual(["fulfilled", "fulfilled"]);
});

seededRuns("close waits for large broadcasts while they make progress", 1, async (randomSeed) => {
  const { world, store } = await uploading(randomSeed);
  const outcomes = Promise.allSettled([500_000, 500_000, 1].map((bytes) => store.publish("t", new Uint8Array(bytes))));
  await world.until(store.close());
  expect((await outcomes).map(({ status }) => status)).toEqual(["fulfilled", "fulfilled", "fulfilled"]);
});

seededRuns("close waits for a large answer while its slices are acknowledged", 1, async (randomSeed) => {
  const { world, store, reader } = await uploading(randomSeed);
  const asked = new Promise((resolve) => {
    store.answer("file", () => {
      resolve();
      return new Uint8Array(300_000);
    });
  });
  await world.run(1_000);
  const length = reader.request("file", "").then(({ payload }) => payload.length, String);
  await world.until(asked);
  await world.until(store.close());
  expect(await world.until(length)).toBe(300_000);
});

seededRuns("on a quick link, a burst of small requests waits for no delayed ack", 1, async (randomSeed) => {
  const world = new ApiWorld({ randomSeed, latencyMs: [1, 1] });
  const [caller, server] = [world.add(), world.add()];
  let arrived = 0;
  server.answer("ping", () => "");
  server.answer("slow", () => new Promise(() => arrived++));
  await world.run(3_000);
  await world.until(caller.request("ping"));
  for (let i = 0; i < 100; i++) caller.request("slow", new Uint8Array(5_000)).catch(() => {});
  await world.run(40);
  expect(arrived).toBe(100);
});
