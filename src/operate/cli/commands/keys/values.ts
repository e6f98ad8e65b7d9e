/** `hearsay keys get`, `set`, `delete` and `list`. */
import { checkedStoreKey, type KeyText, type StoreClient } from "../../../../durable/keys/internal.ts";
import { titleOf } from "../../../../durable/queue/internal.ts";
import { printable } from "../../../../peer/observe/format.ts";
import { exitFailed, exitFine } from "../../exit-codes.ts";
import { Failure, orUsageFailure, usageFailure } from "../../failure.ts";
import type { ObserverOptions } from "../../observer.ts";
import { printableJsonText } from "../../terminal/escapes.ts";
import type { Output } from "../../terminal/output.ts";
import { wholeInput } from "../../terminal/whole-input.ts";
import { withObserverStore } from "./observer-store.ts";
import { runStoreList } from "./stores.ts";
import { decodedText, storedJson } from "./value-text.ts";

/** The flags of the commands that change a key. `ttl` is in milliseconds. */
export interface WriteOptions extends ObserverOptions {
  readonly ifVersion?: number;
  readonly text?: boolean;
  readonly ttl?: number;
}

/** Prints a key's value. Throws a {@link Failure} if the key is absent. */
export function runGet(name: string, key: string, options: ObserverOptions): Promise<number> {
  checkedStoreKey(key);
  const work = async (store: StoreClient, output: Output): Promise<number> => {
    const found = await store.read(key, { waitMs: options.timeout });
    if (found.text === undefined) throw absence(store, key, output);
    output.line(printableJsonText(found.text));
    printFields(key, found, output);
    return exitFine;
  };
  return withObserverStore(name, options, work, "read");
}

/** Writes a key, and prints its version. Throws a {@link Failure} if `--if-version` does not match. */
export async function runSet(name: string, key: string, given: string, options: WriteOptions): Promise<number> {
  checkedStoreKey(key);
  const { ifVersion, ttl: ttlMs, timeout: waitMs } = options;
  const bytes = given === "-" ? await wholeInput() : undefined;
  const value = bytes === undefined ? given : orUsageFailure("cannot read standard input", () => decodedText(bytes));
  const text = options.text ? JSON.stringify(value) : storedJson(value);
  const work = async (store: StoreClient, output: Output): Promise<number> => {
    const version = await store.write(key, text, { ifVersion, ttlMs, waitMs });
    if (version === undefined) throw mismatch(key, ifVersion!, output);
    output.line(String(version));
    output.jsonLine({ key, version });
    return exitFine;
  };
  return withObserverStore(name, options, work, "add");
}

/** Deletes a key. Throws a {@link Failure} if it is absent, or `--if-version` does not match. */
export function runDelete(name: string, key: string, options: WriteOptions): Promise<number> {
  checkedStoreKey(key);
  const { ifVersion, timeout: waitMs } = options;
  return withObserverStore(name, options, async (store, output) => {
    const existed = await store.delete(key, { ifVersion, waitMs });
    if (existed === undefined) throw mismatch(key, ifVersion!, output);
    if (!existed) throw absence(store, key, output);
    output.note(`Deleted the key ${key}`);
    output.jsonLine({ key, done: true });
    return exitFine;
  });
}

/** Prints the keys of a store as they are fetched, or the stores if there is no name. Resolves with the exit code. */
export function runList(
  name: string | undefined,
  prefix: string | undefined,
  options: ObserverOptions & { readonly limit?: number },
): Promise<number> {
  if (name === undefined && options.limit !== undefined) throw usageFailure("--limit needs the name of a store");
  if (name === undefined) return runStoreList(options);
  const work = async (store: StoreClient, output: Output): Promise<number> => {
    let printed = 0;
    for await (const found of store.list({ prefix, waitMs: options.timeout })) {
      if (output.json) printFields(found.key, found, output);
      else output.line(`${printable(found.key)}  ${printableJsonText(found.text)}`);
      if (++printed === options.limit) break;
      await output.waitForDrain();
    }
    if (printed === 0) output.note(prefix ? `No key begins with ${prefix}` : "No keys");
    return exitFine;
  };
  return withObserverStore(name, options, work, "read");
}

function printFields(key: string, { text, version, ttlMs }: KeyText, output: Output): void {
  if (output.json) output.jsonLine({ key, value: JSON.parse(text!), version, ttlMs });
}

function absence({ queue }: StoreClient, key: string, output: Output): Failure {
  return refusal("no-key", `${titleOf(queue.name)} has no key ${JSON.stringify(key)}`, output);
}

function mismatch(key: string, version: number, output: Output): Failure {
  const state = version === 0 ? "exists" : `does not have the version ${version}`;
  return refusal("other-version", `the key ${JSON.stringify(key)} ${state}, so it is unchanged`, output);
}

function refusal(error: string, message: string, output: Output): Failure {
  output.jsonLine({ error, message });
  return new Failure(message, exitFailed);
}
