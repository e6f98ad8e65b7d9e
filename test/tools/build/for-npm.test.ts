import { spawnSync } from "node:child_process";
import { copyFileSync, cpSync, existsSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { expect, test } from "vitest";
import manifest from "../../../package.json" with { type: "json" };
import { tempFolder } from "../../support/cleanup.js";

const sample = (source: string, folder: string) =>
  `[Peer](${source}), [maps](${folder}) and [a page](../start.md#install)\n\n\`\`\`js\nhandlers[0](../../src/index.ts)\n\`\`\`\n`;

function prepare(...words: string[]) {
  const cwd = tempFolder();
  const changed = ["README.md", "package.json"];
  for (const name of readdirSync(".").filter((name) => name !== "docs"))
    (changed.includes(name) ? copyFileSync : symlinkSync)(resolve(name), join(cwd, name));
  cpSync("docs", join(cwd, "docs"), { recursive: true });
  const page = join(cwd, "docs/api/sample.md");
  writeFileSync(page, sample("../../src/api/peer.ts", "../../src/api/maps"));
  const program = ["--import", "tsx", resolve("tools/build/for-npm.ts"), ...words];
  const { status, stderr } = spawnSync(process.execPath, program, { cwd, encoding: "utf8" });
  const [readme, published] = changed.map((name) => readFileSync(join(cwd, name), "utf8"));
  return { status, stderr, readme, published: JSON.parse(published), page: readFileSync(page, "utf8") };
}

test("the published package has the maintainer's name, and a README that needs no file beside it", () => {
  const { status, readme, published } = prepare("@shop/hearsay", "shop/gossip");
  expect(status).toBe(0);
  const repository = { type: "git", url: "git+https://github.com/shop/gossip.git" };
  expect(published).toEqual({ ...manifest, name: "@shop/hearsay", repository });

  const tag = `v${manifest.version}`;
  const targets = (pattern: RegExp) => Array.from(readme.matchAll(pattern), ([, target]) => target);
  const pictures = targets(/!\[[^\]]*\]\(([^)]*)/g);
  expect(pictures.length).toBeGreaterThan(0);
  const raw = `https://raw.githubusercontent.com/shop/gossip/${tag}/`;
  expect(pictures.filter((url) => !(url.startsWith(raw) && existsSync(url.slice(raw.length))))).toEqual([]);
  // Markdown's inline links, its reference links, and HTML.
  const links = targets(/(?:\]\(|^\[[^\]]+\]: |\b(?:src|srcset|href)=")([^)"\s]*)/gm);
  expect(links.filter((url) => !/^(https:|#)/.test(url))).toEqual([]);
  expect(links).toContain(`https://github.com/shop/gossip/blob/${tag}/docs/start.md#install`);
});

test("the manual's links to sources lead to the version's tag, and its other links stay", () => {
  const urlOf = (kind: string, path: string) => `https://github.com/shop/gossip/${kind}/v${manifest.version}/${path}`;
  expect(prepare("@shop/hearsay", "shop/gossip").page).toBe(
    sample(urlOf("blob", "src/api/peer.ts"), urlOf("tree", "src/api/maps")),
  );
});

test("without a chosen name, nothing is prepared for publishing", () => {
  expect(prepare("", "shop/gossip")).toMatchObject({
    status: 2,
    stderr: expect.stringContaining("a name on npm that you own"),
    published: manifest,
  });
});
