/** Which subscribers a publisher waits for, and which it leaves behind. */
import { describe, expect, test } from "vitest";
import { ApiWorld } from "../../../support/api/api-world.ts";

const smallRows = new Uint8Array(250_000);

/** An exporter, an importer that reads its rows, and a replica that reads the given topics. */
async function started(topics, tuning = {}) {
  const world = new ApiWorld({ latencyMs: [1, 2], isSettlingByItself: false, tuning });
  const [exporter, importer, replica] = [world.add(), world.add(), world.add()];
  await world.run(3_000);
  const seen = { invalidations: 0, gaps: 0, failures: [] };
  replica.on("gap", () => seen.gaps++);
  importer.listen("rows", () => {});
  const listeners = topics.map((topic) =>
    replica.listen(topic, () => {
      if (topic === "invalidate") seen.invalidations++;
    }),
  );
  await world.run(1_000);
  const scene = { world, exporter, replica, listeners, seen, step: () => world.run(50) };
  return scene;
}

/** Lets time pass until a condition holds. @returns how long that took */
async function until({ world, step }, isDone) {
  const begunAt = world.network.now;
  while (!isDone() && world.network.now - begunAt < 300_000) {
    await step();
    world.frames.length = 0;
  }
  return world.network.now - begunAt;
}

/** Publishes rows as fast as backpressure allows, with an invalidation after each megabyte. @returns how long that took */
async function exported(scene, megabytes, { retain = true, invalidates = true, rows = smallRows } = {}) {
  const publish = (topic, payload) =>
    scene.exporter.publish(topic, payload, { retain, ack: false }).catch(({ code }) => scene.seen.failures.push(code));
  let isDone = false;
  void (async () => {
    for (let sent = 0; sent < megabytes; sent++) {
      for (let bytes = 0; bytes < 1_000_000; bytes += rows.length) await publish("rows", rows);
      if (invalidates) await publish("invalidate", "key");
    }
    isDone = true;
  })();
  return until(scene, () => isDone);
}

async function expectAllInvalidations(scene, invalidations) {
  await until(scene, () => scene.seen.invalidations === invalidations);
  expect(scene.seen).toEqual({ invalidations, gaps: 0, failures: [] });
}

/** From now on, the replica computes all the time, and reads its sockets only between turns of this length. */
function compute(scene, turnMs) {
  const { world, replica } = scene;
  const { process } = world.of(replica);
  scene.step = async () => {
    process.freeze();
    world.network.reportTurn(process, true);
    await world.run(turnMs);
    process.thaw();
    await world.run(1);
  };
}

const shortRetention = { history: { retainedMaxBytes: 16_777_216 } };
/** The 50 MB/s of the other links carry 100 MB in 2 s, and the slow links of these tests need more than 30 s. */
const unslowedMs = 5_000;

describe("a subscriber on a slow link", () => {
  test.each([3_000_000, 500_000])("loses nothing to an export that it doesn't read, at %i bytes/s", async (rate) => {
    const scene = await started(["invalidate"], shortRetention);
    scene.world.network.setIncomingBandwidth(scene.replica.address, rate);
    await exported(scene, 80);
    await expectAllInvalidations(scene, 80);
  });

  test("loses nothing to an export whose copies would otherwise take a tree", async () => {
    const scene = await started(["invalidate"], shortRetention);
    while (scene.world.peers.length < 13) scene.world.add();
    await scene.world.run(3_000);
    scene.world.network.setIncomingBandwidth(scene.replica.address, 1_500_000);
    await exported(scene, 60, { rows: new Uint8Array(1_000_000) });
    await expectAllInvalidations(scene, 60);
  });

  test("stays a subscriber after an unretained message that it was sent on a guess", async () => {
    const scene = await started(["invalidate"], shortRetention);
    scene.world.network.setIncomingBandwidth(scene.replica.address, 3_000_000);
    await exported(scene, 1);
    await scene.world.run(120_000);
    await scene.world.until(scene.exporter.publish("cursor", "x", { retain: false, allowAlone: true }));
    await scene.world.run(5_000);
    await exported(scene, 80, { invalidates: false });
    await exported(scene, 1);
    await expectAllInvalidations(scene, 2);
  });

  test("stays a subscriber if the guess was right, and it then stops reading the earlier topic", async () => {
    const scene = await started(["old", "invalidate"], shortRetention);
    const { world, exporter } = scene;
    world.network.setIncomingBandwidth(scene.replica.address, 3_000_000);
    await world.until(exporter.publish("old", "x"));
    await world.run(120_000);
    await world.until(exporter.publish("invalidate", "key", { retain: false }));
    await world.run(5_000);
    scene.listeners[0]();
    await world.run(5_000);
    await exported(scene, 80, { invalidates: false });
    await exported(scene, 1);
    await expectAllInvalidations(scene, 2);
  });

  test("also applies backpressure between the messages that it reads", async () => {
    const scene = await started(["invalidate"], shortRetention);
    scene.world.network.setIncomingBandwidth(scene.replica.address, 3_000_000);
    await exported(scene, 1);
    await exported(scene, 80, { invalidates: false });
    await exported(scene, 1);
    await expectAllInvalidations(scene, 2);
  });

  test("gets a first message that follows a long export", async () => {
    const scene = await started(["invalidate"], shortRetention);
    scene.world.network.setIncomingBandwidth(scene.replica.address, 3_000_000);
    expect(await exported(scene, 100, { invalidates: false })).toBeLessThan(unslowedMs);
    await exported(scene, 40);
    await until(scene, () => scene.seen.invalidations === 40);
    expect(scene.seen).toMatchObject({ invalidations: 40, failures: [] });
  });

  test("no longer slows the publisher once it has unsubscribed", async () => {
    const scene = await started(["invalidate"]);
    scene.world.network.setIncomingBandwidth(scene.replica.address, 1_500_000);
    await exported(scene, 1);
    await expectAllInvalidations(scene, 1);
    scene.listeners[0]();
    expect(await exported(scene, 100)).toBeLessThan(unslowedMs);
  });

  test.each([true, false])("is left behind if it reads more than its link carries (retain: %s)", async (retain) => {
    const scene = await started(["rows", "invalidate"]);
    scene.world.network.setIncomingBandwidth(scene.replica.address, 500_000);
    expect(await exported(scene, 100, { retain })).toBeLessThan(unslowedMs);
    await until(scene, () => scene.seen.gaps > 0);
    expect(scene.seen.gaps).toBeGreaterThan(0);
    expect(scene.seen.failures).toEqual([]);
  });

  test("is left behind also by a publisher that blocks now and then", async () => {
    const scene = await started(["rows", "invalidate"]);
    const { world, exporter, replica } = scene;
    const { process } = world.of(exporter);
    world.network.setIncomingBandwidth(replica.address, 500_000);
    scene.step = async () => {
      await world.run(1_000);
      process.freeze();
      await world.run(200);
      process.thaw();
    };
    // The slow link would need more than two minutes.
    expect(await exported(scene, 100)).toBeLessThan(2 * unslowedMs);
  });
});

describe("a subscriber on a slow link, whose publisher is occasional", () => {
  /** Rows of this size are small enough for direct fan-out among 33 peers. */
  const directRows = { invalidates: false, rows: new Uint8Array(100_000) };

  async function amongMany(topics) {
    const scene = await started(topics, shortRetention);
    while (scene.world.peers.length < 33) scene.world.add();
    await scene.world.run(10_000);
    scene.world.network.setIncomingBandwidth(scene.replica.address, 1_500_000);
    return scene;
  }

  async function publishByTree({ world, exporter }, ...topics) {
    await world.until(Promise.all(topics.map((topic) => exporter.publish(topic, "x"))));
    await world.run(20_000);
  }

  async function expectHarmlessExport(scene) {
    await exported(scene, 60, directRows);
    await exported(scene, 1);
    await expectAllInvalidations(scene, 2);
  }

  test.each([0, 350])("loses nothing to an export that begins %i small rows after its last message", async (rows) => {
    const scene = await amongMany(["invalidate"]);
    await publishByTree(scene, "invalidate");
    for (let left = rows; left > 0; left--) {
      await scene.world.until(scene.exporter.publish("rows", "x"));
      await scene.world.run(200);
    }
    await expectHarmlessExport(scene);
  });

  test("loses nothing, however many other topics have followed its own", async () => {
    const scene = await amongMany(["invalidate"]);
    await publishByTree(scene, "invalidate");
    for (let round = 0; round < 4; round++)
      await publishByTree(scene, ...Array.from({ length: 300 }, (_none, index) => `other/${round}/${index}`));
    await expectHarmlessExport(scene);
  });

  test("loses nothing if the network has shrunk to a size without occasional publishers", async () => {
    const scene = await amongMany(["invalidate"]);
    await publishByTree(scene, "invalidate");
    await scene.world.until(scene.world.peers.at(-1).close());
    await scene.world.run(20_000);
    await expectHarmlessExport(scene);
  });

  test("loses nothing after it has stopped reading a topic that was sent directly", async () => {
    const scene = await amongMany(["old", "invalidate"]);
    await publishByTree(scene, "old");
    await exported(scene, 1, directRows);
    await scene.world.run(400_000);
    await publishByTree(scene, "invalidate");
    await exported(scene, 1, directRows);
    scene.listeners[0]();
    await scene.world.run(5_000);
    await expectHarmlessExport(scene);
  });

  test.each(["has subscribed", "has restarted"])(
    "slows no export if it %s since its topic was published",
    async (how) => {
      const scene = await amongMany(how === "has restarted" ? ["invalidate"] : []);
      await publishByTree(scene, "invalidate");
      const replica = how === "has restarted" ? scene.world.start(2).peer : scene.replica;
      replica.listen("invalidate", () => {});
      await scene.world.run(20_000);
      expect(await exported(scene, 60, directRows)).toBeLessThan(unslowedMs);
      expect(scene.seen.failures).toEqual([]);
    },
  );
});

describe("a busy subscriber", () => {
  describe.each([true, false])("with retain: %s", (retain) => {
    test.each([300, 1_200, 2_000])("loses nothing of a fast stream in turns of %i ms", async (turnMs) => {
      const scene = await started(["rows", "invalidate"], shortRetention);
      compute(scene, turnMs);
      await exported(scene, 60, { retain });
      await expectAllInvalidations(scene, 60);
    });
  });

  test("loses nothing although its link was slow when it began to fall behind", async () => {
    const scene = await started(["rows", "invalidate"], shortRetention);
    const { network } = scene.world;
    network.setIncomingBandwidth(scene.replica.address, 500_000);
    await exported(scene, 15);
    await scene.world.run(2_000);
    await exported(scene, 1);
    network.setIncomingBandwidth(scene.replica.address, 50_000_000);
    compute(scene, 700);
    await scene.step();
    await scene.step();
    await exported(scene, 60);
    await expectAllInvalidations(scene, 76);
  });

  test("loses nothing if the acks of single turns report no delay", async () => {
    const scene = await started(["rows", "invalidate"], shortRetention);
    compute(scene, 700);
    const { world, step, replica } = scene;
    const { process } = world.of(replica);
    let [turns, stalledMs] = [0, 0];
    Object.defineProperty(process, "stalledMs", {
      get: () => (turns % 3 === 0 ? 0 : stalledMs),
      set: (ms) => {
        stalledMs = ms;
      },
    });
    scene.step = () => {
      turns++;
      return step();
    };
    await exported(scene, 60);
    await expectAllInvalidations(scene, 60);
  });

  test("loses nothing if it blocks once in the middle of a fast stream", async () => {
    const scene = await started(["rows", "invalidate"], shortRetention);
    const { process } = scene.world.of(scene.replica);
    await exported(scene, 10);
    process.freeze();
    void scene.world.sleep(1_500).then(() => process.thaw());
    await exported(scene, 100);
    await expectAllInvalidations(scene, 110);
  });
});

test("a frozen subscriber that is not declared dead stops the publisher once, and fails no call", async () => {
  const scene = await started(["rows", "invalidate"], { directory: { silentGraceMs: 60_000 } });
  await exported(scene, 1);
  scene.world.of(scene.replica).process.freeze();
  const [firstMs, secondMs] = [await exported(scene, 100), await exported(scene, 100)];
  expect(scene.exporter.peers().find(({ id }) => id === scene.replica.id).status).toBe("suspect");
  expect(firstMs - secondMs).toBeLessThan(5_000);
  expect(secondMs).toBeLessThan(unslowedMs);
  expect(scene.seen.failures).toEqual([]);
});

test.each([1_000_000, 2_000_000])(
  "a paused subscriber keeps its backlog while the only other reader takes %i bytes/s",
  async (rate) => {
    const tuning = { history: { retainedMaxBytes: 4_194_304 }, directory: { silentGraceMs: 60_000 } };
    const scene = await started(["invalidate"], tuning);
    const { world, replica } = scene;
    const importer = world.peers[1];
    const seen = { rows: 0, gaps: 0 };
    importer.listen("rows", () => seen.rows++);
    importer.on("gap", () => seen.gaps++);
    world.network.setIncomingBandwidth(replica.address, rate);
    await exported(scene, 12);
    await until(scene, () => seen.rows === 48);
    const { process } = world.of(importer);
    process.freeze();
    await exported(scene, 24);
    await world.run(2_000);
    process.thaw();
    await until(scene, () => seen.rows === 144 || seen.gaps > 0);
    expect(seen).toEqual({ rows: 144, gaps: 0 });
    await expectAllInvalidations(scene, 36);
  },
);
