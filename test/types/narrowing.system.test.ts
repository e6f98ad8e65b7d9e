/** The types refuse a value that may be missing where it would widen a call. */
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { expect, test } from "vitest";
import { tempFolder } from "../support/cleanup.ts";
import { compilerErrors } from "../support/compiler.ts";

const head = `
  import type { Peer } from "hearsay";
  import type { Queue } from "hearsay/queue";
  declare const peer: Peer;
  declare const mail: Queue;
  declare const user: { name?: string; count?: number; isSelf?: boolean };
  peer.subscribe();
  peer.subscribe("*", { signal: undefined });
  peer.request("a", "", { key: "ann", timeoutMs: user.count });`;

const argumentsRefused = ["peer.subscribe(user.name)", "peer.subscribe(undefined, {})"];
const optionsRefused = [
  'peer.enqueue("a", "", { to: user.name })',
  'peer.ask("a", "", { to: user.name })',
  'peer.request("a", "", { key: user.name })',
  'peer.request("a", "", { where: undefined })',
  "peer.findPeers({ answers: user.name })",
  "peer.peers({ where: { isSelf: user.isSelf } })",
  'peer.owners("a", 2, { where: { tags: { role: user.name } } })',
  'mail.purge("failed", { olderThanMs: user.count })',
  'mail.purge("failed", { limit: user.count })',
];

test.each([
  ["strict", argumentsRefused],
  ["exactOptionalPropertyTypes", [...argumentsRefused, ...optionsRefused]],
])("with %s, a selection that may be undefined does not compile", async (flag, calls) => {
  const folder = tempFolder();
  mkdirSync(join(folder, "node_modules"));
  symlinkSync(resolve("."), join(folder, "node_modules/hearsay"));
  writeFileSync(join(folder, "program.mts"), [head, ...calls].join("\n// @ts-expect-error\n"));
  const compilerOptions = { strict: true, [flag]: true, module: "nodenext", skipLibCheck: true, noEmit: true };
  writeFileSync(join(folder, "tsconfig.json"), JSON.stringify({ compilerOptions, files: ["program.mts"] }));
  expect(await compilerErrors(["-p", folder])).toBe("");
});
