/** Checks of options that peers and seeds have in common, before anything is open. */
import { HearsayError } from "../peer/api/errors.ts";
import { checkNames } from "../peer/api/options/option-names.ts";
import { quotedUnlessKey } from "../peer/net/security/key-text.ts";
import { maxNetworkBytes } from "./environment.ts";

/** @throws HearsayError `bad-option` for an invalid port. 0 is valid: it means any free port */
export function checkPort(port: number): void {
  if (Number.isInteger(port) && port >= 0 && port <= 65_535) return;
  throw new HearsayError("bad-option", `listen.port must be an integer from 0 to 65535, not ${JSON.stringify(port)}`);
}

/** @throws HearsayError `bad-option` for unknown fields: if they were ignored, the peer would listen elsewhere */
export function checkListen(listen: unknown, known: object = { port: true, host: true }): void {
  if (listen === undefined) return;
  if (typeof listen === "object" && listen !== null && !Array.isArray(listen)) {
    checkNames(listen, known, "listen");
    return;
  }
  throw new HearsayError(
    "bad-option",
    `listen must be an object, as { port: 7946, host: "0.0.0.0" }; not ${shapeOf(listen)}`,
  );
}

/** The items of an array are left out: a misplaced option may be the secret. */
function shapeOf(value: unknown): string {
  if (typeof value === "string") return quotedUnlessKey(value);
  return Array.isArray(value) ? "an array" : String(value);
}

/** @throws HearsayError `bad-option` for an invalid network name */
export function checkNetwork(network: string): void {
  if (typeof network === "string" && network !== "" && Buffer.byteLength(network) <= maxNetworkBytes) return;
  throw new HearsayError("bad-option", `a network's name must have 1 to ${maxNetworkBytes} bytes of UTF-8`);
}

/** @throws HearsayError `bad-option` for anything but an AbortSignal */
export function checkSignal(signal: AbortSignal | undefined): void {
  // `instanceof` would fail in a test runner's sandbox, which may have a second AbortSignal class.
  if (signal === undefined || typeof signal?.aborted === "boolean") return;
  throw new HearsayError("bad-option", "signal must be an AbortSignal");
}

/** Options without undefined ones. */
export type Given<T> = { readonly [Key in keyof T]?: Exclude<T[Key], undefined> };

/** Removes undefined options, so that they get their defaults. */
export function given<T extends object>(options: T): Given<T> {
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined)) as Given<T>;
}
