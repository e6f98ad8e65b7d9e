/** What the inbound and the outbound side of a driver share. */

import type { OwnIp } from "../addresses/own-ip.ts";
import type { RelaySockets } from "../connections/relay-sockets.ts";
import type { FaultInjection } from "../faults/fault-injection.ts";
import type { ConnectionDeadlines } from "./connection-deadlines.ts";
import type { ConnectionTable } from "./connection-table.ts";
import type { CoreLoop } from "./core-loop.ts";
import type { DialectOptions } from "./dialect-options.ts";
import type { LinkEvents } from "./link-events.ts";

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
