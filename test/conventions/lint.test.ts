/** `npm run lint` checks the arrows and the purity of the core. Here it gets violations of each kind, and must refuse them. */
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { tempFolder } from "../support/cleanup.js";

type Planted = readonly [path: string, code: string, rule: string];

const refused: readonly Planted[] = [
  ["src/core/up.ts", 'import "../wire/x.js";', "plugin"],
  ["src/wire/native/types.ts", 'export type { X } from "../../net/x.js";', "plugin"],
  ["src/net/dynamic.ts", 'await import("../runtime/x.js");', "plugin"],
  ["src/sim/sockets.ts", 'import "../net/x.js";', "plugin"],
  ["src/cli/entry.ts", 'import "../index.js";', "plugin"],
  ["src/adapters/inside.ts", 'import "../api/x.js";', "plugin"],
  ["src/cli/commands/peer/out.ts", 'import "../../../../test/x.js";', "plugin"],
  ["src/unlisted/any.ts", 'import "../core/x.js";', "plugin"],
  ["src/core/links/down.ts", 'import "../directory/x.js";', "plugin"],
  ["src/core/session/down.ts", 'import "../plumtree/x.js";', "plugin"],
  ["src/core/timing/up.ts", 'import "../links/x.js";', "plugin"],
  ["src/core/links/load.ts", "if (io.load.isOverloaded) wait();", "plugin"],
  ["src/net/lag.ts", "export const { lagMs } = load;", "plugin"],
  ["src/core/maps/owner.ts", 'import "../peer-core.js";', "plugin"],
  ["src/core/maps/out.ts", 'import "../../api/x.js";', "plugin"],
  ["src/observe/queues.ts", 'import "../queue/index.js";', "plugin"],
  ["src/api/options/up.ts", 'import "../calls/x.js";', "plugin"],
  ["src/api/calls/jobs/owner.ts", 'export type { X } from "../../peer-services.js";', "plugin"],
  ["src/bullmq/up.ts", 'import "../runtime/x.js";', "plugin"],
  ["src/bullmq/test/up.ts", 'import "../../runtime/x.js";', "plugin"],
  ["src/bullmq/inner.ts", 'export type { X } from "../queue/model/x.js";', "plugin"],
  ["src/cli/commands/queue/inner.ts", 'await import("../../../queue/options.js");', "plugin"],
  ["src/queue/model/up.ts", 'import "../protocol/x.js";', "plugin"],
  ["src/queue/replication/up.ts", 'import "../leader/x.js";', "plugin"],
  ["src/queue/leader/commands/beside.ts", 'import "../../worker/x.js";', "plugin"],
  ["src/queue/client/owner.ts", 'import "../endpoint/x.js";', "plugin"],
  ["src/queue/endpoint/endpoint.ts", 'import "../host/x.js";', "plugin"],
  ["src/queue/replica/event-expiry.ts", 'export type { X } from "../host/x.js";', "plugin"],
  ["src/queue/host/factory.ts", 'import "../factory/x.js";', "plugin"],
  ["tools/lab/experiments/sockets.ts", 'import "../../../src/net/x.js";', "plugin"],
  ["web/graph/page.ts", 'import "../dashboard/x.js";', "plugin"],
  ["web/dashboard/core.ts", 'import "../../src/core/x.js";', "plugin"],
  ["web/dashboard/values.tsx", 'import { x } from "../../src/http/schemas.js";\nx();', "plugin"],
  ["web/dashboard/files.ts", 'import "node:fs";', "noNodejsModules"],
  ["src/core/session/node.ts", 'import "node:timers/promises";', "noRestrictedImports"],
  ["src/wire/package.ts", 'import "@scope/package";', "noRestrictedImports"],
  ["src/core/maps/clock.ts", "Date.now();", "noRestrictedGlobals"],
  ["src/seed/timer.ts", "setTimeout(() => {});", "noRestrictedGlobals"],
  ["src/sim/clock.ts", "performance.now();", "noRestrictedGlobals"],
  ["src/classic/random.ts", "Math.random();", "noJsRestrictedProperties"],
  ["src/api/hen.ts", 'import type { Egg } from "./egg.js";\nexport type Hen = Egg[];', "noImportCycles"],
  ["src/api/egg.ts", 'import type { Hen } from "./hen.js";\nexport type Egg = Hen[];', "noImportCycles"],
  ["test/alone.test.ts", 'test.only("alone", () => {});', "noFocusedTests"],
];

const accepted = {
  "src/cli/commands/doctor/fine.ts": 'import "../../../queue/internal.js";\nimport "../queue/x.js";',
  "src/core/timing/fine.ts": "if (load.isOverloaded) wait();",
  "src/core/plumtree/fine.ts": 'import "../links/x.js";\nimport "../random.js";\nimport "./x.js";',
  "src/queue/leader/commands/fine.ts": 'import "../../replication/x.js";\nimport "../../types.js";\nimport "../x.js";',
  "src/queue/entry/open-queue.ts": 'import "../host/x.js";',
  "src/net/security/fine.ts": 'import "node:tls";\nimport "../../wire/x.js";\nimport "../x.js";\nDate.now();',
  "web/dashboard/fine.ts": 'import type { X } from "../../src/http/schemas.js";\nexport type Y = X;',
};

const folder = tempFolder();
let complaints: readonly { readonly category: string; readonly location: { readonly path: string } }[];

beforeAll(() => {
  for (const path of ["biome.jsonc", "tools/build/arrows.grit", "tools/build/timing.grit"])
    cpSync(path, join(folder, path));
  for (const [path, code] of [...refused, ...Object.entries(accepted)]) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), code);
  }
  const lint = [resolve("node_modules/@biomejs/biome/bin/biome"), "lint", "--reporter=json", "--max-diagnostics=none"];
  const { status, stdout, stderr } = spawnSync(process.execPath, lint, { cwd: folder, encoding: "utf8" });
  expect(status, stderr).toBe(1);
  complaints = JSON.parse(stdout).diagnostics;
});

function rulesBrokenBy(path: string): string[] {
  return complaints
    .filter(({ location }) => location.path.replaceAll("\\", "/") === path)
    .map(({ category }) => category.replace(/.*\//, ""));
}

test.each(refused)("the linter refuses %s", (path, _code, rule) => {
  expect(rulesBrokenBy(path)).toEqual([rule]);
});

test.each(Object.keys(accepted))("the linter accepts %s", (path) => {
  expect(rulesBrokenBy(path)).toEqual([]);
});
