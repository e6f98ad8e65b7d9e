/** Options of a driver about the protocols that it speaks. */

import type { Dialect } from "../../../protocol/core/effects.ts";
import type { Address } from "../../../protocol/core/model/address.ts";
import type { Security } from "../security/security.ts";
import type { DriverOptions } from "./driver-options.ts";

/** Options of a driver that speaks more than the classic dialect. */
export interface DialectOptions extends DriverOptions {
  /**
   * The IP that the core was given, if it is only a guess. The driver then finds the real IP, and tracks its changes.
   */
  readonly guessedIp?: string | undefined;
  /**
   * Returns the address to dial in place of the given one, for peers that also listen at a more reachable address. It
   * must not throw.
   */
  readonly reroute?: ((address: Address) => Address) | undefined;
  /** With this, the first free port from `port` to `lastPort` is taken. */
  readonly lastPort?: number | undefined;
  /**
   * Accepted dialects. A connection that speaks another one is closed. Default: `classic` alone; the core then learns
   * of connections before they send anything.
   */
  readonly dialects?: readonly Dialect[];
  /** Encrypts all native links. Default: no encryption. */
  readonly security?: Security | undefined;
  /** Whether native links to other machines repair lost packets over UDP. Default: false. */
  readonly takesDatagrams?: boolean | undefined;
  /** With `security`: whether to accept peers without a secret too. */
  readonly acceptsPlain?: boolean | undefined;
  /** Whether to dial this machine only, because no other can have the generated secret. */
  readonly isConfined?: boolean | undefined;
  /** Largest payload in bytes. A link that brings a larger one is closed. Default: 1 MiB. */
  readonly maxPayloadBytes?: number | undefined;
  /** How long an inbound connection may take to show its dialect. */
  readonly undecidedLifeMs?: number;
  /** Limit of inbound connections that have not shown their dialect. Beyond it, the oldest of them is closed. */
  readonly undecidedMax?: number;
  /** A native link with more unsent bytes than this is congested, until a quarter is left. The core is notified. */
  readonly queueMaxBytes?: number;
  /** A native link with more unsent bytes than this is closed. */
  readonly queueHardMaxBytes?: number;
  /** After the core has closed a native link: how long to wait until the other side ends it too. */
  readonly lingerMs?: number;
}
