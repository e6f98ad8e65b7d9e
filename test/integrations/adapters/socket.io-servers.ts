/** Several Socket.IO servers in one process, each with a peer of its own, and clients. */

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { type DefaultEventsMap, Server, type ServerOptions, type Socket } from "socket.io";
import { type Socket as Client, io as connect, type ManagerOptions, type SocketOptions } from "socket.io-client";
import { createPeer, type Peer } from "../../../src/index.ts";
import { createAdapter } from "../../../src/integrations/adapters/socket.io.ts";
import { closedAtEnd } from "../../support/cleanup.ts";
import { patienceMs, until as untilTrue } from "../../support/patience.ts";

type AnyServer = Server<DefaultEventsMap, DefaultEventsMap, DefaultEventsMap, unknown>;
export type AnySocket = Socket<DefaultEventsMap, DefaultEventsMap, DefaultEventsMap, unknown>;

/** One server, its port and its peer. */
export interface Place {
  readonly io: AnyServer;
  readonly port: number;
  readonly peer: Peer;
}

/** A client, and the socket that its server has for it. */
export interface Visitor {
  readonly client: Client;
  readonly socket: AnySocket;
  /** All events so far, with their arguments. */
  readonly heard: unknown[][];
}

export class Servers {
  readonly places: Place[] = [];
  readonly #clients: Client[] = [];

  /** All servers are closed together, including those that a test adds later. */
  constructor() {
    closedAtEnd(this);
  }

  /** Starts one more server, and waits until all know of each other. */
  async addServer(options: Partial<ServerOptions> = {}, withPeer?: Peer): Promise<Place> {
    const peers = this.places.slice(0, 1).map(({ peer }) => peer.address);
    const peer = withPeer ?? (await createPeer({ peers, listen: { host: "127.0.0.1" } }));
    const http = createServer();
    // No request may fail only because the machine is busy.
    const adapter = createAdapter(peer, { requestsTimeout: patienceMs });
    const io: AnyServer = new Server(http, { ...options, adapter });
    await once(http.listen(0, "127.0.0.1"), "listening");
    const place = { io, port: (http.address() as AddressInfo).port, peer };
    this.places.push(place);
    await this.allKnown();
    return place;
  }

  /** Waits until each server counts `count` servers. */
  async allKnown(count = this.places.length): Promise<void> {
    for (const { io } of this.places) {
      await untilTrue(async () => (await io.of("/").adapter.serverCount()) === count, `${count} servers are counted`);
    }
  }

  async visit(
    { io, port }: Place,
    namespace = "/",
    options: Partial<ManagerOptions & SocketOptions> = {},
  ): Promise<Visitor> {
    const client = connect(`http://127.0.0.1:${port}${namespace}`, {
      transports: ["websocket"],
      forceNew: true,
      reconnectionDelay: 10,
      ...options,
    });
    this.#clients.push(client);
    const heard: unknown[][] = [];
    client.onAny((...args) => heard.push(args));
    await new Promise<void>((resolve) => client.once("connect", resolve));
    return { client, socket: io.of(namespace).sockets.get(client.id!) as unknown as AnySocket, heard };
  }

  /** Connects one client to each server. */
  visitAll(namespace = "/"): Promise<Visitor[]> {
    return Promise.all(this.places.map((place) => this.visit(place, namespace)));
  }

  leaveAll(): void {
    for (const client of this.#clients.splice(0)) client.disconnect();
    for (const { io } of this.places) io.removeAllListeners();
  }

  async close(): Promise<void> {
    this.leaveAll();
    for (const { io, peer } of this.places.splice(0)) {
      await io.close();
      await peer.close();
    }
  }
}

/** Waits until a client has received this event, and so everything that was sent before it. */
export function until({ client, heard }: Visitor, event: string): Promise<void> {
  if (heard.some(([name]) => name === event)) return Promise.resolve();
  return new Promise((resolve) => client.once(event, () => resolve()));
}
