/** The network interfaces of this machine. Listing them needs a free file descriptor, and sandboxes may forbid it. */
import { networkInterfaces } from "node:os";

/** Addresses by the name of their interface. */
export type Interfaces = ReturnType<typeof networkInterfaces>;

let lastKnown: Interfaces | undefined;

/** The current list, or else the last one that could be read. Undefined if none ever could. Never throws. */
export function knownInterfaces(): Interfaces | undefined {
  try {
    lastKnown = networkInterfaces();
  } catch {
    // Keep the last list, because a failure to read it does not mean that an address is gone.
  }
  return lastKnown;
}
