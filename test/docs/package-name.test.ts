/** The name `hearsay` on npm is not ours, so nothing may tell users to fetch it. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

const name = String.raw`hearsay(?![\w./-]*\.tgz|[\w-]|@npm:)`;
const fetching = new RegExp(
  [
    String.raw`\b(?:npm|pnpm|yarn|bun|deno)(?: -\S+| global)* (?:install|i|add|dlx|x)(?: [\w@/.^=-]+)*? ${name}`,
    String.raw`\b(?:npx|pnpx|bunx|npm exec)(?: (?!--no )-\S*)* ${name}`,
    String.raw`\bnpm:${name}`,
  ].join("|"),
  "g",
);

test.each([
  ["npm install hearsay", true],
  ["npm i -g hearsay@1", true],
  ["pnpm add bullmq hearsay", true],
  ["yarn dlx hearsay secret", true],
  ["npx hearsay secret", true],
  ["npx -y hearsay", true],
  ["bunx hearsay", true],
  ['import "npm:hearsay/queue"', true],
  ["npx --no hearsay secret", false],
  ["npx --no -- hearsay --help", false],
  ["npm install ../hearsay-1.0.0.tgz", false],
  ["npm install @shop/hearsay", false],
])("whether `%s` fetches that name: %s", (command, fetches) => {
  expect(command.match(fetching) !== null).toBe(fetches);
});

test("no page, example, manifest or message has a command that fetches that name", () => {
  const nested = ["docs", "examples", "deploy", "src", "web", ".github"].flatMap((folder) =>
    readdirSync(folder, { recursive: true, encoding: "utf8" }).map((path) => join(folder, path)),
  );
  const files = [...readdirSync("."), ...nested].filter((path) => /\.(md|tsx?|mjs|html|ya?ml|service)$/.test(path));
  const found = files.flatMap(
    (path) =>
      readFileSync(path, "utf8")
        .match(fetching)
        ?.map((text) => `${path}: ${text}`) ?? [],
  );
  expect(found).toEqual([]);
});
