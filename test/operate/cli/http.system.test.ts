import { spawn } from "node:child_process";
import { closeSync, fchmodSync, openSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join, resolve } from "node:path";
import stringWidth from "string-width";
import { describe, expect, test } from "vitest";
import { ratesOf } from "../../../src/operate/cli/commands/top/snapshot.ts";
import { renderTop, type TopState } from "../../../src/operate/cli/commands/top/view.ts";
import { createColors } from "../../../src/operate/cli/terminal/colors.ts";
import { environment } from "../../../src/runtime/environment.ts";
import { killedAtEnd } from "../../support/cleanup.ts";
import { serve } from "../../support/ports.ts";
import { type Running, until, Workshop } from "./running.ts";

const workshop = new Workshop();

const token = "0123456789abcdef-token";

async function urlOf(running: Running): Promise<string> {
  const url = () => /https?:\/\/[^\s"]+/.exec(running.stdout() + running.stderr())?.[0];
  await until(() => url() !== undefined, "an endpoint", running);
  return url()!;
}

/** The link with the generated token, which is not printed to a pipe. */
async function savedLinkOf(running: Running): Promise<string> {
  const file = () => /the link with the token in (.+)\n/.exec(running.stdout() + running.stderr())?.[1];
  await until(() => file() !== undefined, "a link", running);
  return readFileSync(file()!, "utf8").trim();
}

describe("--http", () => {
  test("on an address that other machines can reach refuses to start without a token, and says what to do", async () => {
    for (const command of ["peer", "seed", "up"]) {
      const port = command === "seed" ? ["--port", "0"] : [];
      const running = workshop.run([command, ...port, "--http", "0.0.0.0:0"], "");
      expect(await running.exit()).toBe(10);
      expect(running.stderr()).toBe(
        "error: --http 0.0.0.0: other machines can reach it, so it needs a token: give --http-token-file or HEARSAY_HTTP_TOKEN\n",
      );
      expect(running.stdout()).toBe("");
    }
  });

  test("takes a token from a file or the environment, and refuses a short or missing one", async () => {
    const file = join(workshop.folder, "token");
    writeFileSync(file, `${token}\n`);
    const peer = workshop.run(["peer", "--http", "0.0.0.0:0", "--http-token-file", file], "");
    const url = await urlOf(peer);
    expect((await fetch(`${url}api/v1/self`)).status).toBe(401);
    const asked = await fetch(`${url}api/v1/self`, { headers: { Authorization: `Bearer ${token}` } });
    expect(await asked.json()).toMatchObject({
      kind: "peer",
      isReady: true,
      actions: ["publish", "ask", "set", "delete"],
    });
    expect((await fetch(`${url}healthz`)).status).toBe(200);
    const top = workshop.run(["top", url, "--count", "1"], "", { HEARSAY_HTTP_TOKEN: token });
    expect(await top.exit()).toBe(0);
    expect(top.stdout()).toMatch(/^hearsay top · peer \S+ of \w+ · up /);
    const refused = workshop.run(["top", url, "--count", "1"], "");
    expect(await refused.exit()).toBe(10);
    expect(refused.stderr()).toContain("requires a token");
    peer.child.kill("SIGINT");
    expect(await peer.exit()).toBe(0);
    writeFileSync(file, "short\n");
    const short = workshop.run(["peer", "--http", "0", "--http-token-file", file], "");
    expect(await short.exit()).toBe(10);
    expect(short.stderr()).toContain("shorter than 16 characters");
    const missing = workshop.run(["peer", "--http", "0", "--http-token-file", "nowhere"], "");
    expect(await missing.exit()).toBe(10);
    expect(missing.stderr()).toContain("there is no such file");
  });

  test.each([
    "peer --host 127.0.0.1 --log-dir logs",
    "seed --port 0 --host 127.0.0.1 --log-dir logs",
    "queue replica mail --memory --host 127.0.0.1",
    "up --peers 2 --seeds 1 --messages 0 --log-dir logs",
    "up --peers 2 --seeds 1 --messages 0 --log-dir logs --dialect classic",
  ])("of %s lets in only those who have its link, which no log file has", async (command) => {
    const place = new Workshop();
    const running = place.run([...command.split(" "), "--http", "0"]);
    const url = await savedLinkOf(running);
    const { origin, port, pathname } = new URL(url);
    const generated = pathname.split("/")[2]!;
    const urls = [`${url}api/v1/self`, `${origin}/api/v1/self`, `${origin}/metrics`, `${origin}/healthz`];
    expect(await Promise.all(urls.map(async (one) => (await fetch(one)).status))).toEqual([200, 401, 401, 200]);
    const top = (env = {}) => place.run(["top", port, "--count", "1"], "", env);
    const refused = top();
    expect([await refused.exit(), refused.stderr()]).toEqual([10, expect.stringContaining("set HEARSAY_HTTP_TOKEN")]);
    expect(await top({ HEARSAY_HTTP_TOKEN: generated }).exit()).toBe(0);
    running.child.kill("SIGINT");
    expect(await running.exit()).toBe(0);
    const logs = readdirSync(place.folder, { recursive: true, encoding: "utf8" }).filter((name) => /\.txt$/.test(name));
    expect(logs.length > 0).toBe(command.includes("--log-dir"));
    for (const name of logs) expect(place.read(name)).not.toContain(generated);
  });

  test.each([
    ["peer --host 127.0.0.1", 0o644, false],
    ["peer --host 127.0.0.1 --json", 0o644, false],
    ["up --peers 1 --seeds 1", 0o644, false],
    ["peer --host 127.0.0.1", 0o600, true],
  ])("of %s writes its link to a file only if that is private (mode %d)", async (command, mode, hasLink) => {
    const place = new Workshop();
    const file = openSync(join(place.folder, "output.log"), "w");
    fchmodSync(file, mode);
    const words = [resolve("lib/cli/main.js"), ...command.split(" "), "--http", "0"];
    killedAtEnd(spawn(process.execPath, words, { cwd: place.folder, stdio: ["pipe", file, file] }));
    closeSync(file);
    await until(() => /\/token\/|admin-link/.test(place.read("output.log")), "it prints its link, or names a file");
    expect(place.read("output.log").includes("/token/")).toBe(hasLink);
    expect(place.read("output.log").includes("admin-link")).toBe(!hasLink);
  });

  test("serves a seed's registrations, and is refused for a taken port, a bad value or a classic peer", async () => {
    const seed = await workshop.listening(["seed", "--port", "0", "--http", "0"]);
    const url = await savedLinkOf(seed);
    expect(await (await fetch(`${url}api/v1/registrations`)).json()).toMatchObject({ total: 0, registrations: [] });
    const { port } = new URL(url);
    const second = workshop.run(["seed", "--port", "0", "--http", port], "");
    expect(await second.exit()).toBe(3);
    const wrong = workshop.run(["peer", "--http", "nonsense:x"], "");
    expect(await wrong.exit()).toBe(2);
    const classic = workshop.run(["peer", "--dialect", "classic", "--http", "0", "--port", "0"], "");
    expect(await classic.exit()).toBe(2);
    expect(classic.stderr()).toContain("--http works only with --dialect native");
  });
});

describe("hearsay up", () => {
  test("serves an endpoint unless --no-http is given, and top shows a peer that was frozen through it", async () => {
    const up = workshop.run(["up", "--peers", "3", "--seeds", "1", "--messages", "0", "--json"], "");
    const url = await urlOf(up);
    await until(() => up.stdout().includes('"ready"'), "all are linked", up);
    const top = workshop.run(["top", url, "--json", "--every", "100ms"], "");
    await until(() => top.events().length >= 2, "two looks", top);
    const headers = { "Content-Type": "application/json" };
    const answer = await fetch(`${url}api/v1/peers/p2/freeze`, { method: "POST", headers });
    expect(await answer.json()).toEqual({ done: true });
    const statusOf = () => (top.events().at(-1) as unknown as Shown).network.peers[1]!.status;
    await until(() => statusOf() === "frozen", "top shows it", top);
    top.child.kill("SIGINT");
    expect(await top.exit()).toBe(0);
    expect(top.stderr()).toBe("");
    up.child.kill("SIGINT");
    expect(await up.exit()).toBe(0);
    expect(up.events().map(({ event }) => event)).toContain("frozen");
    const without = workshop.run(["up", "--peers", "2", "--for", "100ms", "--messages", "0", "--no-http"], "");
    expect(await without.exit()).toBe(0);
    expect(without.stdout()).not.toContain("http://");
  });
});

interface Shown {
  readonly network: { readonly peers: readonly { readonly status: string }[] };
}

describe("hearsay top", () => {
  test("fails if nothing answers, or if the server is not an admin endpoint", async () => {
    const nothing = workshop.run(["top", "127.0.0.1:9"], "");
    expect(await nothing.exit()).toBe(1);
    expect(nothing.stderr()).toMatch(/^error: nothing answers at http:\/\/127\.0\.0\.1:9\/: /);
    const other = createServer((_request, response) => response.writeHead(404).end("what?"));
    const top = workshop.run(["top", String(await serve(other))], "");
    expect(await top.exit()).toBe(1);
    expect(top.stderr()).toContain("is not an admin endpoint of Hearsay: status 404");
  });

  test("fits into any terminal", () => {
    const someone = { id: "ab".repeat(16), name: null, address: "127.0.0.1:5000" };
    const counters = {
      kind: "peer",
      at: 2_000,
      upMs: 61_000,
      delivered: 30,
      published: 2,
      duplicates: 1,
      gaps: 0,
      neighbors: 1,
      connections: 1,
      directory: { alive: 50, suspect: 0, dead: 0, left: 0 },
      historyMessages: 3,
      historyBytes: 300,
    } as const;
    const entry = { ...someone, dialect: "native", status: "alive", epoch: 1, incarnation: 1, since: 1 } as const;
    const link = {
      dialect: "native" as const,
      security: "plain" as const,
      secret: null,
      since: 1,
      rttMs: 3,
      isCongested: false,
      queuedBytes: 0,
      eager: [],
      lazy: [],
    };
    const state: TopState = {
      url: "http://127.0.0.1:1/",
      failure: undefined,
      events: ["join \u001b[2J 名前".repeat(20)],
      hasKeys: true,
      snapshot: {
        self: {
          kind: "peer",
          version: "1",
          id: someone.id,
          address: someone.address,
          network: environment.network,
          dialect: "native",
          tags: {},
          isExposed: false,
          certificateExpiresAt: null,
          startedAt: 1,
          now: 2_000,
          isReady: true,
          notReady: [],
          actions: [],
        },
        counters,
        rates: ratesOf(counters, { ...counters, at: 1_000, delivered: 10 }),
        neighbors: { observer: someone, sendsStraight: true, neighbors: [{ ...someone, ...link }] },
        directory: {
          observer: someone,
          counts: counters.directory,
          matching: 50,
          next: null,
          peers: Array.from({ length: 50 }, () => ({
            ...entry,
            tags: { role: `\u202e${"名前".repeat(40)}` },
            seenAt: null,
            rttMs: 3,
            isSelf: false,
          })),
        },
      },
    };
    for (const columns of [1, 20, 80, 200]) {
      for (const rows of [1, 5, 24, 100]) {
        const lines = renderTop(state, { columns, rows }, createColors(false));
        expect(lines.length).toBeLessThanOrEqual(Math.max(1, rows - 1));
        for (const one of lines) expect(stringWidth(one)).toBeLessThanOrEqual(columns);
        // No escape code, and no character that changes the reading direction.
        for (const character of ["\u001b", "\u202e"]) expect(lines.join("")).not.toContain(character);
      }
    }
    const text = renderTop(state, { columns: 100, rows: 24 }, createColors(false)).join("\n");
    expect(text).toContain("30 delivered (20.0/s)");
    expect(text).toMatch(/3 ms +straight/);
    expect(text).toContain("… and ");
  });
});
