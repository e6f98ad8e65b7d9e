/** The admin token and the metrics token, from options, variables and files. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, test, vi } from "vitest";
import { type CreateAdminOptions, createAdmin, serveAdmin } from "../../../src/operate/admin/index.ts";
import { routesFor } from "../../../src/operate/http/routes.ts";
import { followTokens } from "../../../src/peer/net/security/endpoint-tokens.ts";
import { createSecret } from "../../../src/peer/net/security/secret.ts";
import { startTestPeer } from "../../support/api/loopback.ts";
import { atEnd, tempFolder } from "../../support/cleanup.ts";
import { until } from "../../support/patience.ts";
import { Workshop } from "../cli/running.ts";

const [token, metricsToken] = [createSecret(), createSecret()];
const startPeer = () => startTestPeer({ listen: { host: "127.0.0.1" } });
const bearer = (text: string) => ({ headers: { authorization: `Bearer ${text}` } });

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllEnvs();
});

function fileWith(content: string | Buffer): string {
  const file = join(tempFolder(), "token");
  writeFileSync(file, content);
  return file;
}

async function mounted(options?: CreateAdminOptions): Promise<(path: string, init?: RequestInit) => Promise<Response>> {
  const admin = createAdmin(await startPeer(), options);
  return (path, init) => admin.fetch(new Request(`http://localhost${path}`, init));
}

test("the metrics token opens /metrics and no other route, and the admin token still opens /metrics", async () => {
  const request = await mounted({ token, metricsToken });
  const opened: string[] = [];
  for (const { method, path } of routesFor("peer")) {
    if ((await request(path, { method, ...bearer(metricsToken) })).status !== 401) opened.push(path);
  }
  expect(opened.sort()).toEqual(["/healthz", "/metrics", "/readyz"]);
  const basic = { headers: { authorization: `Basic ${btoa(`prometheus:${metricsToken}`)}` } };
  for (const init of [bearer(token), bearer(metricsToken), basic]) {
    expect(await (await request("/metrics", init)).text()).toContain("hearsay_neighbors");
  }
  expect((await request("/metrics")).status).toBe(401);
  expect(await (await request("/api/v1/queues", bearer(metricsToken))).text()).toContain(
    "this token opens only /metrics",
  );
});

test("with only a metrics token, the API is closed even on loopback", async () => {
  const { url } = await serveAdmin(await startPeer(), { metricsToken });
  expect((await fetch(`${url}metrics`, bearer(metricsToken))).status).toBe(200);
  expect((await fetch(`${url}metrics`)).status).toBe(401);
  for (const init of [{}, bearer(metricsToken), bearer("undefined")]) {
    const response = await fetch(`${url}api/v1/queues`, init);
    expect([response.status, await response.text()]).toEqual([401, expect.stringContaining("has no admin token")]);
  }
});

test("token files from variables may be saved by Windows, and are read again when they change", async () => {
  const file = fileWith(Buffer.from(`\uFEFF${metricsToken}\r\n`, "utf16le"));
  vi.stubEnv("HEARSAY_METRICS_TOKEN_FILE", file);
  vi.stubEnv("HEARSAY_HTTP_TOKEN_FILE", fileWith(`\uFEFF${token}\r\n`));
  vi.stubEnv("HEARSAY_HTTP_TOKEN", token);
  const peer = await startPeer();
  vi.useFakeTimers({ toFake: ["setInterval"] });
  const admin = createAdmin(peer);
  const status = async (path: string, text: string) =>
    (await admin.fetch(new Request(`http://localhost${path}`, bearer(text)))).status;
  expect([await status("/api/v1/counters", token), await status("/metrics", metricsToken)]).toEqual([200, 200]);
  const next = createSecret();
  writeFileSync(file, next);
  vi.advanceTimersByTime(5_000);
  await until(async () => (await status("/metrics", next)) === 200, "the new token is accepted");
  expect(await status("/metrics", metricsToken)).toBe(401);
});

test.each<[string, CreateAdminOptions, Record<string, string>]>([
  ["the metrics token equals the admin token", { token }, { HEARSAY_METRICS_TOKEN: token }],
  ["the token in the option metricsToken is shorter than 16", { token, metricsToken: "short" }, {}],
  ["metricsToken must be a string", { token, metricsToken: 1 as never }, {}],
  ['a token has no effect with auth: "application"', { auth: "application", metricsToken }, {}],
  ["gone.txt, which HEARSAY_HTTP_TOKEN_FILE names: there is no such file", {}, { HEARSAY_HTTP_TOKEN_FILE: "gone.txt" }],
  ["may be the secret itself), which HEARSAY_METRICS_TOKEN_FILE names", {}, { HEARSAY_METRICS_TOKEN_FILE: token }],
  ["too large", {}, { HEARSAY_HTTP_TOKEN_FILE: fileWith("x".repeat(70_000)) }],
  ["have different tokens", {}, { HEARSAY_HTTP_TOKEN: token, HEARSAY_HTTP_TOKEN_FILE: fileWith(metricsToken) }],
])("the endpoint refuses to start: %s", async (message, options, variables) => {
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
  await expect(mounted(options)).rejects.toMatchObject({
    code: "bad-option",
    message: expect.stringContaining(message),
  });
});

test("where the runtime denies access to variables, an endpoint starts only if it is given its token", async () => {
  const peer = await startPeer();
  const { env } = process;
  process.env = new Proxy(env, {
    get(_target, name: string) {
      if (String(name).startsWith("HEARSAY_")) throw new Error(`Requires env access to ${name}`);
      return env[name];
    },
  });
  atEnd(() => (process.env = env));
  const admin = createAdmin(peer, { token });
  expect((await admin.fetch(new Request("http://localhost/metrics"))).status).toBe(401);
  await expect(serveAdmin(peer)).rejects.toThrow("Requires env access to HEARSAY_HTTP_TOKEN");
});

test("a command takes the metrics token from a file, and refuses one that is the admin token", async () => {
  const workshop = new Workshop();
  const words = ["seed", "--port=0", "--json", "--metrics-token-file", fileWith(metricsToken)];
  const seed = workshop.run([...words, "--http=0"], "", { HEARSAY_HTTP_TOKEN: token });
  const urlOf = () => seed.events().find(({ event }) => event === "http")?.url;
  await until(() => urlOf() !== undefined, "the endpoint listens");
  expect((await fetch(`${urlOf()}metrics`, bearer(metricsToken))).status).toBe(200);
  expect((await fetch(`${urlOf()}api/v1/counters`, bearer(metricsToken))).status).toBe(401);
  expect(await workshop.run([...words, "--http=0"], "", { HEARSAY_HTTP_TOKEN: metricsToken }).exit()).toBe(10);
  expect(await workshop.run(words, "").exit()).toBe(2);
});

test("a token file that is changed to the other token is ignored", async () => {
  const [admin, metrics] = [token, metricsToken].map((text) => ({ text, file: fileWith(text) }));
  const warnings: string[] = [];
  const followed = followTokens({ admin, metrics }, (message) => warnings.push(message));
  atEnd(() => followed.close());
  writeFileSync(admin!.file, metricsToken);
  await until(() => warnings.length > 0, "the file is read again");
  expect([followed.token!(), warnings]).toEqual([token, [expect.stringContaining("equals the admin token")]]);
});
