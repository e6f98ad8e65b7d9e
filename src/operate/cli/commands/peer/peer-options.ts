/** The options that `hearsay peer` gives to both dialects. */

import type { Dialect } from "../../../../protocol/core/effects.js";
import type { ContactOptions } from "../../options/contacts.js";
import type { HttpOptions } from "../../options/http-options.js";
import type { NativeOptions } from "../../options/native-start.js";
import type { RedisFlags } from "../../options/redis-flags.js";
import type { OutputOptions } from "../../terminal/output.js";

/** The options of `hearsay peer`. Times are in milliseconds. Each dialect has its own defaults. */
export interface PeerCommandOptions extends OutputOptions, ContactOptions, HttpOptions, NativeOptions, RedisFlags {
  readonly dialect: Dialect;
  /** Number of test messages to publish. */
  readonly messages?: number;
  /** Time between two test messages. */
  readonly every?: number;
  /** Publishes the lines of standard input. */
  readonly chat?: boolean;
  readonly logDir?: string;
  /** Classic only: time between two probes of a neighbor. */
  readonly liveness?: number;
  /** Native only: the topics whose messages are printed. */
  readonly subscribe?: readonly string[];
}
