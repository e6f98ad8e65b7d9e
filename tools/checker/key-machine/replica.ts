/** A replica that applies a given log to one state machine, on a database in memory. */
import { ReplicatedState } from "../../../src/durable/deployment/replicated-state.ts";
import type { Service, StateMachine } from "../../../src/durable/deployment/service.ts";
import type { KeyMachine } from "../../../src/durable/keys/machine/key-machine.ts";
import { keyService } from "../../../src/durable/keys/server/key-server.ts";
import type { Base } from "../../../src/durable/raft/types.ts";
import { MemoryVolume } from "../../../src/durable/storage/memory-volume.ts";
import type { Storage } from "../../../src/durable/storage/types.ts";

const baseAt = (index: number): Base => ({ index, term: 1, members: { voters: ["a"], learners: [] } });

/** It saves, restarts and takes snapshots only when it is told to. */
export class Replica<Machine extends StateMachine = KeyMachine> {
  /** What the changes of the last applied entry have given. */
  outcomes: readonly unknown[] = [];
  storage: Storage;
  state: ReplicatedState;
  /** The errors of the commands that have thrown. */
  readonly faults: unknown[] = [];
  readonly #volume: MemoryVolume;
  readonly #service: Service;

  /** @param service - default: that of stores */
  static async open<Machine extends StateMachine = KeyMachine>(service?: Service<Machine>): Promise<Replica<Machine>> {
    const volume = new MemoryVolume();
    const storage = await volume.open();
    storage.begin(baseAt(0));
    return new Replica(volume, storage, { ...((service ?? keyService) as Service), owns: () => true });
  }

  private constructor(volume: MemoryVolume, storage: Storage, service: Service) {
    this.#service = service;
    this.#volume = volume;
    this.storage = storage;
    this.state = this.#newState();
  }

  get machine(): Machine {
    return this.state.serviceOf("")[1] as Machine;
  }

  /** Applies entries up to this index. @param log - the data of the entry with index 1 comes first */
  applyUpTo(log: readonly Uint8Array[], index: number): void {
    const { lastIndex } = this.storage.log;
    const entries = log.slice(lastIndex, index).map((data) => ({ term: 1, data }));
    if (entries.length > 0) this.storage.log.append(lastIndex, entries);
    while (this.state.appliedIndex < index) this.state.applySome(index);
  }

  save(): void {
    this.storage.sync(() => {});
    this.state.commit();
  }

  /** Loses all that was not saved. */
  async restart(): Promise<void> {
    this.storage.sync(() => {});
    this.storage.close();
    this.storage = await this.#volume.open();
    this.state = this.#newState();
  }

  /** Replaces the database with that of the other, which saves first. */
  install(other: Replica<Machine>): void {
    other.save();
    const snapshot = other.storage.openSnapshot();
    const draft = this.storage.draftSnapshot();
    for (let offset = 0; offset < snapshot.bytes;) {
      const chunk = snapshot.read(offset, 65_536);
      draft.append(chunk);
      offset += chunk.length;
    }
    draft.install(baseAt(snapshot.appliedIndex));
    snapshot.close();
    this.state = this.#newState();
  }

  /** All rows of all tables, sorted. It saves first. */
  dump(): Record<string, unknown[]> {
    const { sql } = this.storage;
    this.save();
    const tables = sql.prepare("select name from sqlite_schema where type = 'table' and name != 'applied_entry'").all();
    const rowsOf = (table: unknown): unknown[] => {
      const columns = sql.prepare(`pragma table_info(${table})`).all();
      return sql.prepare(`select * from ${table} order by ${columns.map((_, at) => at + 1).join()}`).all();
    };
    return Object.fromEntries(tables.map(({ name }) => [name, rowsOf(name)]));
  }

  close(): void {
    this.storage.close();
    this.#volume.clear();
  }

  #newState(): ReplicatedState {
    return new ReplicatedState(this.storage, [this.#service], {
      onFault: (error) => void this.faults.push(error),
      onApplied: (_index, _entry, outcomes) => {
        this.outcomes = outcomes;
      },
    });
  }
}
