/** A relative path leads into the reader's project, where a development server such as Vite serves every file. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

const relative = String.raw`(?:\$PWD/)?[a-z.][\w./-]*`;
const inProject = new RegExp(
  [
    String.raw`(?:--(?:secret|http-token|metrics-token|redis-password)-file[ =]|_FILE=|\bsecret > |file: |-v ")${relative}\.txt`,
    String.raw`(?:HEARSAY_DATA_DIR=|createPeer\(\{ dataDir: ")${relative}`,
  ].join("|"),
  "g",
);

test.each([
  ["hearsay secret > secret.txt", true],
  ["hearsay peer --secret-file deploy/secret.txt", true],
  ["file: ../http-token.txt", true],
  ["HEARSAY_DATA_DIR=data node app.js", true],
  ['createPeer({ dataDir: "./data" })', true],
  ["hearsay secret > ~/secret.txt", false],
  ['createPeer({ dataDir: "/var/lib/shop" })', false],
])("whether `%s` names a path in the project: %s", (command, isInside) => {
  expect(command.match(inProject) !== null).toBe(isInside);
});

test("no page, example, help text or comment puts a secret or a data directory into the project", () => {
  const files = ["docs", "examples", "deploy", "src"]
    .flatMap((folder) => readdirSync(folder, { recursive: true, encoding: "utf8" }).map((path) => join(folder, path)))
    .filter((path) => /\.(?:md|ts|mjs|yaml|service)$/.test(path));
  const found = ["README.md", "Dockerfile", ...files].flatMap((file) =>
    (readFileSync(file, "utf8").match(inProject) ?? []).map((text) => `${file}: ${text}`),
  );
  expect(found).toEqual([]);
});
