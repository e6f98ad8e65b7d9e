// The lowest cost without a broker: a TLS connection from each publisher to each of its readers. It has no signatures,
// history, membership or repair. All payloads of a load have the same size, so they need no frames.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, connect as dial } from "node:tls";

const loopback = "127.0.0.1";

export async function connect({ options, place, ports, role, roles }, heard) {
  const cert = readFileSync(options.cert);
  const { bytes, pace, readers } = roles.find(({ readers }) => readers.includes(place)) ?? {};
  const acknowledges = pace === "awaited" && readers[0] === place;
  const server = createServer({ cert, key: readFileSync(options.key), noDelay: true }, (socket) => {
    let rest = Buffer.alloc(0);
    socket.on("error", reset).on("data", (chunk) => {
      rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
      for (; rest.length >= bytes; rest = rest.subarray(bytes)) {
        if (acknowledges) socket.write("k");
        heard(rest.subarray(0, bytes));
      }
    });
  });
  await once(server.listen(ports[place], loopback), "listening");

  let links;
  const unsent = [];
  const flush = () => {
    const all = Buffer.concat(unsent.splice(0));
    for (const link of links) link.write(all);
  };
  return {
    ready() {
      links = role.readers.map((reader) =>
        dial({ host: loopback, port: ports[reader], ca: cert }).setNoDelay().on("error", reset),
      );
      return Promise.all(links.map((link) => once(link, "secureConnect")));
    },
    publish(payload) {
      // Messages that are published together share a write, as in the clients of the brokers.
      if (unsent.push(payload) === 1) queueMicrotask(flush);
      return role.pace === "awaited" ? once(links[0], "data") : undefined;
    },
  };
}

/** Processes end one after the other, which resets the links of the rest. */
function reset(error) {
  if (error.code !== "ECONNRESET") throw error;
}
