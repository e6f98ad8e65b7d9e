/**
 * Applies random entries to the state machine of stores. The first replica applies each at once, and is compared with a
 * model. The others lag, save, restart and install snapshots at moments of their own, and must end with the same rows.
 * A command that throws makes every replica roll back to its own last save.
 */
import assert from "node:assert/strict";
import { type EncodedChange, encodeEntry } from "../../../src/durable/deployment/entry.ts";
import { encodeDeploymentChange } from "../../../src/durable/deployment/replicated-state.ts";
import type { Resource } from "../../../src/durable/deployment/service.ts";
import { type KeyChange, type KeyOutcome, proposalOf } from "../../../src/durable/keys/machine/changes.ts";
import { pagesOfStore } from "../../../src/durable/keys/machine/pages.ts";
import type { View } from "../../../src/durable/keys/machine/views.ts";
import type { RawValueRecord } from "../../../src/durable/queue/model/key-records.ts";
import { queueOfStore } from "../../../src/durable/queue/model/store-name.ts";
import { pack } from "../../../src/durable/queue/protocol/batch.ts";
import type { Command, CommandResult } from "../../../src/durable/queue/protocol/commands.ts";
import { Dice } from "../common/dice.ts";
import { bytesOf, Model, type ModelKey } from "./model.ts";
import { Replica } from "./replica.ts";

const names = ["app", "cache", "hearsay/leaders"].map(queueOfStore);
/** JavaScript sorts the last three otherwise than UTF-8 does. */
const keys = ["a", "a\0", "a\0b", "ab", "b", "é", "k".repeat(1_024), "😀", "\ue000", "\uffff"];
const lockNames = ["a", "report", "😀"];
const claims = ["p-1-1/1", "p-1-1/2", "q-1-1/1"];

type Listed = [key: string, state: ModelKey];

const byKey = ([one]: Listed, [other]: Listed): number => (one < other ? -1 : 1);
const listedOf = ({ key, value, version, expiresAt }: RawValueRecord): Listed => [
  key,
  { value: Buffer.from(value).toString(), version, expiresAt },
];

interface Export {
  readonly view: View;
  readonly expected: readonly Listed[];
  readonly found: Listed[];
  after: string | undefined;
}

interface SentBatch {
  readonly name: string;
  readonly change: KeyChange;
  readonly results: readonly CommandResult[];
}

class Run {
  readonly #dice: Dice;
  readonly #first: Replica;
  readonly #others: readonly Replica[];
  readonly #log: Uint8Array[] = [];
  readonly #models = new Map<string, Model>();
  #exports: Export[] = [];
  #lastBatch: SentBatch | undefined;
  #isShortOfSpace = false;
  #commands = 0;
  #now = 1_800_000_000_000;

  constructor(randomSeed: number, [first, ...others]: readonly Replica[]) {
    this.#dice = new Dice(randomSeed);
    this.#first = first!;
    this.#others = others;
    for (const name of names) this.#configure(name, undefined);
  }

  async step(): Promise<void> {
    const dice = this.#dice;
    const name = dice.pick(names);
    this.#now += dice.pick([0, 0, 0, 1, 5, 40]);
    for (const model of this.#models.values()) model.advance(this.#now);
    const action = dice.between(0, 99);
    if (action < 62) this.#sendBatch(name);
    else if (action < 67) this.#resend();
    else if (action < 75) this.#keepUp(name);
    else if (action < 78) this.#restore(name);
    else if (action < 81) this.#configure(name, dice.pick([undefined, undefined, 1_500, 6_000, 120_000]));
    else if (action < 83) this.#setSpace(dice.oneIn(3));
    else if (action < 85) this.#erase(name);
    else if (action < 89) this.#beginExport(name);
    else this.#continueExport();
    if (dice.oneIn(12)) this.#first.save();
    await this.#disturb(dice.pick(this.#others));
  }

  compare(): void {
    const rows = this.#first.dump();
    for (const replica of this.#others) {
      replica.applyUpTo(this.#log, this.#log.length);
      assert.deepEqual(replica.dump(), rows, "the replicas differ");
    }
    const large = (rows.keys as { value_id: number }[]).filter(({ value_id }) => value_id > 0);
    assert.equal(rows.key_values!.length, large.length, "a value has outlived its key");
  }

  async #disturb(replica: Replica): Promise<void> {
    const dice = this.#dice;
    replica.applyUpTo(this.#log, dice.between(replica.state.appliedIndex, this.#log.length));
    if (dice.oneIn(6)) replica.save();
    else if (dice.oneIn(20)) await replica.restart();
    else if (dice.oneIn(30) && this.#log.length > replica.state.appliedIndex) replica.install(this.#first);
  }

  #append(change: EncodedChange): unknown {
    // The clock of a new leader may be behind that of the entries before.
    const now = this.#now === this.#first.state.resources.now ? this.#now - this.#dice.between(0, 50) : this.#now;
    this.#log.push(encodeEntry({ now, wallMs: now, seed: 0 }, [change]));
    this.#first.applyUpTo(this.#log, this.#log.length);
    return this.#first.outcomes[0];
  }

  #propose(name: string, change: KeyChange): KeyOutcome {
    return this.#append({ resource: this.#resource(name).id, bytes: proposalOf(change).bytes }) as KeyOutcome;
  }

  #resource(name: string): Resource {
    return this.#first.state.resources.byName.get(name)!;
  }

  #stored(name: string): Listed[] {
    const pages = pagesOfStore(this.#first.storage.sql, this.#resource(name).id, { pageBytes: 20_000 });
    return [...pages].flatMap(({ records }) => records.map(listedOf));
  }

  #check(name: string): void {
    const model = this.#models.get(name)!;
    const { id, diskBytes } = this.#resource(name);
    const { machine } = this.#first;
    const stored = this.#stored(name);
    const live = stored.filter(([, { expiresAt }]) => expiresAt === 0 || expiresAt > this.#now);
    const found = new Map(live);
    model.learnVersions((key) => found.get(key)?.version);
    assert.deepEqual(live, [...model.keys].sort(byKey), "the keys differ from the model");
    const locks = machine.tables
      .locks(id)
      .map(({ name, claim, token, ttlMs, leftMs }) => [name, { claim, token, ttlMs, leftMs }] as const);
    assert.deepEqual(new Map(locks), model.locks, "the locks differ from the model");
    const { keys, bytes, locks: lockCount } = machine.stateOf(id);
    const sum = stored.reduce((total, [key, { value }]) => total + bytesOf(key, value), 0);
    assert.deepEqual([keys, bytes, lockCount], [stored.length, sum, locks.length], "the counts are wrong");
    assert.equal(diskBytes === 0, stored.length + locks.length === 0, "the used space is wrong");
  }

  #configure(name: string, maxBytes: number | undefined): void {
    this.#append(encodeDeploymentChange({ type: "configure", name, limits: { maxBytes } }));
    const model = this.#models.getOrInsertComputed(name, () => new Model(name.endsWith("leaders")));
    model.maxBytes = maxBytes;
    model.isShortOfSpace = this.#isShortOfSpace;
  }

  #setSpace(isShort: boolean): void {
    const settings = { version: 1, copies: 1, voters: {}, spaceBytes: isShort ? 8_000 : 2 ** 40 };
    this.#append(encodeDeploymentChange({ type: "settings", settings }));
    this.#isShortOfSpace = isShort;
    for (const model of this.#models.values()) model.isShortOfSpace = isShort;
  }

  #record(key: string, version = 0, expiresAt = 0): RawValueRecord {
    const dice = this.#dice;
    const length = dice.pick([0, 3, 850, 900, 5_000]);
    const text = dice.oneIn(2) ? `${dice.between(-5, 5)}` : JSON.stringify("ü".padEnd(length, `${dice.between(0, 9)}`));
    return { type: "rawValue", key, version, expiresAt, value: Buffer.from(text) };
  }

  #command(model: Model, isAlone: boolean): Omit<Command, "number"> {
    const dice = this.#dice;
    const key = dice.pick(keys);
    const version = model.keys.get(key)?.version ?? 0;
    const write = {
      ifVersion: dice.pick([undefined, undefined, undefined, 0, version, version + 1]),
      ttlMs: dice.pick([undefined, undefined, 1, 20, 300]),
    };
    const lock = { name: dice.pick(lockNames), claim: dice.pick(claims) };
    const kind = dice.between(0, 19);
    if (kind < 7) return { name: "setKey", args: write, records: [this.#record(key)] };
    if (kind < 11) return { name: "incrementKey", args: { ...write, key, by: dice.between(-3, 3) } };
    if (kind < 13) return { name: "deleteKey", args: { ifVersion: write.ifVersion, key } };
    if (kind < 15) return { name: "takeLock", args: { ...lock, ttlMs: 8_000, waits: true } };
    if (kind < 18) return { name: "releaseLock", args: lock };
    // The database refuses this expiry, after the command has taken a version and may have stored a value.
    if (kind < 19 || !isAlone) return { name: "setKey", args: { ttlMs: 0.5 }, records: [this.#record("faulty")] };
    const floor = model.highest + dice.pick([0, 7, 5_000_000]);
    const ttlMs = dice.pick([0, 100]);
    // More keys than one change deletes.
    const many = Array.from({ length: dice.oneIn(8) ? 600 : 0 }, (_none, at) => ({
      ...this.#record(`many/${at}`, 0, 100),
      value: Buffer.from("1"),
    }));
    const records = [...keys.filter(() => dice.oneIn(2)).map((one) => this.#record(one, floor, ttlMs)), ...many];
    return { name: "importKeys", args: { floor, overwrites: dice.oneIn(2) }, records };
  }

  #sendBatch(name: string): void {
    const dice = this.#dice;
    const model = this.#models.get(name)!;
    const count = dice.pick([1, 1, 2, 5]);
    this.#run(
      name,
      dice.repeat(count, count, () => this.#command(model, count === 1)),
    );
  }

  #run(name: string, unnumbered: readonly Omit<Command, "number">[]): readonly CommandResult[] {
    const model = this.#models.get(name)!;
    const list = unnumbered.map((one) => ({ ...one, number: ++this.#commands }));
    const behind = list.filter(() => this.#dice.oneIn(5)).map(({ number }) => number);
    const [commands, records] = pack(list);
    const change: KeyChange = { op: "commands", lane: "change", member: name, commands, records, behind };
    const { results } = this.#propose(name, change);
    for (const [at, result] of results.entries()) {
      const command = list[at]!;
      const isFaulty = (command.args as { ttlMs?: number }).ttlMs === 0.5;
      if (isFaulty) assert.match(result.refusal!, /failed|busy/);
      else model.run(command, result, behind.includes(command.number), () => this.#stored(name).map(([key]) => key));
    }
    this.#check(name);
    const isRepeatable = list.some((one) => one.name.endsWith("Lock"));
    this.#lastBatch = results.length === list.length && !isRepeatable ? { name, change, results } : undefined;
    return results;
  }

  #resend(): void {
    if (this.#lastBatch === undefined) return;
    const { name, change, results } = this.#lastBatch;
    assert.equal(JSON.stringify(this.#propose(name, change).results), JSON.stringify(results), "a resend differs");
    this.#check(name);
  }

  #keepUp(name: string): void {
    const dice = this.#dice;
    const model = this.#models.get(name)!;
    const leases = Array.from(
      model.locks,
      ([lock, { token }]) => [lock, dice.oneIn(3) ? token - 1 : token, dice.pick([0, 1, 4_000])] as const,
    );
    this.#propose(name, { op: "upkeep", leases });
    model.keepUp({ op: "upkeep", leases });
    this.#check(name);
  }

  #restore(name: string): void {
    const dice = this.#dice;
    const model = this.#models.get(name)!;
    const floor = Math.max(model.highest, 1_000 * this.#now) + dice.pick([0, 1_000_000]);
    const records = keys
      .filter(() => dice.oneIn(2))
      .map((key) => this.#record(key, dice.pick([1, floor]), dice.pick([0, this.#now, this.#now + 50])));
    const lock = { name: dice.pick(lockNames), claim: dice.pick(claims), token: floor, holder: "p-1-1", ttlMs: 9_000 };
    const change = { op: "restore", floor, onlyMissing: dice.oneIn(2), locks: [lock], records } as const;
    for (let count = dice.between(1, 2); count > 0; count--) this.#propose(name, change);
    model.restore(change);
    this.#check(name);
    // A replay of this entry would end the exports that begin after it.
    this.#first.save();
    this.#exports = this.#exports.filter(({ view }) => view.store !== this.#resource(name).id);
  }

  #erase(name: string): void {
    const [result] = this.#run(name, [{ name: "erase", args: {} }]);
    if (this.#dice.oneIn(2)) return;
    const { id } = this.#resource(name);
    this.#append(encodeDeploymentChange({ type: "drop", name }));
    assert.equal(this.#first.state.resources.byName.has(name), result!.value !== false, "the wrong store is dropped");
    if (result!.value !== false) return;
    this.#models.delete(name);
    this.#configure(name, undefined);
    this.#lastBatch = undefined;
    assert.notEqual(this.#resource(name).id, id);
  }

  #beginExport(name: string): void {
    const { machine } = this.#first;
    const { id } = this.#resource(name);
    const view = machine.views.open(id, machine.stateOf(id).highest, this.#now);
    const expected = [...this.#models.get(name)!.keys].sort(byKey);
    this.#exports.push({ view, expected, found: [], after: undefined });
  }

  #continueExport(): void {
    if (this.#exports.length === 0) return;
    const { views } = this.#first.machine;
    const one = this.#dice.pick(this.#exports);
    const page = views.page(one.view, one.after, this.#dice.pick([1, 1_000, 200_000]))!;
    one.found.push(...page.records.map(listedOf));
    one.after = page.after;
    if (page.after !== undefined) return;
    assert.deepEqual(one.found, one.expected, "an export does not show its moment");
    views.close(one.view);
    this.#exports = this.#exports.filter((other) => other !== one);
  }
}

/** One run. @throws AssertionError as a rejection, if the state machine breaks a rule */
export async function fuzz(randomSeed: number, steps = 400): Promise<void> {
  const replicas = [await Replica.open(), await Replica.open(), await Replica.open()];
  try {
    const run = new Run(randomSeed, replicas);
    for (let step = 1; step <= steps; step++) {
      await run.step();
      if (step % 100 === 0 || step === steps) run.compare();
    }
  } finally {
    for (const replica of replicas) replica.close();
  }
}
