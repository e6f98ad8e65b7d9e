/** The admin endpoint of a peer, a seed or a network in one process: a separate HTTP server. */

import { randomBytes } from "node:crypto";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { listen } from "../../peer/net/addresses/listen.ts";
import { isLoopback } from "../../protocol/core/model/address.ts";
import { type ApplicationOptions, createApplication } from "./application.ts";
import type { Access, Tokens } from "./guard.ts";
import { linkOf, linkTokenBytes } from "./link.ts";
import type { Subject } from "./subject.ts";

/** Options of {@link startEndpoint}. */
export interface EndpointOptions extends ApplicationOptions, Tokens {
  /** IP or name to listen on. Default: loopback. Any other host needs one of the tokens. `::` is every interface. */
  readonly host?: string | undefined;
  /** 0 takes any free port. */
  readonly port: number;
}

/** A running endpoint. */
export interface Endpoint {
  /** Such as `http://127.0.0.1:8080/`. It uses loopback if the endpoint listens on all interfaces. */
  readonly address: string;
  /** The address, or the link if the endpoint has generated its token. */
  readonly url: string;
  readonly port: number;
  close(): Promise<void>;
}

const connectionsMax = 1_024;
const headersTimeoutMs = 10_000;
const requestTimeoutMs = 30_000;
const keepAliveTimeoutMs = 5_000;
const headerMaxBytes = 16_384;

const loopback = "127.0.0.1";

/**
 * Starts an endpoint. Without either token, it generates one for its link.
 *
 * @throws ListenError if it can't listen there; RangeError if other machines could reach it without a token
 */
export async function startEndpoint(subject: Subject, options: EndpointOptions): Promise<Endpoint> {
  const { host = loopback, port, token, metricsToken } = options;
  const hasToken = (token ?? metricsToken) !== undefined;
  if (!hasToken && !isLoopback(host)) throw new RangeError(`an endpoint on ${host} needs a token`);
  const generated = hasToken ? undefined : randomBytes(linkTokenBytes).toString("hex");
  const access: Access = generated === undefined ? { token, metricsToken } : { token: generated, isGenerated: true };
  const application = createApplication(subject, access, options);
  const server = createServer(
    {
      headersTimeout: headersTimeoutMs,
      requestTimeout: requestTimeoutMs,
      keepAliveTimeout: keepAliveTimeoutMs,
      maxHeaderSize: headerMaxBytes,
      connectionsCheckingInterval: 5_000,
    },
    application.listener,
  );
  server.maxConnections = connectionsMax;
  const close = async () => {
    await application.close();
    const closed = new Promise<void>((resolve) => server.close(() => resolve()));
    server.closeAllConnections();
    await closed;
  };
  try {
    await listenAt(server, host, port);
  } catch (error) {
    await close();
    throw error;
  }
  server.on("error", () => {
    // Accepting failed for lack of sockets. The kernel keeps the connection waiting, and Node.js tries again.
  });
  const ownPort = (server.address() as AddressInfo).port;
  const address = urlOf(host, ownPort);
  return { address, url: generated === undefined ? address : linkOf(address, generated), port: ownPort, close };
}

/** `::` accepts IPv6 and IPv4. A kernel without IPv6 refuses it, and one manifest must work on both kinds of host. */
async function listenAt(server: Server, host: string, port: number): Promise<void> {
  try {
    await listen(server, { host, port });
  } catch (error) {
    const { code = "" } = Object((error as Error).cause) as NodeJS.ErrnoException;
    if (host !== "::" || !["EAFNOSUPPORT", "EADDRNOTAVAIL"].includes(code)) throw error;
    await listen(server, { host: "0.0.0.0", port });
  }
}

function urlOf(host: string, port: number): string {
  // Not `::1`, which a host lacks if IPv6 is turned off for its interfaces.
  const name = host === "0.0.0.0" || host === "::" ? loopback : host;
  return `http://${name.includes(":") ? `[${name}]` : name}:${port}/`;
}
