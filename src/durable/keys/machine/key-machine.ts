/** The state machine of all stores of a deployment. Its heap holds one row for each store, and no key or lock. */
import type { EntryContext, Resource, StateMachine } from "../../deployment/service.ts";
import { applyBatch, type ReplyLimits } from "../../queue/machine/batches.ts";
import type { RawValueRecord } from "../../queue/model/key-records.ts";
import { pageMaxBytes } from "../../queue/model/pages.ts";
import type { CommandResult, Handlers } from "../../queue/protocol/commands.ts";
import type { Sql } from "../../storage/types.ts";
import { decodeChange, type KeyChange, type KeyOutcome } from "./changes.ts";
import { commandsOf, keepUp, restore } from "./commands.ts";
import { StoreWriter } from "./store-writer.ts";
import { createTables, type StoreRow, Tables } from "./tables.ts";
import { transact } from "./transactions.ts";
import { Views } from "./views.ts";
import { WriteOrder } from "./write-order.ts";

/**
 * A change carries no limits for its reply. A batch takes at most half of what its sender can receive, and no result of
 * a write is twice as large as its command.
 */
const replyLimits: ReplyLimits = { jobMaxBytes: Number.POSITIVE_INFINITY, pageBytes: pageMaxBytes };

/** Applies the changes of stores. Servers read its {@link tables}, and never write them. */
export class KeyMachine implements StateMachine<KeyChange, KeyOutcome> {
  readonly tables: Tables;
  readonly views: Views;
  readonly order: WriteOrder;
  /** The stores that have had a change since the last save, by the IDs of their resources. */
  readonly #changed = new Map<number, StoreRow>();

  constructor(sql: Sql) {
    createTables(sql);
    this.tables = new Tables(sql);
    this.views = new Views(sql, this.tables);
    this.order = new WriteOrder(sql);
  }

  stateOf(store: number): Readonly<StoreRow> {
    return this.#changed.get(store) ?? this.tables.store(store);
  }

  decode(bytes: Uint8Array): KeyChange {
    const change = decodeChange(bytes);
    if (change === undefined) throw new Error("the change of a store is malformed");
    return change;
  }

  apply(resource: Resource, change: KeyChange, context: EntryContext): KeyOutcome {
    const state = this.#changed.getOrInsertComputed(resource.id, (id) => this.tables.store(id));
    const store = new StoreWriter(this, resource, state, context.now);
    let results: readonly CommandResult[] = [];
    switch (change.op) {
      case "commands": {
        const transactions: Handlers<"transact"> = {
          transact: (args, { records }) =>
            transact(store, context, change.shortages ?? [], args, records as RawValueRecord[]),
        };
        results = applyBatch(
          change,
          Object.assign(commandsOf(store, change.behind), transactions),
          replyLimits,
          context,
        );
        break;
      }
      case "upkeep":
        keepUp(store, change);
        break;
      case "restore":
        this.views.closeAll(resource.id);
        restore(store, change);
        break;
      default:
        throw new Error(`a store does not know the change ${(change as KeyChange).op}`);
    }
    return { now: store.now, results, firstExpiry: store.firstExpiry };
  }

  isErased({ id }: Resource): boolean {
    return this.stateOf(id).isErased;
  }

  drop({ id }: Resource): void {
    this.#changed.delete(id);
    this.tables.deleteStore(id);
    this.order.drop(id);
  }

  save(): void {
    for (const [store, state] of this.#changed) this.tables.putStore(store, state);
    for (const store of this.#changed.keys()) this.order.save(store);
    this.#changed.clear();
    this.views.tidy();
  }

  reload(): void {
    this.#changed.clear();
    this.order.reload();
  }
}
