/** Bugs that the fuzzer of the state machine of stores must find. Each drops one rule. */
import type { Edit } from "../edits.ts";

/** A change to the sources, and what the fuzzer says about it. */
export interface KeyMachineBug {
  readonly reports: RegExp;
  /** A random seed that reveals it. */
  readonly foundBy: number;
  readonly edits: readonly Edit[];
}

function bug(reports: RegExp, foundBy: number, file: string, from: string, to: string): KeyMachineBug {
  return { reports, foundBy, edits: [{ file: `src/durable/keys/machine/${file}.ts`, from, to }] };
}

/** The bugs, by name. */
export const keyMachineBugs: Readonly<Record<string, KeyMachineBug>> = {
  "counts-survive-rollback": bug(
    /counts are wrong/,
    1,
    "key-machine",
    "reload(): void {\n    this.#changed.clear();",
    "reload(): void {",
  ),
  "highest-version-unsaved": bug(
    /has not risen/,
    1,
    "key-machine",
    "this.tables.putStore(store, state)",
    "this.tables.putStore(store, { ...state, highest: 0 })",
  ),
  "value-id-from-heap": bug(
    /replicas differ/,
    1,
    "tables",
    "((run.lastValueId.get()!.id as number | null) ?? 0) + 1",
    "(Reflect.set(this, 'id', Math.max(Reflect.get(this, 'id') ?? 0, Number(run.lastValueId.get()!.id)) + 1), Reflect.get(this, 'id'))",
  ),
  "large-value-leaked": bug(/outlived its key/, 1, "tables", "else if (oldId !== 0) run.deleteValue.run(oldId);", ""),
  "keys-sorted-as-utf-8": bug(/keys differ from the model/, 1, "tables", "bytes[i]! += 0x10", "bytes[i]! += 0"),
  "expired-keys-keep-their-space": bug(
    /fits is refused/,
    5,
    "commands",
    "const isSwept = store.deleteExpired();",
    "const isSwept = true;",
  ),
  "elections-refused-when-full": bug(/fits is refused/, 1, "store-writer", "&& holdsLeaders(resource)", "&& false"),
  "late-end-frees-next-holder": bug(
    /locks differ/,
    1,
    "commands",
    "if (held?.token !== token) continue;",
    "if (held === undefined) continue;",
  ),
  "export-misses-deletion": bug(
    /export does not show/,
    1,
    "store-writer",
    "this.#views.preserve(this.id, row, ++this.state.highest);",
    "++this.state.highest;",
  ),
  "export-sees-replay": bug(/export does not show/, 2, "views", " || version <= view.floor", ""),
};
