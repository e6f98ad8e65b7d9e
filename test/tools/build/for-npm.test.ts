import { spawnSync } from "node:child_process";
import { copyFileSync, existsSync, readdirSync, readFileSync, symlinkSync } from "node:fs";
import { join, resolve } from "node:path";
import { expect, test } from "vitest";
import manifest from "../../../package.json" with { type: "json" };
import { tempFolder } from "../../support/cleanup.ts";

function prepare(...words: string[]) {
  const cwd = tempFolder();
  const changed = ["README.md", "package.json"];
  for (const name of readdirSync("."))
    (changed.includes(name) ? copyFileSync : symlinkSync)(resolve(name), join(cwd, name));
  const program = [resolve("tools/build/for-npm.ts"), ...words];
  const { status, stderr } = spawnSync(process.execPath, program, { cwd, encoding: "utf8" });
  const [readme, published] = changed.map((name) => readFileSync(join(cwd, name), "utf8"));
  return { status, stderr, readme, published: JSON.parse(published) };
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

test("without a chosen name, nothing is prepared for publishing", () => {
  expect(prepare("", "shop/gossip")).toMatchObject({
    status: 2,
    stderr: expect.stringContaining("a name on npm that you own"),
    published: manifest,
  });
});
