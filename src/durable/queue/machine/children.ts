/** The rows in which a parent stores its children. The parent's own row has their counts. */
import { checksumOf } from "../../storage/damage.ts";
import { type Child, type ChildState, childStates, type JobAddress } from "../model/flows.ts";
import { asBuffer } from "../protocol/codec.ts";
import type { Job } from "./job.ts";
import { mustMatch, type Statements } from "./tables.ts";

/** A child with its place among those in the same state. */
export interface StoredChild extends Child {
  readonly turn: number;
}

interface Row {
  readonly name: string;
  readonly state: number;
  readonly turn: number;
  readonly checksum: number;
  readonly value: Uint8Array;
}

/** The key of a child's row within its parent. */
export const childNameOf = ({ queue, job }: JobAddress): string => JSON.stringify([queue, job]);

/** What a child counts toward `maxBytes` of its parent's queue. It has a row and two index entries of its own. */
export function childBytes(child: JobAddress & Partial<Child>): number {
  return 64 + 2 * Buffer.byteLength(childNameOf(child)) + Buffer.byteLength(child.value ?? "");
}

/** The number of a job's children in one state. Default: in all. */
export function countChildren({ children }: Job, state?: ChildState): number {
  if (children === undefined) return 0;
  return state === undefined ? children.reduce((sum, count) => sum + count) : children[childStates.indexOf(state)]!;
}

/** Reads and writes the children of the jobs of all queues. A job must be out of its list while its children change. */
export class Children {
  readonly #statements: Statements;

  constructor(statements: Statements) {
    this.#statements = statements;
  }

  get(parent: Job, address: JobAddress): StoredChild | undefined {
    return parent.children && decode(parent, this.#statements.child.get(parent.id, childNameOf(address)));
  }

  /** The children in a state that follow a turn. Each is read when it is needed, so they may be changed meanwhile. */
  *inState(parent: Job, state: ChildState, after = 0, offset = 0): Iterable<StoredChild> {
    const code = childStates.indexOf(state);
    for (let [turn, skipped] = [after, offset]; countChildren(parent, state) > 0; skipped = 0) {
      const child = decode(parent, this.#statements.childInState.get(parent.id, code, turn, skipped));
      if (child === undefined) return;
      turn = child.turn;
      yield child;
    }
  }

  /** The row whose name follows this one, for {@link read}. That order does not change with the children's states. */
  rowAfter(parent: Job, name: string): { readonly name: string } | undefined {
    return parent.children && (this.#statements.childAfter.get(parent.id, name) as Row | undefined);
  }

  read(parent: Job, row: object): StoredChild {
    return decode(parent, row)!;
  }

  /** @param old - what {@link get} returns for that child */
  put(parent: Job, child: StoredChild, old: StoredChild | undefined): void {
    // Some runtimes bind an empty array as null, so a value begins with a space.
    const value = Buffer.from(` ${child.value}`);
    const columns = [parent.id, childNameOf(child), childStates.indexOf(child.state), child.turn] as const;
    this.#statements.putChild.run(...columns, checksumOf(...columns, value), value);
    if (old !== undefined) count(parent, old, -1);
    count(parent, child, 1);
  }

  drop(parent: Job, child: StoredChild): void {
    this.#statements.dropChild.run(parent.id, childNameOf(child));
    count(parent, child, -1);
  }

  /** Deletes the rows of a job that is deleted. */
  dropAll(parent: Job): void {
    if (countChildren(parent) > 0) this.#statements.dropChildren.run(parent.id);
  }
}

function count(parent: Job, child: Child, sign: 1 | -1): void {
  parent.children ??= childStates.map(() => 0);
  parent.children[childStates.indexOf(child.state)]! += sign;
  parent.childBytes += sign * childBytes(child);
}

function decode({ id }: Job, row: object | undefined): StoredChild | undefined {
  if (row === undefined) return undefined;
  const { name, state, turn, checksum, value } = row as Row;
  mustMatch("a child of a job", checksum, id, name, state, turn, value);
  const [queue, job] = JSON.parse(name);
  return { queue, job, state: childStates[state]!, turn, value: asBuffer(value).toString("utf8", 1) };
}
