/**
 * What a store must answer, as plainly as possible: maps of keys and locks, from which a key vanishes at its expiry.
 * It takes each new version from the answer, and checks only the rules for versions.
 */
import assert from "node:assert/strict";
import type { Restore, Upkeep } from "../../../src/durable/keys/machine/changes.ts";
import type { RawValueRecord } from "../../../src/durable/queue/model/key-records.ts";
import type { ArgsOf, Command, CommandResult } from "../../../src/durable/queue/protocol/commands.ts";

/** A key as callers see it. */
export interface ModelKey {
  readonly value: string;
  readonly version: number;
  readonly expiresAt: number;
}

interface ModelLock {
  readonly claim: string;
  readonly token: number;
  readonly ttlMs: number;
  readonly leftMs: number;
}

type Write = ArgsOf<"incrementKey">;

const textOf = ({ value }: RawValueRecord): string => Buffer.from(value).toString();

/** What a key takes of `maxBytes`. */
export function bytesOf(key: string, value: string | undefined): number {
  return value === undefined ? 0 : 160 + Buffer.byteLength(key + value);
}

/** One store. Each method throws if the state machine has answered otherwise. */
export class Model {
  readonly keys = new Map<string, ModelKey>();
  readonly locks = new Map<string, ModelLock>();
  maxBytes: number | undefined;
  /** Whether the deployment has so little space that any write may be refused that adds bytes. */
  isShortOfSpace = false;
  highest = 0;
  readonly #isExempt: boolean;
  #now = 0;

  /** @param isExempt - whether it is a store of elections, which is never full */
  constructor(isExempt: boolean) {
    this.#isExempt = isExempt;
  }

  advance(now: number): void {
    this.#now = now;
    for (const [key, { expiresAt }] of this.keys) if (expiresAt !== 0 && expiresAt <= now) this.keys.delete(key);
  }

  /** @param stored - the names of the keys that the state machine has afterwards */
  run({ name, args, records = [] }: Command, result: CommandResult, isBehind: boolean, stored: () => string[]): void {
    const values = records as RawValueRecord[];
    if (name === "setKey") this.#set(args as Write, values[0]!, result);
    else if (name === "incrementKey") this.#increment(args as Write, result);
    else if (name === "deleteKey") this.#delete(args as Write, result);
    else if (name === "importKeys") this.#import(args as ArgsOf<"importKeys">, values, result);
    else if (name === "takeLock") this.#take(args as ArgsOf<"takeLock">, isBehind, result);
    else if (name === "releaseLock") this.#release(args as ArgsOf<"releaseLock">);
    else this.#erase(result, stored);
  }

  keepUp({ leases }: Upkeep): void {
    for (const [name, token, leftMs] of leases) {
      const lock = this.locks.get(name);
      if (lock?.token === token && leftMs === 0) this.locks.delete(name);
      else if (lock?.token === token) this.locks.set(name, { ...lock, leftMs });
    }
  }

  restore({ floor, onlyMissing, locks = [], records }: Restore): void {
    this.highest = Math.max(this.highest, floor);
    for (const record of records) {
      const { key, version, expiresAt } = record;
      const old = this.keys.get(key);
      const replaces = old === undefined || (!onlyMissing && old.version < version);
      if (replaces && (expiresAt === 0 || expiresAt > this.#now))
        this.keys.set(key, { value: textOf(record), version, expiresAt });
    }
    for (const { name, claim, token, ttlMs } of locks)
      if (!this.locks.has(name)) this.locks.set(name, { claim, token, ttlMs, leftMs: ttlMs });
  }

  /** Fills in the versions that no answer has named. */
  learnVersions(versionOf: (key: string) => number | undefined): void {
    for (const [key, one] of this.keys) {
      if (one.version > 0) continue;
      const version = versionOf(key) ?? 0;
      assert.ok(version > -one.version, `the version of ${key} has not risen`);
      this.keys.set(key, { ...one, version });
      this.highest = Math.max(this.highest, version);
    }
  }

  #newVersion(version: unknown): number {
    assert.ok(typeof version === "number" && version > this.highest, `the version ${version} has not risen`);
    assert.ok(version >= 1_000 * this.#now, `the version ${version} is behind the clock`);
    this.highest = version;
    return version;
  }

  /** A version that no answer names is noted as the negative of the one that it must exceed. */
  get #unknownVersion(): number {
    return -Math.max(this.highest, 1_000 * this.#now - 1);
  }

  #matches({ ifVersion }: Write, key: string, result: CommandResult): boolean {
    const version = this.keys.get(key)?.version ?? 0;
    // An earlier command of the same batch has given the key a version that is not known yet.
    if (version < 0 && ifVersion !== undefined && ifVersion > -version) return result.value !== null;
    const matches = ifVersion === undefined || ifVersion === version;
    if (!matches) assert.deepEqual(result, { value: null }, "a write has ignored its ifVersion");
    return matches;
  }

  #isTaken(key: string, value: string, isRefused: boolean): boolean {
    const growth = bytesOf(key, value) - bytesOf(key, this.keys.get(key)?.value);
    const total = this.keys.entries().reduce((sum, [name, one]) => sum + bytesOf(name, one.value), growth);
    const mayRefuse = growth > 0 && !this.#isExempt;
    if (mayRefuse && total > (this.maxBytes ?? total)) assert.ok(isRefused, "a full store has taken a write");
    else if (!mayRefuse || !this.isShortOfSpace) assert.ok(!isRefused, "a write that fits is refused");
    return !isRefused;
  }

  #expiryIn(ttlMs: number | undefined): number {
    return ttlMs ? this.#now + ttlMs : 0;
  }

  #set(args: Write, record: RawValueRecord, result: CommandResult): void {
    const [key, value] = [record.key, textOf(record)];
    if (!this.#matches(args, key, result) || !this.#isTaken(key, value, result.refusal === "busy")) return;
    this.keys.set(key, { value, version: this.#newVersion(result.value), expiresAt: this.#expiryIn(args.ttlMs) });
  }

  #increment(args: Write, result: CommandResult): void {
    const { key, by, ttlMs } = args;
    if (!this.#matches(args, key, result)) return;
    const old = this.keys.get(key);
    const before = old === undefined ? 0 : JSON.parse(old.value);
    if (typeof before !== "number") assert.equal(result.refusal, "bad-option");
    else if (this.#isTaken(key, `${before + by}`, result.refusal === "busy")) {
      assert.equal(result.value, before + by, "an increment has the wrong sum");
      const expiresAt = old?.expiresAt ?? this.#expiryIn(ttlMs);
      this.keys.set(key, { value: `${before + by}`, version: this.#unknownVersion, expiresAt });
    }
  }

  #delete(args: Write, result: CommandResult): void {
    if (this.#matches(args, args.key, result)) assert.equal(result.value, this.keys.delete(args.key));
  }

  #import(args: ArgsOf<"importKeys">, records: readonly RawValueRecord[], result: CommandResult): void {
    const { imported, whyFull } = result.value as { imported: Record<string, number>; whyFull?: string };
    const counts = { written: 0, present: 0, differing: 0 };
    const done = Object.values(imported).reduce((sum, count) => sum + count);
    this.highest = Math.max(this.highest, args.floor);
    for (const [at, record] of records.entries()) {
      const [key, value] = [record.key, textOf(record)];
      const old = this.keys.get(key);
      if (old !== undefined && (old.value === value || !args.overwrites)) {
        counts[old.value === value ? "present" : "differing"]++;
        if (old.version > 0 && old.version < record.version)
          this.keys.set(key, { ...old, version: this.#unknownVersion });
      } else if (this.#isTaken(key, value, at === done && whyFull !== undefined)) {
        counts.written++;
        this.keys.set(key, { value, version: this.#unknownVersion, expiresAt: this.#expiryIn(record.expiresAt) });
      } else break;
    }
    assert.deepEqual(imported, counts);
  }

  #take({ name, claim, ttlMs }: ArgsOf<"takeLock">, isBehind: boolean, result: CommandResult): void {
    const { token } = result.value as { token?: number };
    const held = this.locks.get(name);
    if (held?.claim === claim) {
      assert.equal(token, held.token, "a holder has got another token");
      this.locks.set(name, { ...held, leftMs: held.ttlMs });
    } else if (held !== undefined || isBehind) assert.equal(token, undefined, "a lock has gone to the wrong caller");
    else this.locks.set(name, { claim, token: this.#newVersion(token), ttlMs, leftMs: ttlMs });
  }

  #release({ name, claim }: ArgsOf<"releaseLock">): void {
    if (this.locks.get(name)?.claim === claim) this.locks.delete(name);
  }

  #erase(result: CommandResult, stored: () => string[]): void {
    assert.equal(result.refusal, this.locks.size > 0 ? "claimed" : undefined, "a held lock must stop a deletion");
    if (result.refusal !== undefined) return;
    const left = new Set(result.value ? stored() : []);
    for (const key of this.keys.keys()) if (!left.has(key)) this.keys.delete(key);
  }
}
