/** Under npm, one Ctrl-C can arrive twice. A program whose handler is gone by then is killed during its drain. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

/** `process.once` and `events.once` on the process, unless they name an event that is not a signal. */
const oneTimeHandler = /(?:\bprocess\s*\.once\(|\bonce\(\s*process\s*,)(?!\s*["'`](?!SIG))/;

test.each([
  ['process.once("SIGTERM", stop)', true],
  ["for (const signal of signals) process.once(signal, stop)", true],
  ["await once(process, 'SIGINT')", true],
  ['process.once("beforeExit", stop)', false],
  ['process.on("SIGINT", stop)', false],
])("%s is a one-time signal handler: %s", (code, expected) => {
  expect(oneTimeHandler.test(code)).toBe(expected);
});

test("no example removes its signal handler at the first signal", () => {
  const paths = ["docs", "examples", "deploy"]
    .flatMap((folder) => readdirSync(folder, { recursive: true, encoding: "utf8" }).map((name) => join(folder, name)))
    .filter((path) => /\.(md|[cm]?[jt]s|ya?ml)$/.test(path) && !path.includes("node_modules"));
  expect(paths).toContain(join("deploy", "app", "shop.mjs"));
  expect(["README.md", ...paths].filter((path) => oneTimeHandler.test(readFileSync(path, "utf8")))).toEqual([]);
});
