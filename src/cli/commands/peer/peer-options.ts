/** The options that `hearsay peer` gives to both dialects. */

import type { PresetName } from "../../../core/config.js";
import type { Dialect } from "../../../core/effects.js";
import type { Tags } from "../../../core/record.js";
import type { ContactOptions } from "../../options/contacts.js";
import type { HttpOptions } from "../../options/http-options.js";
import type { SecretOptions } from "../../options/security.js";
import type { OutputOptions } from "../../terminal/output.js";

/** The options of `hearsay peer`. Times are in milliseconds. Each dialect has its own defaults. */
export interface PeerCommandOptions extends OutputOptions, ContactOptions, HttpOptions, SecretOptions {
  readonly dialect: Dialect;
  readonly port?: number;
  readonly host?: string;
  /** IP or name at which others reach this peer. */
  readonly advertise?: string;
  /** Number of test messages to publish. */
  readonly messages?: number;
  /** Time between two test messages. */
  readonly every?: number;
  /** Publishes the lines of standard input. */
  readonly chat?: boolean;
  readonly logDir?: string;
  /** Classic only: time between two probes of a neighbor. */
  readonly liveness?: number;
  /** This and all following options: native only. */
  readonly network?: string;
  readonly history?: "retained" | "none";
  readonly tag?: Tags;
  readonly observer?: boolean;
  /** File with the key of the peer. */
  readonly identity?: string;
  readonly preset?: PresetName;
  readonly subscribe?: readonly string[];
}
