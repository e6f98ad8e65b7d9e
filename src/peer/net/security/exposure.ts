/**
 * A program that is given no secret uses one that was generated on its machine, and that no other machine has. So it
 * connects only within that machine, unless `insecure` allows links without encryption.
 */

import { type Address, isLoopback, splitAddress } from "../../../protocol/core/model/address.ts";
import { HearsayError } from "../../api/errors.ts";
import { ExposedError } from "../errors.ts";
import { hasCredentials } from "./options.ts";
import type { SecurityOptions } from "./security-options.ts";

/** Addresses that may belong to other machines, or can be reached from there. */
export interface Exposure {
  /** IP or name of the interface to listen on. */
  readonly host?: string | undefined;
  /** The address that others are told to dial. */
  readonly advertise?: Address | undefined;
  readonly contacts?: readonly Address[];
}

/**
 * Whether a peer or seed with these options must stay on its own machine.
 *
 * @throws HearsayError `bad-option` if `secret` is given but undefined, or if `insecure` is not a boolean
 */
export function isConfined(options: SecurityOptions): boolean {
  const { insecure = false } = options;
  if (typeof insecure === "boolean") return !hasCredentials(options) && !insecure;
  // A string from the environment would be truthy, even "false".
  throw new HearsayError("bad-option", `insecure must be true or false, not ${JSON.stringify(insecure)}`);
}

/** @throws ExposedError if these options don't allow the exposure; HearsayError like {@link isConfined} */
export function checkExposure(options: SecurityOptions, exposure: Exposure): void {
  const cause = isConfined(options) ? causeOf(exposure) : undefined;
  if (cause === undefined) return;
  throw new ExposedError(`${cause}, but no secret is set, and a generated one serves only this machine`);
}

/**
 * The interface to listen on. Default: loopback if the program must stay on its own machine, otherwise undefined, which
 * means all interfaces. Throws like {@link checkExposure}.
 */
export function interfaceFor(options: SecurityOptions, exposure: Exposure): string | undefined {
  checkExposure(options, exposure);
  return exposure.host ?? (isConfined(options) ? "127.0.0.1" : undefined);
}

/** Whether a program listens and dials only on loopback. Without a `host`, it listens on all interfaces. */
export function staysOnLoopback(exposure: Exposure): boolean {
  return exposure.host !== undefined && causeOf(exposure) === undefined;
}

function causeOf({ host, advertise, contacts = [] }: Exposure): string | undefined {
  const isFar = (address: Address) => !isLoopback(splitAddress(address).ip);
  if (host !== undefined && !isLoopback(host)) return `other machines can reach ${host || "all interfaces"}`;
  if (advertise !== undefined && isFar(advertise)) return `other machines are told to dial ${advertise}`;
  const contact = contacts.find(isFar);
  return contact === undefined ? undefined : `${contact} may be another machine`;
}
