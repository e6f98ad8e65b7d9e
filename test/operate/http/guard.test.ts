import { request } from "node:http";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { beforeAll, describe, expect, test } from "vitest";
import { startEndpoint } from "../../../src/operate/http/server.ts";
import { json, type PeerScene, peerScene } from "./endpoints.ts";

const token = "correct-horse-battery-staple";
let open: PeerScene;
let closed: PeerScene;
beforeAll(async () => {
  [open, closed] = await Promise.all([peerScene(), peerScene({ token })]);
});

/** With headers that fetch would not send. */
function asked(port: number, path: string, headers: Record<string, string>, method = "GET"): Promise<number> {
  return new Promise((resolve, reject) => {
    const asking = request({ host: "127.0.0.1", port, path, method, headers }, (response) => {
      response.resume();
      response.on("end", () => resolve(response.statusCode!));
    });
    asking.on("error", reject);
    asking.end();
  });
}

describe("with a token", () => {
  test("pages, streams, metrics and actions require the token, and only probes do not", async () => {
    const paths = ["/", "/metrics", "/api/v1/self", "/api/v1/events", "/api/v1/openapi.json", "/nothing"];
    for (const path of paths) {
      const answer = await closed.get(path);
      expect([path, answer.status]).toEqual([path, 401]);
      expect(answer.headers.get("www-authenticate")).toContain("Bearer");
      expect(await json(answer)).toEqual({ error: { code: "unauthorized", message: expect.any(String) } });
    }
    expect((await closed.post("/api/v1/publish", { text: "x" })).status).toBe(401);
    for (const path of ["/healthz", "/readyz"]) expect((await closed.get(path)).status).toBe(200);
  });

  test("a dashboard request causes no browser password prompt, because the page has its own form", async () => {
    const challenge = (mode: string) => {
      return new Promise<string | undefined>((resolve, reject) => {
        const { port } = closed.endpoint;
        const asking = request({ host: "127.0.0.1", port, path: "/api/v1/self", headers: { "Sec-Fetch-Mode": mode } });
        asking.on("response", (response) => {
          response.resume();
          resolve(response.headers["www-authenticate"]);
        });
        asking.on("error", reject);
        asking.end();
      });
    };
    expect(await challenge("navigate")).toContain("Basic");
    for (const mode of ["cors", "same-origin"]) expect(await challenge(mode)).toBe('Bearer realm="hearsay"');
  });

  test("the token is accepted as a bearer token or a password, and wrong tokens are refused", async () => {
    const status = async (authorization: string) =>
      (await closed.get("/api/v1/self", { headers: { Authorization: authorization } })).status;
    const basic = (text: string) => `Basic ${Buffer.from(text).toString("base64")}`;
    expect(await status(`Bearer ${token}`)).toBe(200);
    expect(await status(basic(`anybody:${token}`))).toBe(200);
    for (const wrong of [
      `Bearer ${token}x`,
      `Bearer ${token.slice(1)}`,
      "Bearer ",
      token,
      basic(token),
      basic(`${token}:`),
      `Digest ${token}`,
    ]) {
      expect([wrong, await status(wrong)]).toEqual([wrong, 401]);
    }
    const headers = { Authorization: `Bearer ${token}` };
    expect((await closed.post("/api/v1/publish", { text: "x" }, headers)).status).toBe(200);
  });
});

describe("without a token", () => {
  test("an endpoint that others could reach is not started", async () => {
    const nobody = {} as Parameters<typeof startEndpoint>[0];
    await expect(startEndpoint(nobody, { host: "0.0.0.0", port: 0 })).rejects.toThrow("needs a token");
  });

  test("one is generated, and a client that knows only the port gets only the probes", async () => {
    const { port, address, url } = open.endpoint;
    expect(url).toMatch(new RegExp(`^${address}token/[0-9a-f]{32}/$`));
    expect((await peerScene()).endpoint.url.slice(-33)).not.toBe(url.slice(-33));
    const wrong = `/token/${"0".repeat(32)}`;
    for (const path of ["/metrics", "/api/v1/self", "/api/v1/events", `${wrong}/api/v1/self`, "/token//metrics"]) {
      expect([path, await asked(port, path, {})]).toEqual([path, 401]);
    }
    expect(await asked(port, "/api/v1/queues/purge", {}, "POST")).toBe(401);
    for (const path of ["/healthz", "/readyz"]) expect(await asked(port, path, {})).toBe(200);
  });

  test("the generated one works in the link and as a bearer token, under any host name", async () => {
    const { port, url } = open.endpoint;
    const { pathname } = new URL(url);
    const Host = "ops.example";
    expect(await asked(port, `${pathname}api/v1/self`, { Host })).toBe(200);
    expect(await asked(port, "/metrics", { Host, Authorization: `Bearer ${pathname.split("/")[2]}` })).toBe(200);
  });

  test("cross-site requests can neither read nor change anything", async () => {
    const { port, url } = open.endpoint;
    const own = { Host: `127.0.0.1:${port}`, "Content-Type": "application/json" };
    const status = (headers: Record<string, string>, method = "POST") =>
      asked(
        port,
        `${new URL(url).pathname}api/v1/${method === "POST" ? "publish" : "self"}`,
        { ...own, ...headers },
        method,
      );
    expect(await status({ Origin: "http://evil.example" })).toBe(403);
    expect(await status({ Origin: `http://localhost:${port + 1}` })).toBe(403);
    expect(await status({ Origin: "null" })).toBe(403);
    expect(await status({ "Sec-Fetch-Site": "cross-site" })).toBe(403);
    expect(await status({ "Sec-Fetch-Site": "same-site" }, "GET")).toBe(403);
    // What a form can send without being asked.
    expect(await status({ "Content-Type": "text/plain" })).toBe(415);
    // 400: served, and the body is empty.
    expect(await status({ Origin: `http://127.0.0.1:${port}`, "Sec-Fetch-Site": "same-origin" })).toBe(400);
    expect(await status({ "Sec-Fetch-Site": "none" }, "GET")).toBe(200);
    // A link on another site may be followed, to look.
    expect(await status({ "Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "navigate" }, "GET")).toBe(200);
    expect(await status({ "Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "navigate" })).toBe(403);
  });
});

test("a probe of HTTP/1.0 needs no Host, and a token is still needed", async () => {
  const status = async ({ endpoint }: PeerScene, line: string) => {
    const socket = connect(endpoint.port, "127.0.0.1");
    socket.write(`${line} HTTP/1.0\r\n\r\n`);
    return Number((await text(socket)).split(" ")[1]);
  };
  for (const scene of [open, closed]) {
    expect([await status(scene, "GET /healthz"), await status(scene, "HEAD /readyz")]).toEqual([200, 200]);
  }
  expect([await status(open, "GET /metrics"), await status(closed, "GET /metrics")]).toEqual([401, 401]);
});

test("a refusal names the variable to set, and never the token", async () => {
  const onlyMetrics = await peerScene({ metricsToken: token });
  for (const { endpoint } of [open, closed, onlyMetrics]) {
    const refusal = async (path: string) => (await json(await fetch(`${endpoint.address}${path}`))).error.message;
    expect(await refusal("metrics")).toContain("HEARSAY_METRICS_TOKEN");
    expect(await refusal("api/v1/self")).toContain("HEARSAY_HTTP_TOKEN");
    expect(await refusal("api/v1/self")).not.toMatch(/[0-9a-f]{32}|horse/);
  }
});

test("a token that was given is neither part of the URL nor accepted there", async () => {
  const given = "a".repeat(32);
  const { endpoint, get } = await peerScene({ token: given });
  expect(endpoint.url).toBe(endpoint.address);
  expect((await get(`/token/${given}/metrics`)).status).toBe(401);
});

test("behind a proxy, actions work if it passes Host on, and the refusal names the proxy if it does not", async () => {
  const { port } = closed.endpoint;
  const browser = { Origin: "https://ops.example", "Sec-Fetch-Site": "same-origin", Authorization: `Bearer ${token}` };
  const passedOn = { ...browser, Host: "ops.example", "Content-Type": "application/json" };
  // 400: served, and the body is empty.
  expect(await asked(port, "/api/v1/publish", passedOn, "POST")).toBe(400);
  const rewritten = await closed.post("/api/v1/publish", { text: "x" }, browser);
  expect([rewritten.status, (await json(rewritten)).error.message]).toEqual([403, expect.stringContaining("proxy")]);
});

test("a token can change while the endpoint runs", async () => {
  let current = token;
  const { get } = await peerScene({ token: () => current });
  const status = async (given: string) =>
    (await get("/api/v1/self", { headers: { Authorization: `Bearer ${given}` } })).status;
  expect(await status(token)).toBe(200);
  current = `new-${token}`;
  expect([await status(token), await status(current)]).toEqual([401, 200]);
});

describe("every response", () => {
  test("has headers that forbid content sniffing, caching and cross-origin reads", async () => {
    for (const path of ["/", "/api/v1/self", "/nothing", "/metrics"]) {
      const { headers } = await open.get(path);
      expect(headers.get("x-content-type-options")).toBe("nosniff");
      expect(headers.get("cache-control")).toBe("no-store");
      expect(headers.get("access-control-allow-origin")).toBeNull();
    }
    const page = await open.get("/");
    expect(page.headers.get("content-security-policy")).toMatch(/^default-src 'self'; .*frame-ancestors 'none'/);
    expect(await page.text()).toContain('<a href="./api/v1/directory">');
  });

  test("to an unknown path is 404, and to a wrong method 405 with the allowed methods", async () => {
    const answer = async (method: string, path: string) => {
      const { status, headers } = await open.get(path, { method });
      return [status, headers.get("allow")];
    };
    expect(await answer("GET", "/api/v1/nothing")).toEqual([404, null]);
    expect(await answer("GET", "/api/v2/self")).toEqual([404, null]);
    expect(await answer("POST", "/nothing")).toEqual([404, null]);
    // A single peer's endpoint has no network route.
    expect(await answer("GET", "/api/v1/network")).toEqual([404, null]);
    expect(await answer("DELETE", "/api/v1/self")).toEqual([405, "GET, HEAD"]);
    expect(await answer("GET", "/api/v1/publish")).toEqual([405, "POST"]);
    expect(await answer("PUT", "/")).toEqual([405, "GET, HEAD"]);
    expect(await answer("HEAD", "/api/v1/self")).toEqual([200, null]);
    expect((await open.get("/api/v1/self?x=1")).status).toBe(400);
  });

  test("is sent even for a malformed request", async () => {
    const { port } = open.endpoint;
    const said = await new Promise<string>((resolve, reject) => {
      const socket = connect(port, "127.0.0.1", () =>
        socket.write(`GET / HTTP/1.1\r\nX: ${"x".repeat(20_000)}\r\n\r\n`),
      );
      let text = "";
      socket.on("data", (bytes) => {
        text += bytes.toString();
      });
      socket.on("close", () => resolve(text));
      socket.on("error", reject);
    });
    expect(said).toMatch(/^HTTP\/1\.1 431 /);
    expect((await open.get("/healthz")).status).toBe(200);
  });
});
