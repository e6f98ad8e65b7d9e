// The example application of compose.yaml and kubernetes.yaml. Its addresses, directory and secrets come from the environment.
//
//   node shop.mjs api worker    either role, or both
import { once } from "node:events";
import { createServer } from "node:http";
import { createPeer } from "hearsay";
import { serveAdmin } from "hearsay/admin";
import { openQueue } from "hearsay/queue";

const roles = process.argv.slice(2);
if (roles.length === 0 || roles.some((role) => role !== "api" && role !== "worker")) {
  throw new Error("usage: node shop.mjs [api] [worker]");
}
// First, because the main process of a container ignores signals that it has no handler for.
const stopped = new Promise((stop) => process.on("SIGINT", stop).on("SIGTERM", stop));

const peer = await createPeer({ logger: console });
const mail = await openQueue(peer, "mail");

const server = createServer(async (request, response) => {
  const to = /^\/mail\/([\w.@-]{1,64})$/.exec(request.url)?.[1];
  let status = 404;
  if (request.method === "POST" && to !== undefined) {
    try {
      await mail.add(to); // resolves when the job is on disk
      status = 202;
    } catch (error) {
      console.error(error);
      status = 503;
    }
  }
  // A connection that stays open would hold up the shutdown.
  response.writeHead(status, server.listening ? {} : { connection: "close" }).end();
});

if (roles.includes("worker")) mail.work((job) => console.log(`sent mail to ${job.text()}`));
if (roles.includes("api")) await once(server.listen(3000), "listening");
// Last, so that the probes pass only when everything above works. "::" accepts IPv6 and IPv4.
if (process.env.ADMIN_PORT) await serveAdmin(peer, { host: "::", port: Number(process.env.ADMIN_PORT) });
console.log(`running as ${roles.join(" and ")}`);

await stopped;
await new Promise((resolve) => server.close(resolve));
await peer.drain({ timeoutMs: 20_000 }).catch((error) => {
  console.error(error);
  process.exitCode = 1;
});
