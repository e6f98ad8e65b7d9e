import { describe, expect, test } from "vitest";
import { AntiEntropy, type ReplicatedSet } from "../../../../src/protocol/core/anti-entropy/anti-entropy.ts";
import { noDigests } from "../../../../src/protocol/core/anti-entropy/digest-index.ts";
import type { ComponentContext } from "../../../../src/protocol/core/component.ts";
import { peerDefaults } from "../../../../src/protocol/core/config.ts";
import { DirectoryGossip } from "../../../../src/protocol/core/directory/gossip.ts";
import { DirectoryTable } from "../../../../src/protocol/core/directory/table.ts";
import type { LinkId } from "../../../../src/protocol/core/effects.ts";
import { joinAddress } from "../../../../src/protocol/core/model/address.ts";
import type { Neighbor } from "../../../../src/protocol/core/model/identity.ts";
import { type PeerId, parsePeerId } from "../../../../src/protocol/core/model/identity.ts";
import type { Message } from "../../../../src/protocol/core/model/message.ts";
import type { PeerRecord } from "../../../../src/protocol/core/model/record.ts";
import { type Random, seededRandom } from "../../../../src/protocol/core/random.ts";
import { Timers } from "../../../../src/protocol/core/timing/timers.ts";
import { encodeNative } from "../../../../src/protocol/wire/native.ts";
import { partIo } from "../../../support/component/context.ts";
import { neighborOf } from "../../../support/numbered.ts";
import { seededRuns } from "../../../support/seeded.ts";

/** The other side, to each of two. */
const neighbor: Neighbor = { ...neighborOf(0, 1 as LinkId), since: 1_000_000 };

/** Two member lists, and the messages that they exchange until they agree. */
class Pair {
  readonly tables = [0, 1].map(() => new DirectoryTable(peerDefaults.directory, new Timers(), () => {})) as [
    DirectoryTable,
    DirectoryTable,
  ];
  readonly said: Message[] = [];
  now = 1_000_000;
  readonly #sides: [AntiEntropy, AntiEntropy];
  #onTheWay: { readonly to: 0 | 1; readonly message: Message }[] = [];

  constructor(random: Random) {
    const side = (own: 0 | 1) => {
      const send = (_link: LinkId, message: Message) => {
        encodeNative(message);
        const isOfOthers = "set" in message && message.set !== "directory";
        if (!isOfOthers) this.said.push(message);
        this.#onTheWay.push({ to: own === 0 ? 1 : 0, message });
      };
      const io: ComponentContext<never> = { ...partIo().io, random, send, neighbors: [neighbor] };
      const table = this.tables[own];
      const news = new DirectoryGossip(50, table, io);
      const directory: ReplicatedSet = {
        digestsFor: () => table.digests,
        isOver: (id: PeerId) => table.get(id) !== undefined,
        sendItems: (now, to, ids) => news.sendEntries(now, to, ids),
      };
      const messages: ReplicatedSet = { digestsFor: () => noDigests, isOver: () => true, sendItems: () => 0 };
      return new AntiEntropy(
        2_000,
        { directory, messages, entries: messages, topics: { ...messages, digestsFor: () => undefined } },
        { ...io, emit: () => {} },
      );
    };
    this.#sides = [side(0), side(1)];
  }

  compare(): void {
    for (const [own, side] of this.#sides.entries()) side.neighborUp(this.now, neighbor, own === 0);
    for (let next = this.#onTheWay.shift(); next !== undefined; next = this.#onTheWay.shift()) {
      const { to, message } = next;
      if (message.type === "news") {
        for (const record of message.records) this.tables[to].put(this.now, record);
        for (const { record, agoMs } of message.ended) this.tables[to].putDead(this.now, record, [], agoMs);
      } else expect(this.#sides[to].receive(this.now, neighbor, message as never)).toBe(true);
    }
  }

  get areEqual(): boolean {
    const [one, other] = [this.tables[0].digests, this.tables[1].digests];
    return one.lower === other.lower && one.upper === other.upper && one.count === other.count;
  }
}

function recordOf(random: Random, index: number): PeerRecord {
  const words = Array.from({ length: 8 }, () => random.below(0x1_0000).toString(16).padStart(4, "0"));
  const id = parsePeerId(words.join(""))!;
  const address = joinAddress(`10.1.${index >> 8}.${index & 255}`, 5000)!;
  return { id, address, epoch: 5, incarnation: 5, hasLeft: false, tags: {}, secrets: [] };
}

describe("anti-entropy of member lists", () => {
  seededRuns("anti-entropy makes two directories equal, whatever differs", 7, (randomSeed) => {
    const random = seededRandom(randomSeed);
    const pair = new Pair(random);
    const size = [2, 40, 700, 3_000][random.below(4)]!;
    for (let i = 0; i < size; i++) {
      const record = recordOf(random, i);
      const newer = { ...record, incarnation: 6 + random.below(3) };
      const dice = random.below(10);
      if (dice !== 0) pair.tables[0].put(pair.now, dice === 1 ? newer : record);
      if (dice !== 2) pair.tables[1].put(pair.now, dice === 3 ? newer : record);
      if (dice === 4) for (const table of pair.tables) table.markDead(pair.now, record, []);
    }
    // One side may know nothing at all: a newcomer.
    pair.compare();
    expect(pair.areEqual).toBe(true);
  });

  test("anti-entropy costs one digest when nothing differs", () => {
    const random = seededRandom(1);
    const pair = new Pair(random);
    for (let i = 0; i < 500; i++) {
      const record = recordOf(random, i);
      for (const table of pair.tables) table.put(pair.now, record);
    }
    pair.compare();
    expect(pair.said.map(({ type }) => type)).toEqual(["summary"]);
    expect(encodeNative(pair.said[0]!).length).toBeLessThan(24);
  });

  test("anti-entropy sends a newcomer everything at once, in frames within the size limit", () => {
    const random = seededRandom(1);
    const pair = new Pair(random);
    for (let i = 0; i < 3_000; i++)
      pair.tables[1].put(pair.now, { ...recordOf(random, i), tags: { role: "x".repeat(200) } });
    pair.tables[0].put(pair.now, recordOf(random, 9_999));
    pair.compare();
    expect(pair.tables[0].present).toBe(3_001);
    expect(new Set(pair.said.map(({ type }) => type))).toEqual(new Set(["summary", "news"]));
  });

  test("anti-entropy repairs one difference among a thousand entries without sending them all", () => {
    const random = seededRandom(1);
    const pair = new Pair(random);
    for (let i = 0; i < 1_000; i++) {
      const record = recordOf(random, i);
      pair.tables[0].put(pair.now, record);
      pair.tables[1].put(pair.now, i === 500 ? { ...record, incarnation: 9 } : record);
    }
    pair.compare();
    expect(pair.areEqual).toBe(true);
    const bytes = pair.said.reduce((sum, message) => sum + encodeNative(message).length, 0);
    expect(bytes).toBeLessThan(1_600);
  });
});
