/** Serves the documentation site as `npm run site` has built it. The build takes too long to be part of a test. */
import { once } from "node:events";
import { existsSync } from "node:fs";
import type { Server } from "node:http";
import type { AddressInfo } from "node:net";
import { createAdaptorServer } from "@hono/node-server";
import { serveStatic } from "@hono/node-server/serve-static";
import { Hono } from "hono";
import { atEnd } from "../support/cleanup.ts";
import { isBrowserRequired } from "./browser.ts";

const root = "tools/site/dist";

/** Whether the site is built. Throws if the browser tests are required, and it is not. */
export function hasSite(): boolean {
  if (existsSync(`${root}/index.html`)) return true;
  if (isBrowserRequired) throw new Error("the site is required here: run npm run site first");
  process.stderr.write("tests of the site are skipped: run npm run site first\n");
  return false;
}

/** Serves the site until the test ends, and returns its URL. */
export async function servedSite(): Promise<string> {
  const { fetch } = new Hono().use(serveStatic({ root }));
  const server = createAdaptorServer({ fetch, overrideGlobalObjects: false }) as Server;
  await once(server.listen(0, "127.0.0.1"), "listening");
  atEnd(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
}
