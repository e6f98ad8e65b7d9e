/** What the inbound and the outbound side of a driver share. */

import type { OwnIp } from "../addresses/own-ip.js";
import type { RelaySockets } from "../connections/relay-sockets.js";
import type { FaultInjection } from "../faults/fault-injection.js";
import type { ConnectionDeadlines } from "./connection-deadlines.js";
import type { ConnectionTable } from "./connection-table.js";
import type { CoreLoop } from "./core-loop.js";
import type { DialectOptions } from "./dialect-options.js";
import type { LinkEvents } from "./link-events.js";

/** TCP keepalive delay. NATs and firewalls forget idle connections, some within a minute. */
export const keepAliveMs = 20_000;

/** The components that both the dialer and the acceptor use. */
export interface DriverContext {
  readonly options: DialectOptions;
  readonly loop: Readonly<CoreLoop>;
  readonly links: LinkEvents;
  readonly table: ConnectionTable;
  readonly deadlines: ConnectionDeadlines;
  readonly faults: Readonly<FaultInjection>;
  readonly relays: RelaySockets;
  /** Undefined if the advertised address is fixed. */
  readonly ownIp: OwnIp | undefined;
}
