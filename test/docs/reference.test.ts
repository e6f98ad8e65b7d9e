/** The few tables that the manual keeps. All other reference is in doc comments and help texts. */
import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import * as api from "../../src/index.ts";
import { peerConfig } from "../../src/protocol/core/config.ts";

function page(name: string): string {
  return readFileSync(`docs/${name}.md`, "utf8");
}

/** The text below a heading of the second level that begins with this title. */
function section(name: string, title: string): string {
  const sections = page(name).split(/^## /m);
  return sections.find((text) => text.startsWith(title)) ?? "";
}

/** The names that a union in the source tells apart. */
function namesIn(path: string, pattern: RegExp, from = ""): string[] {
  const source = readFileSync(path, "utf8");
  return [...source.slice(source.indexOf(from)).matchAll(pattern)].map(([, name]) => name!);
}

/** All members of the union of strings that the pattern captures. Fails if it no longer finds one. */
function unionIn(path: string, pattern: RegExp): string[] {
  const union = pattern.exec(readFileSync(path, "utf8"))?.[1];
  if (union === undefined) throw new Error(`${path} has no match for ${pattern}`);
  return union.split("|").flatMap((member) => (member.trim() === "" ? [] : JSON.parse(member)));
}

describe("docs/api", () => {
  test("has a row for every option of createPeer, and for the variables that supply them", () => {
    const options = namesIn("src/runtime/peer-options.ts", /^ {2}(\w+): true,$/gm, "const optionNames");
    expect(options).toContain("dataDir");
    expect(options.filter((name) => !section("api/create-peer", "Options").includes(`| \`${name}\` |`))).toEqual([]);
    const variables = namesIn("src/runtime/environment.ts", /"(HEARSAY_[A-Z_]+)"/g);
    expect(variables).toContain("HEARSAY_SEEDS");
    expect(variables.filter((name) => !page("api/create-peer").includes(`\`${name}\``))).toEqual([]);
  });

  test("has every code of an IdentityError", () => {
    const classes = page("api/errors");
    const codes = unionIn("src/peer/net/errors.ts", /class IdentityError.*?readonly code:(.*?);/s);
    expect(codes.filter((code) => !classes.includes(`\`${code}\``))).toEqual([]);
  });

  test("has every error code and every event", () => {
    const codes = namesIn("src/peer/api/errors.ts", /^\s+\| "([a-z-]+)"/gm);
    expect(codes.length).toBeGreaterThan(10);
    expect(codes.filter((code) => !page("api/errors").includes(`| \`${code}\` |`))).toEqual([]);
    const told = namesIn("src/protocol/core/peer-events.ts", /type: "([a-z-]+)"/g, "export type PeerEvent =");
    // These go to promises, subscribers and responders.
    const answers = "published publish-failed direct answered unanswered sent send-failed entry state-known".split(" ");
    const events = [...told, "overflow"].filter((name) => !answers.includes(name));
    expect(events.length).toBeGreaterThan(10);
    expect(events.filter((name) => !page("api/events").includes(`| \`${name}\` |`))).toEqual([]);
  });
});

test("docs/operate/failure-detection.md has the times that follow from each preset", () => {
  for (const [name, tuning] of Object.entries(api.presets)) {
    const { links, directory } = peerConfig(tuning);
    const frozenMs = links.probeIntervalMs + links.probeTimeoutMs + directory.checkTimeoutMs + directory.silentGraceMs;
    const row = page("operate/failure-detection")
      .split("\n")
      .find((line) => line.startsWith(`| \`${name}\``));
    expect(row).toContain(`| ${directory.refusedGraceMs / 1_000} s | ${frozenMs / 1_000} s |`);
  }
});

test("docs/api/storage-codes.md has one row for each code of the storage event", () => {
  const codes = namesIn("src/peer/api/events/storage-event.ts", /^ {2}\| "(.+)"/gm);
  const rows = [...page("api/storage-codes").matchAll(/^\| `(.+?)` \|/gm)];
  expect(codes).toContain("file-damaged");
  expect(rows.map(([, code]) => code).sort()).toEqual(codes.sort());
});
