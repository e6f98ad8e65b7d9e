/** Compiles what users read and write against the built package: the pages' code, the examples, and `test/types/programs/`. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { hasNoOthers, within } from "../../environments/runtimes.js";
import { compilerErrors } from "../../support/compiler.js";

const complaintsOf = (project: string, compiler?: string) => compilerErrors(["-p", project], compiler);

test("natural code and code for each release compile, and wrong topics and payloads do not", async () => {
  expect(readdirSync("test/types/programs")).toContain("topics.ts");
  expect(await complaintsOf("test/types/programs")).toBe("");
});

test.skipIf(hasNoOthers)("the same type checks hold with the oldest supported TypeScript", async () => {
  expect(await complaintsOf("test/types/programs", within("typescript/bin/tsc"))).toBe("");
});

test("the examples compile with the settings of the sources", async () => {
  expect(await complaintsOf("test/types/tsconfig.examples.json")).toBe("");
});

/** What a block without imports may use. The reader's own program has these names. */
const surroundings = `
  import type * as hearsay from "hearsay";
  import type * as admin from "hearsay/admin";
  declare global {
    const peer: hearsay.Peer;
    const createPeer: typeof hearsay.createPeer;
    const json: typeof hearsay.json;
    const mail: import("hearsay/queue").Queue;
    const serveAdmin: typeof admin.serveAdmin;
    const createAdmin: typeof admin.createAdmin;
    const pino: typeof import("pino").pino;
    const server: import("node:http").Server;
    const requireAdmin: import("express").RequestHandler;
    const app: Pick<import("express").Express, "use"> &
      Pick<import("fastify").FastifyInstance, "register"> &
      Pick<import("hono").Hono, "mount">;
    type Job<Value> = hearsay.Job<Value>;
    type HearsayError = hearsay.HearsayError;
  }`;

test("each block of code in the README and the guides is strict TypeScript", async () => {
  const references = ["messages", "peer", "requests"];
  const pages = [
    ...["README.md", "docs/start.md", "docs/guarantees.md", "docs/http.md"],
    ...["deploy", "monitoring", "network", "shutdown"].map((name) => `docs/operate/${name}.md`),
    ...readdirSync("docs/guides").map((name) => `docs/guides/${name}`),
    ...references.map((name) => `docs/api/${name}.md`),
  ];
  // Within this repository, `hearsay` is a package.
  const folder = mkdtempSync("dist/blocks-");
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const page of pages) {
    const text = readFileSync(page, "utf8");
    for (const { 1: code, index } of text.matchAll(/^ *```(?:[jt]s|javascript|typescript)\n([\s\S]*?)^ *```$/gm)) {
      // With empty lines in front, a complaint names the line of the page.
      const before = "\n".repeat(text.slice(0, index).split("\n").length);
      writeFileSync(join(folder, `${page.replaceAll("/", "-")}-${before.length}.mts`), before + code);
    }
  }
  expect(readdirSync(folder).length).toBeGreaterThan(pages.length);
  writeFileSync(join(folder, "surroundings.d.ts"), surroundings);
  writeFileSync(join(folder, "tsconfig.json"), '{ "extends": "../../test/types/programs/tsconfig.json" }');
  expect(await complaintsOf(folder)).toBe("");
});
