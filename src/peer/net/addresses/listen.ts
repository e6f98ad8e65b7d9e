/** Listens on a port. */

import { once } from "node:events";
import type { Server } from "node:net";
import type { DialectOptions } from "../driver/dialect-options.ts";
import { ListenError } from "../errors.ts";
import { checkListenPermission } from "../platform/permissions.ts";

/**
 * Resolves when the server listens, on the first free port of the range. Rejects with a {@link ListenError} if it
 * can't.
 */
export async function listen(
  server: Server,
  options: Pick<DialectOptions, "host" | "port" | "lastPort">,
): Promise<void> {
  const { host, port: first, lastPort = first } = options;
  for (let port = first; port <= lastPort; port++) {
    try {
      return await listenOn(server, host, port);
    } catch (error) {
      if (first === lastPort || (error as ListenError).code !== "port-taken") throw error;
    }
  }
  const where = host === undefined ? "" : ` of ${host}`;
  throw new ListenError(
    "port-taken",
    `all ports${where} from ${first} to ${lastPort} are taken: each process needs one`,
  );
}

async function listenOn(server: Server, host: string | undefined, port: number): Promise<void> {
  try {
    await checkListenPermission(host, port);
    // Without `exclusive`, workers of a `node:cluster` share one socket, and connections may reach the wrong worker.
    server.listen({ port, ...(host === undefined ? {} : { host }), backlog: 1_024, exclusive: true });
    await once(server, "listening");
  } catch (error) {
    // These errors mean invalid arguments, not a failure to listen, so they are passed on unchanged.
    if (error instanceof RangeError || error instanceof TypeError) throw error;
    throw ListenError.from(error as Error, host, port);
  }
}
