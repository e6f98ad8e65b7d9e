/** Detects the fake timers of test runners. A peer on real sockets hangs while its timers don't advance. */
import { isFake } from "../../api/scheduling/is-fake.ts";
import { warnOnce } from "./process-warning.ts";

let checkedTimeout: unknown;
let checkedImmediate: unknown;

/** Warns once if the global timers are fake. Cheap enough for every call, since tests install them at any time. */
export function warnOfFakeTimers(): void {
  if (setTimeout === checkedTimeout && globalThis.setImmediate === checkedImmediate) return;
  checkedTimeout = setTimeout;
  checkedImmediate = globalThis.setImmediate;
  if (!isFake(checkedTimeout) && !isFake(checkedImmediate)) return;
  warnOnce(
    "fake timers are installed, so calls of a real peer or seed may hang until the fake clock advances. " +
      "Use createTestNetwork(), which runs peers in virtual time, or fake only Date",
  );
}
