/** What a process can find out about its machine. Sandboxes hide some of it, and nothing here throws or prompts. */

import { readFileSync, readlinkSync } from "node:fs";
import { hostname } from "node:os";
import { mayReadProc } from "../../api/js-runtime.ts";
import { mayReadHostName, mayReadSystemFiles } from "./permissions.ts";

let id: string | undefined;

/** The name of this host or container. Empty if it is hidden. */
export function hostName(): string {
  return mayReadHostName() ? hostname() : "";
}

/**
 * Identifies the running kernel, because local sockets only connect processes that share a kernel. Containers have host
 * names of their own, so on Linux this is the boot ID, which changes at each reboot. Empty if it is hidden.
 */
export function machineId(): string {
  id ??=
    process.platform === "linux"
      ? fromProc(() => readFileSync("/proc/sys/kernel/random/boot_id", "latin1").trim())
      : hostName();
  return id;
}

/** Identifies the network namespace. Empty where the system has none, or hides it. */
export function networkNamespace(): string {
  return fromProc(() => readlinkSync("/proc/self/ns/net"));
}

/** The text of a file under /proc or /sys. Empty if it is missing or hidden. */
export function readSystemFile(path: string): string {
  try {
    return process.platform === "linux" && mayReadSystemFiles() ? readFileSync(path, "utf8") : "";
  } catch {
    return "";
  }
}

function fromProc(read: () => string): string {
  try {
    return mayReadProc ? read() : "";
  } catch {
    return "";
  }
}
