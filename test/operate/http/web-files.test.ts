import { mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { tempFolder } from "../../support/cleanup.ts";
import { type PeerScene, peerScene } from "./endpoints.ts";

let folder: string;
let scene: PeerScene;
beforeAll(async () => {
  folder = tempFolder();
  const web = join(folder, "web");
  mkdirSync(join(web, "assets"), { recursive: true });
  writeFileSync(join(folder, "secret.txt"), "secret");
  writeFileSync(join(web, "index.html"), "<!doctype html><title>x</title>");
  writeFileSync(join(web, "assets", "app-3f9c1a2b.js"), "export {};");
  writeFileSync(join(web, "assets", "plain name.css"), "a{}");
  writeFileSync(join(web, ".hidden"), "hidden");
  symlinkSync(join(folder, "secret.txt"), join(web, "link.txt"));
  scene = await peerScene({ webFolder: web });
});

test("the files of the folder are served with their types, and the page with its policy", async () => {
  const page = await scene.get("/");
  expect(page.headers.get("content-type")).toBe("text/html; charset=utf-8");
  expect(page.headers.get("content-security-policy")).toContain("default-src 'self'");
  expect(await page.text()).toContain("<title>x</title>");
  const script = await scene.get("/assets/app-3f9c1a2b.js");
  expect(script.headers.get("content-type")).toBe("text/javascript; charset=utf-8");
  expect((await scene.get("/assets/plain%20name.css")).headers.get("content-type")).toMatch(/^text\/css/);
  expect((await scene.get("/api/v1/self")).status).toBe(200);
});

test("a file with a hash in its name is cached forever, and other files are revalidated", async () => {
  const hashed = await scene.get("/assets/app-3f9c1a2b.js");
  expect(hashed.headers.get("cache-control")).toBe("public, max-age=31536000, immutable");
  const page = await scene.get("/index.html");
  expect(page.headers.get("cache-control")).toBe("no-cache");
  const again = await scene.get("/", { headers: { "If-None-Match": page.headers.get("etag")! } });
  expect([again.status, await again.text()]).toEqual([304, ""]);
});

test("only static files are served without the token, and no API response or action is", async () => {
  const web = join(folder, "web");
  // A file does not open what the endpoint itself answers.
  mkdirSync(join(web, "api", "v1"), { recursive: true });
  for (const name of ["self", "publish"]) writeFileSync(join(web, "api", "v1", name), "{}");
  writeFileSync(join(web, "metrics"), "");
  const closed = await peerScene({ webFolder: web, token: "correct-horse-battery-staple" });
  try {
    for (const path of ["/", "/index.html", "/assets/app-3f9c1a2b.js", "/assets/plain%20name.css", "/healthz"]) {
      expect([path, (await closed.get(path)).status]).toEqual([path, 200]);
      expect([path, (await closed.get(path, { method: "HEAD" })).status]).toEqual([path, 200]);
    }
    for (const path of ["/api/v1/self", "/api/v1/events", "/metrics", "/nothing", "/link.txt", "/assets"]) {
      expect([path, (await closed.get(path)).status]).toEqual([path, 401]);
    }
    expect((await closed.post("/api/v1/publish", { text: "x" })).status).toBe(401);
    expect((await closed.post("/", {})).status).toBe(401);
  } finally {
    rmSync(join(web, "api"), { recursive: true });
    rmSync(join(web, "metrics"));
  }
});

test("the playground's files are served under their own path, also without the token", async () => {
  const playgroundFolder = tempFolder();
  writeFileSync(join(playgroundFolder, "index.html"), "<!doctype html><title>playground</title>");
  const token = "correct-horse-battery-staple";
  const { get } = await peerScene({ webFolder: join(folder, "web"), playgroundFolder, token });
  const page = await get("/playground/");
  expect(await page.text()).toContain("<title>playground</title>");
  expect(page.headers.get("content-security-policy")).toContain("default-src 'self'");
  expect((await get("/playground", { redirect: "manual" })).headers.get("location")).toBe("./playground/");
  expect(await (await get("/")).text()).toContain("<title>x</title>");
  expect((await get("/playground/nothing")).status).toBe(401);
  const self = await get("/api/v1/self", { headers: { Authorization: `Bearer ${token}` } });
  expect(await self.json()).toMatchObject({ hasPlayground: true });
});

test("an endpoint without the playground's files says so", async () => {
  for (const { get } of [scene, await peerScene({ playgroundFolder: join(folder, "missing") })]) {
    expect(await (await get("/api/v1/self")).json()).toMatchObject({ hasPlayground: false });
    expect([(await get("/playground")).status, (await get("/playground/")).status]).toEqual([404, 404]);
  }
});

test("nothing outside of the folder is served, however the path is written", async () => {
  const paths = [
    "/../secret.txt",
    "/..%2fsecret.txt",
    "/%2e%2e/secret.txt",
    "/%2e%2e%2fsecret.txt",
    "/assets/../../secret.txt",
    "/assets/..%5c..%5csecret.txt",
    "/assets//../../secret.txt",
    "/%252e%252e/secret.txt",
    "/..;/secret.txt",
    "/link.txt",
    "/.hidden",
    "/%00",
    "/%ff",
    "/assets",
    `/${folder}/secret.txt`,
    `//${folder}/secret.txt`,
  ];
  for (const path of paths) {
    const [status, body] = await raw(path);
    expect([path, status >= 400]).toEqual([path, true]);
    expect(body).not.toBe("secret");
  }
});

/** As it is written: fetch would tidy it up. */
function raw(path: string): Promise<[number, string]> {
  return new Promise((resolve, reject) => {
    const asking = request({ host: "127.0.0.1", port: scene.endpoint.port, path }, (response) => {
      let body = "";
      response.on("data", (bytes) => {
        body += bytes;
      });
      response.on("end", () => resolve([response.statusCode!, body]));
    });
    asking.on("error", reject);
    asking.end();
  });
}
