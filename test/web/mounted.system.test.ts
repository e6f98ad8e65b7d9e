/** The dashboard under a path of another server: in Fastify, in Hono, and behind nginx as the manual configures it. */
import { spawn, spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { getRequestListener } from "@hono/node-server";
import { fastify } from "fastify";
import { Hono } from "hono";
import { mount } from "hono/mount";
import { expect, test } from "vitest";
import type { Queue } from "../../src/durable/queue/index.ts";
import type { Peer } from "../../src/index.ts";
import type { Admin } from "../../src/operate/admin/index.ts";
import { atEnd, closedAtEnd, killedAtEnd, tempFolder } from "../support/cleanup.ts";
import { freePort, serve } from "../support/ports.ts";
import { built, hasBrowser, launchBrowser, watchedPage } from "./browser.ts";

const token = "correct-horse-battery-staple";
const hasNginx = process.env.CI === "true" || spawnSync("nginx", ["-v"]).status === 0;

async function adminOf(peer: Peer): Promise<Admin> {
  return (await built("admin/index.js")).createAdmin(peer, { token });
}

/** Each serves a peer's endpoint under `/hearsay/`, and resolves with its origin. */
const servers: Record<string, (peer: Peer) => Promise<string>> = {
  async Fastify(peer) {
    const app = closedAtEnd(fastify({ forceCloseConnections: true }));
    await app.register((await adminOf(peer)).fastify, { prefix: "/hearsay" });
    return app.listen({ host: "127.0.0.1", port: 0 });
  },
  async Hono(peer) {
    const app = new Hono().all("/hearsay/*", mount((await adminOf(peer)).fetch));
    const server = createServer(getRequestListener(app.fetch, { overrideGlobalObjects: false }));
    const port = await serve(server);
    atEnd(() => server.closeAllConnections());
    return `http://127.0.0.1:${port}`;
  },
  async nginx(peer) {
    const { url } = await (await built("admin/index.js")).serveAdmin(peer, { token });
    const manual = readFileSync("docs/operate/monitoring.md", "utf8");
    const location = /```nginx\n([^`]+)```/.exec(manual)![1]!.replace("http://127.0.0.1:8080/", url);
    const [folder, port] = [tempFolder(), await freePort()];
    const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((kind) => `${kind}_temp_path ${kind};`);
    // Without a master, there is no worker that would outlive a killed nginx.
    const config = `daemon off; master_process off; pid nginx.pid; events {}
      http { access_log off; ${paths.join(" ")} server { listen 127.0.0.1:${port}; ${location} } }`;
    writeFileSync(join(folder, "nginx.conf"), config);
    killedAtEnd(spawn("nginx", ["-p", folder, "-c", "nginx.conf", "-e", "stderr"], { stdio: "inherit" }));
    const origin = `http://127.0.0.1:${port}`;
    await expect.poll(async () => (await fetch(`${origin}/hearsay/healthz`)).status).toBe(200);
    return origin;
  },
};

test.skipIf(!hasBrowser()).for(Object.keys(servers))(
  "with %s, an operator signs in, follows messages, acts, and signs out",
  async (name, { skip }) => {
    skip(name === "nginx" && !hasNginx, "nginx is not installed");
    const [{ createPeer }, { openQueue }] = await Promise.all(["index.js", "queue/index.js"].map(built));
    const peer: Peer = closedAtEnd(await createPeer({ dataDir: tempFolder() }));
    const mail: Queue = await openQueue(peer, "mail");
    const origin = await servers[name]!(peer);
    const { page, complaints } = await watchedPage(closedAtEnd(await launchBrowser()));
    const press = (button: string) => page.getByRole("button", { name: button, exact: true }).click();
    const requested: string[] = [];
    page.on("request", (request) => requested.push(request.url()));

    await page.goto(`${origin}/hearsay#/overlay`);
    expect(page.url()).toBe(`${origin}/hearsay/#/overlay`);
    await page.getByLabel("Token").fill(token);
    await press("Sign in");
    await page.waitForSelector(".connection.live");
    await page.waitForSelector('.canvas[data-points="1"]');

    // A server that buffered the event stream would hold this message back.
    const text = "grüß ".repeat(5_000);
    await page.getByLabel("Topic of the message").fill("news");
    await page.getByLabel("Message to all peers").fill(text);
    await press("Publish");
    await press("Read all of it");
    expect(await page.locator(".reader pre").textContent()).toBe(text);
    await press("Close");

    await page.getByRole("tab", { name: "Queues" }).click();
    await page.getByRole("link", { name: "mail", exact: true }).click();
    await page.reload();
    await press("Add a job");
    await page.getByLabel("Payload").fill("ann");
    await press("Add");
    await page.getByText("Added the job").waitFor();
    expect(await mail.count("waiting")).toBe(1);

    await press("Sign out");
    await page.getByLabel("Token").waitFor();
    expect(requested.filter((url) => !url.startsWith(`${origin}/hearsay`) && !/^(blob|data):/.test(url))).toEqual([]);
    expect(complaints.filter((complaint) => !complaint.includes("401"))).toEqual([]);
  },
);
