import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

setFlagsFromString("--expose-gc");

/** Runs a full garbage collection. */
export const collectGarbage = runInNewContext("gc") as () => void;

/** How many of these objects something still refers to. */
export async function survivorsOf(references: readonly WeakRef<object>[]): Promise<number> {
  // A `WeakRef` keeps its target until the current task ends.
  await new Promise((resolve) => setImmediate(resolve));
  collectGarbage();
  return references.filter((one) => one.deref() !== undefined).length;
}
