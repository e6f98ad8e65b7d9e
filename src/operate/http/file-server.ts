/** A static file server, used for the playground. */
import type { Server } from "node:http";
import { createAdaptorServer } from "@hono/node-server";
import { Hono } from "hono";
import { WebFiles } from "./web-files.ts";

/** Allows no files from other servers, and no inline scripts. */
const securityPolicy = "default-src 'self'; worker-src 'self'";

/** A server for the files of a folder. It does not listen yet. */
export function fileServer(folder: string): Server {
  const files = new WebFiles(folder);
  const application = new Hono();
  application.use((context, next) => {
    // Set the policy on every file, not only pages, because a worker takes its policy from its script's response.
    context.header("Content-Security-Policy", securityPolicy);
    context.header("X-Content-Type-Options", "nosniff");
    context.header("Referrer-Policy", "no-referrer");
    context.header("Cache-Control", "no-cache");
    return next();
  });
  application.get("*", async (context) => {
    return (await files.answer(context, securityPolicy)) ?? context.text("there is no such file\n", 404);
  });
  application.all("*", (context) => context.body(null, 405, { Allow: "GET, HEAD" }));
  return createAdaptorServer({ fetch: application.fetch, overrideGlobalObjects: false }) as Server;
}
