/** The admin endpoint of a peer, a seed or a network in one process: a separate HTTP server. */

import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { isLoopback } from "../core/model/address.js";
import { listen } from "../net/addresses/listen.js";
import { type ApplicationOptions, createApplication } from "./application.js";
import type { Tokens } from "./guard.js";
import type { Subject } from "./subject.js";

/** Options of {@link startEndpoint}. */
export interface EndpointOptions extends ApplicationOptions, Tokens {
  /** IP or name to listen on. Default: loopback. Any other host needs one of the tokens. */
  readonly host?: string | undefined;
  /** 0 takes any free port. */
  readonly port: number;
}

/** A running endpoint. */
export interface Endpoint {
  /**
   * The endpoint's URL, such as `http://127.0.0.1:8080/`. It uses loopback if the endpoint listens on all interfaces.
   */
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
 * Starts an endpoint.
 *
 * @throws ListenError if it can't listen there; RangeError if other machines could reach it without a token
 */
export async function startEndpoint(subject: Subject, options: EndpointOptions): Promise<Endpoint> {
  const { host = loopback, port, token, metricsToken } = options;
  const hasToken = (token ?? metricsToken) !== undefined;
  if (!hasToken && !isLoopback(host)) throw new RangeError(`an endpoint on ${host} needs a token`);
  const application = createApplication(subject, hasToken ? { token, metricsToken } : "loopback", options);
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
    await listen(server, { host, port });
  } catch (error) {
    await close();
    throw error;
  }
  server.on("error", () => {
    // Accepting failed for lack of sockets. The kernel keeps the connection waiting, and Node.js tries again.
  });
  const ownPort = (server.address() as AddressInfo).port;
  return { url: urlOf(host, ownPort), port: ownPort, close };
}

function urlOf(host: string, port: number): string {
  const name = host === "0.0.0.0" ? loopback : host === "::" ? "::1" : host;
  return `http://${name.includes(":") ? `[${name}]` : name}:${port}/`;
}
