// Runs a broker with a client for each peer. The argument is `nats`, `nats-tls` or `redis`. The server must be
// installed. All settings are the defaults, except that Redis writes nothing to disk, and keeps slow clients.

import { execFileSync, spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect as connectNats } from "@nats-io/transport-node";
import { createClient } from "@redis/client";
import { measured } from "../broadcast/measured.mjs";
import { freePort, listening } from "./broker-server.mjs";

const topic = "bench";
/** Unit of process times in Linux. */
const tickMs = 10;

const brokers = {
  nats: {
    program: "nats-server",
    args: (port) => ["--addr", "127.0.0.1", "--port", port],
    async client({ port, caFile }) {
      const client = await connectNats({
        servers: `127.0.0.1:${port}`,
        noEcho: true,
        ...(caFile && { tls: { caFile } }),
      });
      return {
        publish: (payload) => client.publish(topic, payload),
        subscribe(heard) {
          client.subscribe(topic, { callback: (_error, message) => heard(message.data) });
          return client.flush();
        },
      };
    },
  },
  redis: {
    program: "redis-server",
    args: (port) => [
      ...["--bind", "127.0.0.1", "--port", port, "--save", "", "--appendonly", "no"],
      ...["--client-output-buffer-limit", "pubsub 0 0 0"],
    ],
    async client({ port }) {
      const client = await createClient({ socket: { host: "127.0.0.1", port: Number(port) } }).connect();
      return {
        publish: (payload) => client.publish(topic, Buffer.from(payload.buffer)),
        // A connection that subscribes can't publish.
        subscribe: async (heard) => (await client.duplicate().connect()).subscribe(topic, heard, true),
      };
    },
  },
};

const [name, isEncrypted] = process.argv[2].split("-");
const { program, args, client } = brokers[name];

measured({
  async prepare() {
    const port = String(await freePort());
    const files = isEncrypted ? certificate() : undefined;
    const tls = files === undefined ? [] : ["--tls", "--tlscert", files.cert, "--tlskey", files.key];
    const server = spawn(program, [...args(port), ...tls], { stdio: "ignore" });
    server.once("error", (error) => {
      throw error;
    });
    process.once("exit", () => server.kill());
    await listening(Number(port));
    return { shared: { port, caFile: files?.cert }, cpuMs: () => cpuMsOf(server.pid) };
  },
  async peer({ shared, heard }) {
    const { publish, subscribe } = await client(shared);
    if (heard !== undefined) await subscribe(heard);
    return { publish };
  },
});

/** Files of a self-signed certificate, until this process ends. */
function certificate() {
  const folder = mkdtempSync(join(tmpdir(), "hearsay-bench-"));
  process.once("exit", () => rmSync(folder, { recursive: true }));
  const [cert, key] = [join(folder, "cert.pem"), join(folder, "key.pem")];
  const request = "req -x509 -newkey ed25519 -nodes -subj /CN=bench -addext subjectAltName=DNS:localhost,IP:127.0.0.1";
  execFileSync("openssl", [...request.split(" "), "-out", cert, "-keyout", key], { stdio: "ignore" });
  return { cert, key };
}

/** User and system time: fields 14 and 15. Split after the name in field 2, which may contain spaces. */
function cpuMsOf(pid) {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1].split(" ");
  return (Number(fields[11]) + Number(fields[12])) * tickMs;
}
