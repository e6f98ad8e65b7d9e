/** Accepts connections on a port or a Unix socket, with or without TLS. */
import { once } from "node:events";
import { chmodSync } from "node:fs";
import { lstat, unlink } from "node:fs/promises";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { createServer as createTlsServer, type Server as TlsServer } from "node:tls";
import { ListenError } from "../../index.ts";
import { checkListenPermission } from "../../peer/net/platform/permissions.ts";
import { addressOf } from "./client.ts";
import type { RedisTlsOptions } from "./options.ts";
import { readCertificate, type Settings } from "./settings.ts";

/** Keepalive finds clients whose machines are gone. Half-open connections still get their replies. */
const socketOptions = { noDelay: true, keepAlive: true, keepAliveInitialDelay: 60_000, allowHalfOpen: true };
/** Capacity beyond the client limit, for connections that are in their handshake or are reading their last reply. */
const spareConnections = 1_024;
const handshakeLimitMs = 10_000;
const certificateCheckMs = 10_000;
/** How long clients may take to read their last replies when the server closes. */
const closeLimitMs = 1_000;

/** What a listener tells its server. */
export interface ListenerOwner {
  accept(socket: Socket): void;
  warn(line: string): void;
}

/** An open port or Unix socket. */
export interface Listener {
  /** 0 for a Unix socket. */
  readonly port: number;
  /**
   * Accepts no more connections, and resolves when all have ended. At the timeout, it calls `onLimit` and destroys the
   * remaining ones.
   */
  close(onLimit: () => void): Promise<void>;
}

/** @throws ListenError; HearsayError `bad-option` for a certificate that can't be used */
export async function openListener(settings: Settings, owner: ListenerOwner): Promise<Listener> {
  const { place, tls, maxClients, isOwnerOnly } = settings;
  const accept = (socket: Socket) => owner.accept(socket.on("error", () => socket.destroy()));
  const server = tls === undefined ? createServer(socketOptions, accept) : await tlsServerOf(tls, accept, owner);
  const sockets = new Set<Socket>();
  server.maxConnections = maxClients + spareConnections;
  server.on("connection", (socket) => sockets.add(socket.once("close", () => sockets.delete(socket))));
  server.on("drop", () => owner.warn(`refused a Redis client: ${server.maxConnections} connections are open`));
  if ("path" in place) await removeAbandoned(place.path);
  try {
    if ("host" in place) await checkListenPermission(place.host, place.port);
    // Without `exclusive`, the workers of a `node:cluster` would share one port.
    await once(server.listen({ ...place, backlog: 1_024, exclusive: true }), "listening");
    // The umask may let other users connect. Windows has named pipes instead, to which only their owner may write.
    if ("path" in place && isOwnerOnly && process.platform !== "win32") chmodSync(place.path, 0o600);
  } catch (error) {
    server.close();
    throw listenErrorOf(error as NodeJS.ErrnoException, place);
  }
  server.on("error", (error) => owner.warn(`cannot accept a Redis client: ${error.message}`));
  return {
    port: "path" in place ? 0 : (server.address() as AddressInfo).port,
    async close(onLimit) {
      const timer = setTimeout(() => {
        onLimit();
        for (const socket of sockets) socket.destroy();
      }, closeLimitMs);
      await new Promise((resolve) => server.close(resolve));
      clearTimeout(timer);
    },
  };
}

async function tlsServerOf(
  tls: RedisTlsOptions,
  accept: (socket: Socket) => void,
  owner: ListenerOwner,
): Promise<Server> {
  const texts = await readCertificate(tls);
  const server = createTlsServer({ ...socketOptions, ...texts, handshakeTimeout: handshakeLimitMs }, accept);
  server.on("tlsClientError", (error: NodeJS.ErrnoException, socket) => {
    // Health checks connect and disconnect without sending anything.
    if (error.code !== "ECONNRESET") {
      owner.warn(`refused the Redis client ${addressOf(socket)}: TLS failed (${error.code}); clients need rediss://`);
    }
    socket.destroy();
  });
  renewCertificate(server, tls, texts, owner);
  return server;
}

/** A server may outlive its certificate, so new connections get the one that is currently in the files. */
function renewCertificate(server: TlsServer, tls: RedisTlsOptions, first: RedisTlsOptions, owner: ListenerOwner): void {
  let current = first;
  let lastFault = "";
  const timer = setInterval(async () => {
    try {
      const texts = await readCertificate(tls);
      if (texts.cert !== current.cert || texts.key !== current.key) server.setSecureContext(texts);
      current = texts;
      lastFault = "";
    } catch (error) {
      const { message } = error as Error;
      if (message !== lastFault) owner.warn(`${message}; the earlier certificate stays`);
      lastFault = message;
    }
  }, certificateCheckMs).unref();
  server.once("close", () => clearInterval(timer));
}

/** Removes a socket file that a killed process has left behind. Any other file stays, and `listen` then fails. */
async function removeAbandoned(path: string): Promise<void> {
  const file = await lstat(path).catch(() => undefined);
  if (!file?.isSocket()) return;
  const probe = connect(path);
  const failure = await once(probe, "connect").then(
    () => undefined,
    (error: NodeJS.ErrnoException) => error.code,
  );
  probe.destroy();
  // If the file can't be removed, `listen` reports it.
  if (failure === "ECONNREFUSED") await unlink(path).catch(() => undefined);
}

function listenErrorOf(error: NodeJS.ErrnoException, place: Settings["place"]): ListenError {
  if (!("path" in place)) return ListenError.from(error, place.host, place.port);
  const { path } = place;
  if (error.code === "EADDRINUSE") {
    return new ListenError(
      "port-taken",
      `${path} is taken: another process listens there, or it is not a socket`,
      error,
    );
  }
  // Node.js reports a missing folder as EACCES.
  const why = error.code === "EACCES" ? "its folder is missing, or may not be written" : error.message;
  return new ListenError(
    error.code === "EACCES" ? "port-forbidden" : "listen-failed",
    `cannot listen on ${path}: ${why}`,
    error,
  );
}
