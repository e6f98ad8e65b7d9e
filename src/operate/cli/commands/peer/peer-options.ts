/** The options that `hearsay peer` gives to both dialects. */

import type { Dialect } from "../../../../protocol/core/effects.ts";
import type { ContactOptions } from "../../options/contacts.ts";
import type { HttpOptions } from "../../options/http-options.ts";
import type { NativeOptions } from "../../options/native-start.ts";
import type { RedisFlags } from "../../options/redis-flags.ts";
import type { OutputOptions } from "../../terminal/output.ts";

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
