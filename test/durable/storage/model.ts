/** Makes random calls of a storage, and knows which contents it may have after a crash. */
import { isDeepStrictEqual } from "node:util";
import { expect } from "vitest";
import type { Entry } from "../../../src/durable/raft/types.ts";
import { MemoryVolume } from "../../../src/durable/storage/memory-volume.ts";
import type { Storage } from "../../../src/durable/storage/types.ts";
import type { Random } from "../../../src/protocol/core/random.ts";
import { baseAt, bytesOf, install, rowsOf, store, sync } from "./support.ts";

/** The content of a log after some change. Each entry becomes a row with its name, so compacted ones are listed too. */
interface State {
  readonly term: number;
  readonly vote: string | undefined;
  readonly label: string | undefined;
  readonly baseIndex: number;
  readonly entries: readonly { readonly term: number; readonly name: string; readonly bytes: number }[];
}

/** How much must be left after a crash: a position in the list of states, and an applied index. */
interface Floor {
  state: number;
  applied: number;
}

export class Model {
  readonly #random: Random;
  readonly #largeBytes: number;
  #states: State[] = [{ term: 0, vote: undefined, label: undefined, baseIndex: 0, entries: [] }];
  #written: Floor = { state: 0, applied: 0 };
  #synced: Floor = { state: 0, applied: 0 };
  /** The last state that a sync must make durable. A compaction or a lazy label needs no sync of its own. */
  #needed = 0;
  #names = 0;

  /** @param largeBytes - the size of a large entry, a few of which should fill a segment */
  constructor(random: Random, largeBytes: number) {
    this.#random = random;
    this.#largeBytes = largeBytes;
  }

  /** Makes one call. `isCounted` says afterwards whether its promises hold, as they don't for the write of a fenced holder. */
  async step(storage: Storage, isCounted = () => true): Promise<void> {
    const random = this.#random;
    const { log, appliedIndex } = storage;
    const state = this.#states.at(-1)!;
    const between = (from: number, to: number) => from + random.below(to - from + 1);
    const choice = random.below(20);
    if (choice < 6) {
      const after = random.below(4) === 0 ? between(appliedIndex, log.lastIndex) : log.lastIndex;
      const entries = this.#newEntries(random.below(4), state.term);
      this.#change({ entries: [...state.entries.slice(0, after), ...entries] });
      log.append(after, entries.map(encode));
    } else if (choice < 7) {
      const { term, vote } = this.#change({ term: state.term + 1, vote: random.below(2) === 0 ? undefined : "a" });
      log.saveVote(term, vote);
    } else if (choice < 8) {
      const isLazy = this.#names % 2 === 0;
      storage.setLabel(this.#change({ label: `label ${++this.#names}` }, isLazy).label!, isLazy);
    } else if (choice < 10) {
      storage.write();
      if (isCounted()) this.#written.state = this.#states.length - 1;
    } else if (choice < 12) {
      await sync(storage);
      this.#written.state = this.#states.length - 1;
      this.#synced.state = this.#needed;
    } else if (choice < 16) {
      const index = between(appliedIndex, log.lastIndex);
      storage.sql.exec("create table if not exists rows (text)");
      for (const { name } of state.entries.slice(appliedIndex, index))
        storage.sql.prepare("insert into rows values (?)").run(name);
      if (random.below(5) === 0) return storage.rollback();
      storage.commit(index);
      if (isCounted()) this.#written.applied = index;
    } else if (choice < 19) {
      this.#synced.applied = storage.checkpoint(random.below(2) === 0);
      log.compact(this.#change({ baseIndex: between(state.baseIndex, this.#synced.applied) }, true).baseIndex);
    } else {
      const entries = [...state.entries.slice(0, appliedIndex), ...this.#newEntries(between(1, 3), state.term)];
      const sender = await new MemoryVolume().open();
      store(sender, ...entries.map(({ name }) => name));
      this.#change({ entries, baseIndex: entries.length });
      install(storage, bytesOf(sender.openSnapshot()), baseAt(entries.length, state.term));
      this.#written = { state: this.#states.length - 1, applied: entries.length };
      this.#synced = { ...this.#written };
    }
  }

  /** Notes that what was only written may be gone. */
  losePower(): void {
    this.#written = { ...this.#synced };
  }

  /** Checks storage that has just been opened, and goes on from its content. */
  adopt(storage: Storage): void {
    const state = this.check(storage);
    this.#states = [state];
    this.#needed = 0;
    this.#written = { state: 0, applied: storage.appliedIndex };
    this.#synced = { ...this.#written };
  }

  /** Checks that storage has all changes up to some point, each whole, and a database that fits them. */
  check(storage: Storage): State {
    const { log, label, appliedIndex } = storage;
    const entries = log.read(log.base.index, Number.POSITIVE_INFINITY).map(decode);
    const found = { term: log.term, vote: log.vote, label, baseIndex: log.base.index, entries };
    const allowed = this.#states.slice(this.#written.state);
    const visible = allowed.map((state) => ({ ...state, entries: state.entries.slice(state.baseIndex) }));
    const rows = rowsOf(storage);
    const namesOf = (state: State) => state.entries.slice(0, appliedIndex).map(({ name }) => name);
    expect(visible).toContainEqual(found);
    const state = allowed.findLast((each, at) => isDeepStrictEqual([visible[at], namesOf(each)], [found, rows]));
    expect(state, `the rows ${rows} are not those of the entries up to ${appliedIndex}`).toBeDefined();
    expect(appliedIndex).toBeGreaterThanOrEqual(Math.max(this.#written.applied, log.base.index));
    expect(appliedIndex).toBeLessThanOrEqual(log.lastIndex);
    return state!;
  }

  #change(change: Partial<State>, isLazy = false): State {
    const before = this.#states.at(-1)!;
    this.#states.push({ ...before, ...change });
    if (!isLazy && !isDeepStrictEqual(before, this.#states.at(-1))) this.#needed = this.#states.length - 1;
    return this.#states.at(-1)!;
  }

  #newEntries(count: number, term: number): State["entries"] {
    const sizeOf = () => (this.#random.below(5) === 0 ? this.#largeBytes : 10 + this.#random.below(600));
    return Array.from({ length: count }, () => ({ term, name: `${++this.#names}`, bytes: sizeOf() }));
  }
}

function encode({ term, name, bytes }: State["entries"][number]): Entry {
  return { term, data: Buffer.alloc(bytes, `${name} `) };
}

function decode({ term, data }: Entry): State["entries"][number] {
  const entry = { term, name: Buffer.from(data!.subarray(0, 10)).toString().split(" ")[0]!, bytes: data!.length };
  return Buffer.compare(encode(entry).data!, data!) === 0 ? entry : { ...entry, name: "garbled" };
}
