/**
 * Lets the application's server close while a dashboard is open. `server.close()` waits for an event stream, and for a
 * connection that the page keeps busy with its polls. The server emits no event until those end, so the only way to
 * notice that it is closing is to check `listening`.
 */
import type { IncomingMessage } from "node:http";
import type { Server, Socket } from "node:net";
import type { StreamResponse } from "./event-stream.ts";

const checkIntervalMs = 250;

/**
 * The servers that were seen listening. A server that is handed its connections, as with sticky sessions, never
 * listens, and must not be mistaken for a closing one.
 */
const listened = new WeakSet<Server>();

/** Whether the server that has received a request has been told to close. False if the request came another way. */
export function isServerClosing(request: IncomingMessage | undefined): boolean {
  const server = (request?.socket as (Socket & { server?: Server }) | null | undefined)?.server;
  if (typeof server?.listening !== "boolean") return false;
  if (server.listening) listened.add(server);
  return !server.listening && listened.has(server);
}

/** Ends an event stream when its server closes. The page then reconnects to whatever takes over. */
export function endWithServer(request: IncomingMessage | undefined, response: StreamResponse): void {
  if (request === undefined || response.destroyed) return;
  const timer = setInterval(() => {
    if (!isServerClosing(request)) return;
    response.destroy();
    // Ending a Fetch API response does not close its connection, so destroy the socket too.
    request.socket.destroy();
  }, checkIntervalMs).unref();
  response.on("close", () => clearInterval(timer));
}
