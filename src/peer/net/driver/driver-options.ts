/** Where a driver listens, and its limits. */
import type { Wires } from "../faults/wires.ts";

/** Where to listen, and the limits on sockets. */
export interface DriverOptions {
  /** 0 takes any free port. */
  readonly port: number;
  /** IP or name of the interface to listen on. Default: all interfaces. */
  readonly host?: string | undefined;
  /** Local IP for outgoing connections, if the machine has several. Default: any. */
  readonly localIp?: string | undefined;
  /** Paths to other drivers of this process. They can be cut: see wires.ts. Default: none. */
  readonly wires?: Wires | undefined;
  /** Limit of open inbound connections. Further ones are closed at once. Default: 4,096. */
  readonly connectionsMax?: number;
  /** The maximum lifetime of a classic connection, and the timeout for a dial. Default: 10,000 ms. */
  readonly connectionLifeMs?: number;
  /** Classic input that could be a complete message is treated as complete after this much silence. Default: 150 ms. */
  readonly settleMs?: number;
}
