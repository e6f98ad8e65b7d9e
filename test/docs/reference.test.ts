import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { makeProgram } from "../../src/cli/program.js";
import { peerConfig } from "../../src/core/config.js";
import * as api from "../../src/index.js";
import * as sim from "../../src/sim/index.js";
import { misdeeds } from "../../src/sim/scenario/model.js";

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

/** Defaults that the text has no row for, or another number. */
function wrong(text: string, defaults: object): string[] {
  return Object.entries(defaults)
    .map(
      ([name, value]) =>
        `| \`${name}\` | ${typeof value === "number" ? value.toLocaleString("en-US") : `\`${value}\``} |`,
    )
    .filter((row) => !text.includes(row));
}

describe("docs/api", () => {
  test("names every function, class and constant of the package", () => {
    const names = Object.keys(api);
    expect(names.length).toBeGreaterThan(15);
    expect(names.filter((name) => !page("api/README").includes(`\`${name}\``))).toEqual([]);
  });

  test("names everything that hearsay/sim exports, and every fault, guarantee and misbehavior", () => {
    const text = page("internals/scenarios");
    const faults = namesIn("src/sim/scenario/model.ts", /do: "([a-z]+)"/g);
    const promises = unionIn("src/sim/scenario/guarantees.ts", /type PromiseName =(.*?);/s);
    expect(faults.length).toBeGreaterThan(18);
    const names = [...Object.keys(sim), ...faults, ...promises, ...misdeeds];
    expect(names.filter((name) => !text.includes(`\`${name}`))).toEqual([]);
  });

  test("has every status and every trait of a peer, and the codes of the other errors", () => {
    const states = namesIn("src/core/model/record.ts", /"(\w+)"/g, "export type PeerStatus").slice(0, 4);
    const fields = namesIn("src/core/model/record.ts", /^ {2}readonly (\w+):/gm, "export interface PeerState");
    const traits = namesIn("src/api/membership/peer-filter.ts", /^ {2}readonly (\w+)\?:/gm);
    expect(states).toContain("left");
    expect(fields).toContain("isSelf");
    expect(traits).toContain("tags");
    const who =
      section("guides/membership", "Status") +
      section("api/peer", "Listing peers") +
      section("api/peer", "`PeerState`");
    expect([...states, ...fields, ...traits].filter((name) => !who.includes(`\`${name}\``))).toEqual([]);
    const classes = page("api/errors");
    const codes = unionIn("src/net/errors.ts", /class IdentityError.*?readonly code:(.*?);/s);
    expect(codes.filter((code) => !classes.includes(`\`${code}\``))).toEqual([]);
  });

  test("has every error code and every event", () => {
    const codes = namesIn("src/api/errors.ts", /^\s+\| "([a-z-]+)"/gm);
    expect(codes.length).toBeGreaterThan(10);
    expect(codes.filter((code) => !page("api/errors").includes(`| \`${code}\` |`))).toEqual([]);
    const told = namesIn("src/core/peer-events.ts", /type: "([a-z-]+)"/g, "export type PeerEvent =");
    // These go to promises, subscribers and responders.
    const answers = "published publish-failed direct answered unanswered sent send-failed entry state-known".split(" ");
    const events = [...told, "overflow"].filter((name) => !answers.includes(name));
    expect(events.length).toBeGreaterThan(10);
    expect(events.filter((name) => !page("api/events").includes(`| \`${name}\` |`))).toEqual([]);
  });

  test("has every preset with all that it changes", () => {
    const text = section("api/tunables", "Presets");
    for (const [name, tuning] of Object.entries(api.presets)) {
      const row = text.split("\n").find((line) => line.startsWith(`| \`${name}\` |`));
      const changes = Object.values(tuning).flatMap((part) => Object.entries<number>(part));
      const words = changes.map(([tunable, value]) => `\`${tunable}\` ${value.toLocaleString("en-US")}`);
      expect(row?.split(" | ").at(-1), name).toBe(`${words.join(", ") || "none"} |`);
    }
  });

  test("has every tunable with its default", () => {
    const { maxPayloadBytes, ...parts } = api.peerDefaults;
    for (const [name, defaults] of Object.entries(parts)) {
      expect(wrong(section("api/tunables", `\`${name}\`:`), defaults), name).toEqual([]);
    }
    expect(wrong(page("api/tunables"), { maxPayloadBytes })).toEqual([]);
    expect(wrong(section("operate/seeds", "`createSeed`"), api.seedDefaults)).toEqual([]);
    expect(wrong(section("classic", "`ClassicPeer`"), api.classicPeerDefaults)).toEqual([]);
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

test("docs/cli has each flag of a command in that command's reference, or among the shared options", () => {
  const shared = section("cli/README", "Shared options");
  const messaging = (title: string) => section("cli/messaging", `hearsay ${title}`) + shared;
  const references: Record<string, string> = {
    publish: messaging("publish"),
    subscribe: messaging("subscribe"),
    ask: messaging("ask"),
    request: messaging("request and dispatch"),
    dispatch: messaging("request and dispatch"),
    topics: messaging("topics"),
    get: messaging("get and set"),
    set: messaging("get and set"),
    peer: page("cli/peer") + section("classic", "hearsay peer") + shared,
    queue: page("cli/queue") + shared,
    doctor: page("cli/doctor") + shared,
    secret: section("cli/README", "hearsay secret"),
    seed: section("operate/seeds", "hearsay seed"),
    peers: section("cli/peers", "hearsay peers"),
    top: section("cli/peers", "hearsay top"),
    sim: section("internals/simulator", "hearsay sim\n"),
    replay: section("internals/simulator", "hearsay sim replay"),
    playground: page("cli/playground"),
  };
  const commands = makeProgram()
    .commands.flatMap((command) => [command, ...command.createHelp().visibleCommands(command)])
    .filter((command) => command.name() !== "help");
  expect(commands.length).toBeGreaterThan(13);
  for (const command of commands) {
    const name = command.parent!.name() === "queue" ? "queue" : command.name();
    const reference = references[name] ?? page(`cli/${name}`);
    const text = reference + section("cli/README", "Global options");
    const missing = command.options.map(({ long }) => long).filter((flag) => !new RegExp(`\`${flag}[ \`]`).test(text));
    expect(missing, command.name()).toEqual([]);
  }
});

test("the troubleshooting page has one row for each code of the storage event", () => {
  const codes = namesIn("src/api/events/storage-event.ts", /^ {2}\| "(.+)"/gm);
  const rows = [...section("operate/troubleshooting", "Storage events").matchAll(/^\| `(.+?)` \|/gm)];
  expect(codes).toContain("file-damaged");
  expect(rows.map(([, code]) => code).sort()).toEqual(codes.sort());
});
