/** `peers` as a function. */
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { createPeer } from "../../src/index.ts";
import { extensionKey } from "../../src/peer/api/extension.ts";
import { peerConfig } from "../../src/protocol/core/config.ts";
import { seededRandom } from "../../src/protocol/core/random.ts";
import { PeerDiscovery } from "../../src/runtime/peer-discovery.ts";
import { virtualClassicSide } from "../../src/sim/classic-side.ts";
import { VirtualPeer } from "../../src/sim/virtual-peer.ts";
import { ApiWorld } from "../support/api/api-world.ts";
import { startTestPeer } from "../support/api/loopback.ts";
import { tempFolder } from "../support/cleanup.ts";
import { addressOf, idOf } from "../support/numbered.ts";
import { until } from "../support/patience.ts";

const never = () => new Promise<never>(() => {});

class Scene extends ApiWorld {
  readonly warnings: string[] = [];

  /** Starts a peer at the address with this number. Without a function, it has no contacts. */
  enter(number: number, find?, beginning = {}) {
    const contact = { id: idOf(this.members.length + 1), address: addressOf(number) };
    const member = new VirtualPeer(this.network, {
      self: { contact, epoch: this.network.now, network: "test" },
      config: peerConfig(),
      makeClassic: virtualClassicSide,
      beginning: { seeds: [], peers: [], awaitsDiscovery: find !== undefined, ...beginning },
      onActivity: () => {},
      settle: async () => 0,
    });
    this.members.push(member);
    const { peer, process } = member;
    if (find === undefined) return peer;
    const discovery = new PeerDiscovery(find, {
      schedule: peer[extensionKey].schedule,
      random: seededRandom(number),
      checkAddress() {},
      use: (addresses) => process.call((core, now) => core.discovered(now, addresses)),
      warn: (message) => void this.warnings.push(message),
    });
    peer.on("unlink", () => discovery.onUnlinked());
    discovery.start();
    return peer;
  }

  /** Lets time pass in small steps, so that promises settle on time. */
  async pass(forMs: number): Promise<void> {
    for (let passed = 0; passed < forMs; passed += 250) await this.run(250);
  }
}

const aliveAt = (peer) => peer.peers({ where: { status: "alive" } }).length;

describe("in virtual time", () => {
  test("a peer does not count as alone, and owns no key, before the first answer", async () => {
    const scene = new Scene();
    scene.enter(1);
    let answer: (addresses: string[]) => void;
    const peer = scene.enter(2, () => new Promise((resolve) => (answer = resolve)));
    const joined = peer.once("joined");
    await scene.pass(3_000);
    expect([peer.isAlone, peer.owner("key")]).toEqual([false, undefined]);
    answer([addressOf(1), addressOf(2)]);
    await scene.pass(1_000);
    expect(await joined).toMatchObject({ alone: false });
    expect(scene.warnings).toEqual([]);
  });

  test("a lone peer asks every few seconds, and a joined one less often until it is alone again", async () => {
    const scene = new Scene();
    let table = [];
    const find = vi.fn(async () => table);
    const peer = scene.enter(1, find);
    const callsIn = async (forMs: number) => {
      find.mockClear();
      await scene.pass(forMs);
      return find.mock.calls.length;
    };
    await scene.pass(10_000);
    expect(peer.isAlone).toBe(true);
    expect(await callsIn(60_000)).toBeGreaterThanOrEqual(10);
    const other = scene.enter(2);
    table = [other.address];
    await scene.pass(7_000);
    expect(aliveAt(peer)).toBe(2);
    expect(await callsIn(60_000)).toSatisfy((calls) => calls >= 2 && calls <= 9);
    scene.of(other).crash();
    table = [scene.enter(3).address];
    await scene.pass(2_000);
    expect(peer.neighbors().map(({ address }) => address)).toEqual(table);
    expect(scene.warnings).toEqual([]);
  });

  test("two full groups that never met become one, although the table has many outdated rows", async () => {
    const scene = new Scene();
    const outdated = Array.from({ length: 100 }, (_, index) => addressOf(100 + index));
    const groups = [1, 11].map((first) => Array.from({ length: 7 }, (_, index) => first + index));
    let isMerged = false;
    for (const group of groups) {
      const find = () =>
        isMerged ? [...outdated, ...groups.flat().map(addressOf)] : [...outdated, ...group.map(addressOf)];
      for (const number of group) scene.enter(number, find);
    }
    await scene.pass(30_000);
    expect(scene.peers.map(aliveAt)).toEqual(scene.peers.map(() => 7));
    isMerged = true;
    await scene.pass(25_000);
    expect(scene.peers.map(aliveAt)).toEqual(scene.peers.map(() => 14));
  });

  test.each(["function", "fixed list"])("a peer finds the one live member among 300 rows of a %s", async (kind) => {
    const scene = new Scene();
    scene.enter(1);
    const table = [...Array.from({ length: 300 }, (_, index) => addressOf(100 + index)), addressOf(1)];
    for (let number = 2; number < 8; number++) {
      const beginning = { joinTimeoutMs: 30_000, peers: kind === "function" ? [] : table };
      const peer = scene.enter(number, kind === "function" ? () => table : undefined, beginning);
      expect(await scene.until(peer.once("joined"))).toMatchObject({ alone: false });
      await scene.until(peer.close());
    }
  });

  test("a peer that is blocked for longer than its join still dials a long list", async () => {
    const scene = new Scene();
    const table = Array.from({ length: 70 }, (_, index) => addressOf(index + 1));
    for (let number = 1; number <= 8; number++) scene.enter(number, undefined, { peers: table.slice(0, number - 1) });
    await scene.pass(2_000);
    const peer = scene.enter(100, undefined, { joinTimeoutMs: 5_000, peers: table });
    const joined = peer.once("joined");
    const { process } = scene.members.at(-1)!;
    process.freeze();
    await scene.pass(8_000);
    process.thaw();
    expect(await scene.until(joined)).toMatchObject({ alone: false });
  });

  test("a peer with 10,000 outdated rows starts alone when its join times out", async () => {
    const scene = new Scene();
    const table = Array.from({ length: 10_000 }, (_, index) => `10.9.${index >> 8}.${index & 255}:7946`);
    const peer = scene.enter(1, () => table, { joinTimeoutMs: 7_000 });
    await scene.pass(6_500);
    expect(peer.isAlone).toBe(false);
    await scene.pass(4_000);
    expect(peer.isAlone).toBe(true);
  });

  test("an address that has left the list is not dialed any more", async () => {
    const scene = new Scene();
    let table = [addressOf(2)];
    const peer = scene.enter(1, () => table);
    await scene.pass(5_000);
    table = [];
    await scene.pass(7_000);
    const { dials } = peer.counters();
    scene.enter(2);
    await scene.pass(30_000);
    expect([aliveAt(peer), peer.counters().dials]).toEqual([1, dials]);
  });

  test("while the function fails, its last list stays in use", async () => {
    const scene = new Scene();
    const peer = scene.enter(
      1,
      vi
        .fn()
        .mockResolvedValueOnce([addressOf(2)])
        .mockRejectedValue(new Error("down")),
    );
    await scene.pass(10_000);
    scene.enter(2);
    await scene.pass(5_000);
    expect(aliveAt(peer)).toBe(2);
  });

  test.each([
    ["rejects", () => Promise.reject(new Error("no route")), "has failed: no route"],
    ["throws", () => JSON.parse("{"), "has failed: "],
    ["rejects with an object that has no text", () => Promise.reject(Object.create(null)), "has failed: an object"],
    ["quotes a URL with a password", () => Promise.reject(new Error("pg://ann:tea@db is down")), "pg://ann:***@db"],
    ["hangs", never, "has not answered within 5 s"],
    ["returns nothing", async () => {}, "has returned undefined, instead of a list"],
    ["returns a string", async () => "10.0.0.1:5000", "has returned a string, instead of a list"],
    ["returns too much", () => new Array(10_001), "has returned 10001 entries"],
    ["returns rows", async () => [{ ip: "10.0.0.1" }], "(1 of 1): an object is not an address"],
  ])("a function that %s is reported once a minute, and asked again", async (_how, broken, text) => {
    const scene = new Scene();
    let find = broken;
    const peer = scene.enter(2, () => find());
    await scene.pass(30_000);
    expect(scene.warnings).toEqual([expect.stringContaining(text)]);
    expect(peer.isAlone).toBe(true);
    find = async () => [addressOf(1)];
    scene.enter(1);
    await scene.pass(12_000);
    expect(aliveAt(peer)).toBe(2);
  });

  test("a bad entry does not hide the good ones", async () => {
    const scene = new Scene();
    scene.enter(1);
    const peer = scene.enter(2, () => ["10.0.0.9", null, addressOf(1)]);
    await scene.pass(1_000);
    expect(aliveAt(peer)).toBe(2);
    expect(scene.warnings).toEqual([expect.stringMatching(/\(2 of 3\): .10\.0\.0\.9. is not an address/)]);
  });

  test("a late answer counts, a call is aborted after 30 seconds, and closing aborts the others", async () => {
    const scene = new Scene();
    scene.enter(1);
    const calls = [];
    const peer = scene.enter(2, ({ signal }) => new Promise((resolve) => calls.push({ signal, resolve })));
    await scene.pass(20_000);
    calls[1].resolve([addressOf(1)]);
    await scene.pass(1_000);
    expect([aliveAt(peer), calls[0].signal.aborted]).toEqual([2, false]);
    await scene.pass(10_000);
    expect([calls[0].signal.aborted, calls[2].signal.aborted]).toEqual([true, false]);
    await peer.close();
    const count = calls.length;
    await scene.pass(30_000);
    expect([calls[2].signal.aborted, calls.length]).toEqual([true, count]);
  });
});

describe("createPeer", () => {
  const network = `discovery-${process.pid}`;
  const loggerFor = (warnings: string[]) => ({
    debug() {},
    info() {},
    error() {},
    warn: (line) => warnings.push(line),
  });

  test("has joined through the function's addresses when it resolves", async () => {
    const first = await startTestPeer({ network });
    const second = await startTestPeer({ network, peers: async () => [first.address], joinTimeoutMs: 60_000 });
    expect(aliveAt(second)).toBe(2);
  });

  test("resolves although the function throws, logs that, and joins later", async () => {
    const first = await startTestPeer({ network });
    const warnings = [];
    const peers = vi.fn().mockRejectedValueOnce(new Error("no table")).mockResolvedValue([first.address]);
    const second = await startTestPeer({ network, peers, logger: loggerFor(warnings) });
    await second.ready({ atLeast: 2 });
    expect(warnings).toEqual(["hearsay: the peers function has failed: no table. It will be asked again"]);
  });

  test("accepts other peers while the function hangs", async () => {
    const first = await startTestPeer({ network, peers: never, joinTimeoutMs: 0, logger: loggerFor([]) });
    await startTestPeer({ network, peers: [first.address] });
    expect(await first.ready({ atLeast: 2 })).toHaveLength(2);
  });

  test("rejects if all the function's peers refuse it", async () => {
    const first = await startTestPeer({ network });
    const options = { network: `${network}-other`, peers: () => [first.address], joinTimeoutMs: 60_000 };
    await expect(createPeer(options)).rejects.toMatchObject({ code: "wrong-network" });
  });

  test("without a secret, skips an address of another machine", async () => {
    const used = vi.spyOn((await import("../../src/protocol/core/peer-core.ts")).PeerCore.prototype, "discovered");
    used.mockImplementation(() => {});
    onTestFinished(() => used.mockRestore());
    const warnings = [];
    await startTestPeer({ network, peers: () => ["192.0.2.1:7946"], joinTimeoutMs: 0, logger: loggerFor(warnings) });
    await until(() => used.mock.calls.length > 0, "the function has answered");
    expect(used.mock.calls[0][1]).toEqual([]);
    expect(warnings[0]).toContain("192.0.2.1:7946 may be another machine");
  });

  test("with a data directory, looks beyond that directory", async () => {
    const first = await startTestPeer({ network });
    const dataDir = await tempFolder();
    const options = { network, dataDir, peers: () => [first.address], joinTimeoutMs: 60_000, logger: loggerFor([]) };
    expect(aliveAt(await startTestPeer(options))).toBe(2);
  });
});
