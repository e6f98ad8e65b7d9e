/** Members that advertise one address, and the setups that only look like that. */
import { expect, onTestFinished, test, vi } from "vitest";
import { seedWarnings } from "../../../../src/peer/observe/log-lines.ts";
import { peerConfig } from "../../../../src/protocol/core/config.ts";
import { DuplicateAddresses } from "../../../../src/protocol/core/directory/duplicate-addresses.ts";
import { type Address, joinAddress } from "../../../../src/protocol/core/model/address.ts";
import { SeedCore, seedDefaults } from "../../../../src/protocol/seed/seed-core.ts";
import { virtualClassicSide } from "../../../../src/sim/classic-side.ts";
import { VirtualPeer } from "../../../../src/sim/virtual-peer.ts";
import { ApiWorld } from "../../../support/api/api-world.ts";
import { startTestPeer } from "../../../support/api/loopback.ts";
import { addressOf, idOf } from "../../../support/numbered.ts";
import { until } from "../../../support/patience.ts";

const container = joinAddress("172.17.0.2", 7946)!;

class Scene extends ApiWorld {
  readonly reports = [];
  readonly seedWarnings = [];
  readonly #seeds = [];

  constructor() {
    super({ isSigning: false, bandwidth: "unlimited" });
  }

  /** Starts a seed, which is then the only address that new peers know. */
  withSeed(): this {
    const self = { contact: { id: idOf(99), address: addressOf(99) }, epoch: 1, network: "test" };
    this.network.start(
      addressOf(99),
      (effects, random) => new SeedCore(self, seedDefaults, random, effects),
      (event) => void this.seedWarnings.push(...seedWarnings(event)),
    );
    this.#seeds.push(addressOf(99));
    return this;
  }

  /** Starts a process on the machine with this number, by default with a new id. It joins through machine 1. */
  enter(number: number, address: Address = addressOf(number), tags = {}, id = idOf(this.members.length + 1)) {
    const contact = { id, address };
    const member = new VirtualPeer(this.network, {
      self: { contact, epoch: this.network.now, network: "test", testsAddress: true, tags },
      machine: addressOf(number),
      config: peerConfig(),
      makeClassic: virtualClassicSide,
      beginning: { seeds: this.#seeds, peers: number === 1 || this.#seeds.length > 0 ? [] : [addressOf(1)] },
      onActivity: () => {},
      settle: async () => 0,
    });
    this.members.push(member);
    member.peer.on("duplicate-address", (event) => void this.reports.push({ by: contact.id, ...event }));
    return member;
  }
}

test("two containers with one address each name both, once", async () => {
  const scene = new Scene();
  const ids = [scene.enter(1, container), scene.enter(2, container)].map(({ peer }) => peer.id);
  await scene.run(12_000);
  const named = () => scene.reports.map((one) => [one.by, one.address, one.ids]).sort();
  expect(named()).toEqual(ids.map((by) => [by, container, ids]));
  expect(scene.reports.find(({ by }) => by === ids[0]).message).toContain(
    `the live peers ${ids[0]} (this peer) and ${ids[1]} advertise the same address 172.17.0.2:7946`,
  );
  await scene.run(200_000);
  expect(scene.reports).toHaveLength(2);
});

test("a third member names a peer that has copied the address of another", async () => {
  const scene = new Scene();
  const [third, owner, copy] = [scene.enter(1), scene.enter(2), scene.enter(3, addressOf(2))].map(
    ({ peer }) => peer.id,
  );
  await scene.run(20_000);
  expect(scene.reports).toContainEqual(expect.objectContaining({ by: third, ids: [owner, copy] }));
});

test("in a large network, the peers at that address report it", async () => {
  const scene = new Scene();
  for (let number = 1; number <= 16; number++) scene.enter(number);
  await scene.run(5_000);
  const ids = [scene.members[8]!.peer.id, scene.enter(17, addressOf(9)).peer.id];
  await scene.run(25_000);
  expect(scene.reports.map((report) => [report.by, report.ids]).sort()).toEqual(ids.map((by) => [by, ids]));
});

test("a fleet with one address causes a report a minute at most, which names five", async () => {
  const scene = new Scene();
  for (let number = 1; number <= 6; number++) scene.enter(number, container);
  await scene.run(59_000);
  const reporters = scene.reports.map(({ by }) => by);
  expect(reporters).toEqual([...new Set(reporters)]);
  await scene.run(30_000);
  expect(new Set(scene.reports.flatMap(({ ids }) => ids)).size).toBe(6);
  for (const { message } of scene.reports) expect(message.match(/[0-9a-f]{32}/g).length).toBeLessThanOrEqual(5);
});

test("restarts at one address with new ids are not reported, also across a partition", async () => {
  const scene = new Scene();
  scene.enter(1);
  scene.enter(2);
  let last = scene.enter(3);
  for (const [round, upMs] of [15_000, 200, 200, 15_000, 15_000, 3_000].entries()) {
    await scene.run(upMs);
    if (round === 3) scene.network.partition([[addressOf(2)]]);
    if (round === 5) scene.network.heal();
    last.crash();
    last = scene.enter(3);
  }
  await scene.run(60_000);
  expect(scene.reports).toEqual([]);
});

test("peers behind different NATs are not reported, even if one stalls before it knows of its NAT", async () => {
  const scene = new Scene();
  scene.enter(1);
  for (const number of [2, 3]) scene.network.setUndialable(addressOf(number), "drop");
  scene.enter(2, container);
  await scene.run(10_000);
  const { process, peer } = scene.enter(3, container);
  await scene.run(100);
  process.freeze();
  await scene.run(20_000);
  process.thaw();
  await scene.run(60_000);
  expect(peer.peers({ where: { status: "alive" } }).filter(({ address }) => address === container)).toHaveLength(2);
  expect(scene.reports).toEqual([]);
});

test("containers that know only a seed never meet, but the seed and each of them name both, once", async () => {
  const scene = new Scene().withSeed();
  const ids = [scene.enter(1, container).peer.id];
  await scene.run(60_000);
  ids.push(scene.enter(2, container).peer.id);
  await scene.run(60_000);
  const text = `the live peers ${ids[0]} and ${ids[1]} advertise the same address 172.17.0.2:7946`;
  expect(scene.seedWarnings).toEqual([expect.stringContaining(text)]);
  expect(scene.reports.map((one) => [one.by, one.address, one.ids]).sort()).toEqual(
    ids.map((by) => [by, container, ids]),
  );
  await scene.run(200_000);
  expect([scene.seedWarnings.length, scene.reports.length]).toEqual([1, 2]);
});

test.each([
  ["new ids", undefined],
  ["two stored ids in turn", [idOf(50), idOf(51)]],
])("a seed does not report restarts at one address with %s", async (_name, ids) => {
  const scene = new Scene().withSeed();
  for (const [round, upMs] of [15_000, 200, 200, 12_000, 12_000, 3_000, 12_000, 40_000, 12_000].entries()) {
    const member = scene.enter(1, addressOf(1), {}, ids?.[round % 2]);
    await scene.run(upMs);
    member.crash();
  }
  expect([...scene.seedWarnings, ...scene.reports]).toEqual([]);
});

test("a seed does not report a paused process whose address another one has used meanwhile", async () => {
  const scene = new Scene().withSeed();
  const first = scene.enter(1, container);
  await scene.run(1_000);
  first.crash();
  const { process } = scene.enter(2, container);
  await scene.run(1_000);
  process.freeze();
  const other = scene.enter(3, container);
  await scene.run(20_000);
  other.crash();
  process.thaw();
  await scene.run(60_000);
  expect([...scene.seedWarnings, ...scene.reports]).toEqual([]);
});

test("a seed does not report peers behind different NATs", async () => {
  const scene = new Scene().withSeed();
  scene.enter(1);
  for (const number of [2, 3]) {
    scene.network.setUndialable(addressOf(number), "drop");
    scene.enter(number, container);
  }
  await scene.run(120_000);
  expect([...scene.seedWarnings, ...scene.reports]).toEqual([]);
});

test("a dead process that stays listed is not reported, even if its last records arrive late", () => {
  const [own, old] = [1, 2].map((number) => ({ id: idOf(number), address: container, epoch: number, tags: {} }));
  const members = {
    present: 2,
    get: (id) => [own, old].find((one) => one.id === id),
    records: () => [own, old],
    isPresent: () => true,
    statusOf: () => "alive",
  };
  const report = vi.fn();
  const sources = { members, wasHeardSince: () => false, testedAt: () => 0, renewOwnRecord() {} };
  const watch = new DuplicateAddresses(own.id, sources, report);
  for (let now = 0; now < 120_000; now += 1_000) {
    if ([0, 20_000, 21_000].includes(now)) watch.onRecord(now, old);
    watch.inspect(now);
  }
  expect(report).not.toHaveBeenCalled();
  watch.onRecord(120_000, old);
  expect(report).toHaveBeenCalledOnce();
});

test("real peers without a logger or a listener print a warning", { timeout: 90_000 }, async () => {
  const emitWarning = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => emitWarning.mockRestore());
  const network = `duplicate-address-${process.pid}`;
  const peers = [(await startTestPeer({ network })).address];
  const first = await startTestPeer({ network, peers });
  const second = await startTestPeer({ network, peers, advertise: first.address });
  const isNamed = ([text]) => [first.id, second.id, first.address].every((part) => text.includes(part));
  await until(() => emitWarning.mock.calls.some(isNamed), "a warning names both");
});
