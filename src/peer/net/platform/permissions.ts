/**
 * The permission models of Node.js and Deno. Deno throws some denials from its own callbacks, where they can't be
 * caught, so those permissions are checked in advance.
 */
import dns from "node:dns";
import { existsSync } from "node:fs";
import { isIP } from "node:net";

type Permission =
  | { readonly name: "net"; readonly host: string }
  | { readonly name: "read" | "write"; readonly path: string }
  | { readonly name: (typeof permissionNames)[number] }
  | { readonly name: "sys"; readonly kind: string };
type DenoPermissions = Record<"querySync" | "requestSync", (permission: Permission) => { readonly state: string }>;

const permissionNames = ["read", "write", "net", "env", "sys", "run", "ffi"] as const;
const deno = (globalThis as { Deno?: { readonly permissions: DenoPermissions } }).Deno?.permissions;

/** Whether the runtime's permission model caused an error, rather than the operating system. */
export function isDenial(error: unknown): boolean {
  const { code, name } = error as NodeJS.ErrnoException;
  return code === "ERR_ACCESS_DENIED" || name === "NotCapable";
}

/**
 * The error for an address that Deno does not let this process use; otherwise undefined.
 *
 * @param need - for a `required` address, Deno may prompt at a terminal, as it would for the socket itself
 */
export function netDenial(ip: string, port: number, need: "required" | "optional"): Error | undefined {
  // Deno's permissions have no syntax for the zone of a link-local address.
  if (deno === undefined || ip.includes("%")) return undefined;
  const host = ip.includes(":") ? `[${ip}]:${port}` : `${ip}:${port}`;
  if (deno[need === "required" ? "requestSync" : "querySync"]({ name: "net", host }).state === "granted")
    return undefined;
  return Object.assign(new Error(`Deno needs --allow-net for ${host}`), { code: "ERR_ACCESS_DENIED" });
}

/**
 * Whether a file exists that this process may see. Never throws or prompts: either would reveal the path, which may be
 * a secret.
 */
export function isVisibleFile(path: string): boolean {
  try {
    return (deno === undefined || deno.querySync({ name: "read", path }).state === "granted") && existsSync(path);
  } catch {
    return false;
  }
}

/** Whether this process may ask for the size of its memory. Never prompts. */
export function mayReadMemoryLimit(): boolean {
  return deno === undefined || deno.querySync({ name: "sys", kind: "systemMemoryInfo" }).state === "granted";
}

/** Whether this process may ask how much space a disk has. Never prompts. */
export function mayReadFreeSpace(): boolean {
  return deno === undefined || deno.querySync({ name: "sys", kind: "statfs" }).state === "granted";
}

/** Whether this process may try to read /proc and /sys, for which Deno asks for all permissions. Never prompts. */
export function mayReadSystemFiles(): boolean {
  return deno === undefined || permissionNames.every((name) => deno.querySync({ name }).state === "granted");
}

/** Whether this process may ask for the name of its host. Never prompts. */
export function mayReadHostName(): boolean {
  return deno === undefined || deno.querySync({ name: "sys", kind: "hostname" }).state === "granted";
}

/** Whether this process may ask for its user's ID. Never prompts. */
export function mayReadUser(): boolean {
  return deno === undefined || deno.querySync({ name: "sys", kind: "uid" }).state === "granted";
}

/** Whether the runtime lets this process read a path. Never prompts. */
export function mayReadPath(path: string): boolean {
  return mayAccess("read", path);
}

/** Whether the runtime lets this process read and write a path. Never prompts. */
export function mayUsePath(path: string): boolean {
  return mayAccess("read", path) && mayAccess("write", path);
}

function mayAccess(name: "read" | "write", path: string): boolean {
  return deno === undefined
    ? process.permission?.has(`fs.${name}`, path) !== false
    : deno.querySync({ name, path }).state === "granted";
}

/** Rejects if Deno does not let this process listen there. Without a host, `listen` itself throws. */
export async function checkListenPermission(host: string | undefined, port: number): Promise<void> {
  if (deno === undefined || !host) return;
  const ip = isIP(host) === 0 ? (await dns.promises.lookup(host)).address : host;
  const denial = netDenial(ip, port, "required");
  if (denial !== undefined) throw denial;
}
