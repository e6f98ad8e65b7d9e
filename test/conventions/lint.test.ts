/** `npm run lint` checks the arrows and the purity of the core. Here it gets violations of each kind, and must refuse them. */
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { tempFolder } from "../support/cleanup.ts";

type Planted = readonly [path: string, code: string, rule: string];

const refused: readonly Planted[] = [
  ["src/peer/up.ts", 'import "../durable/keys/x.js";', "plugin"],
  ["src/durable/shards/entry.ts", 'import "../../index.js";', "plugin"],
  ["src/protocol/core/up.ts", 'import "../wire/x.js";', "plugin"],
  ["src/protocol/wire/native/types.ts", 'export type { X } from "../../../peer/net/x.js";', "plugin"],
  ["src/peer/net/dynamic.ts", 'await import("../../runtime/x.js");', "plugin"],
  ["src/sim/sockets.ts", 'import "../peer/net/x.js";', "plugin"],
  ["src/operate/cli/entry.ts", 'import "../../index.js";', "plugin"],
  ["src/integrations/adapters/inside.ts", 'import "../../peer/api/x.js";', "plugin"],
  ["src/operate/cli/commands/peer/out.ts", 'import "../../../../../test/x.js";', "plugin"],
  ["src/unlisted/any.ts", 'import "../protocol/core/x.js";', "plugin"],
  ["src/protocol/core/links/down.ts", 'import "../directory/x.js";', "plugin"],
  ["src/protocol/core/session/down.ts", 'import "../plumtree/x.js";', "plugin"],
  ["src/protocol/core/timing/up.ts", 'import "../links/x.js";', "plugin"],
  ["src/protocol/core/links/load.ts", "if (io.load.isOverloaded) wait();", "plugin"],
  ["src/peer/net/lag.ts", "export const { lagMs } = load;", "plugin"],
  ["src/protocol/core/maps/owner.ts", 'import "../peer-core.js";', "plugin"],
  ["src/protocol/core/maps/out.ts", 'import "../../../peer/api/x.js";', "plugin"],
  ["src/peer/observe/queues.ts", 'import "../../durable/queue/index.js";', "plugin"],
  ["src/peer/api/options/up.ts", 'import "../calls/x.js";', "plugin"],
  ["src/peer/api/calls/jobs/owner.ts", 'export type { X } from "../../peer-services.js";', "plugin"],
  ["src/integrations/bullmq/up.ts", 'import "../../runtime/x.js";', "plugin"],
  ["src/integrations/bullmq/test/up.ts", 'import "../../../runtime/x.js";', "plugin"],
  ["src/integrations/bullmq/inner.ts", 'export type { X } from "../../durable/queue/model/x.js";', "plugin"],
  ["src/operate/cli/commands/queue/inner.ts", 'await import("../../../../durable/queue/options.js");', "plugin"],
  ["src/durable/queue/model/up.ts", 'import "../protocol/x.js";', "plugin"],
  ["src/durable/queue/replication/up.ts", 'import "../leader/x.js";', "plugin"],
  ["src/durable/queue/leader/commands/beside.ts", 'import "../../worker/x.js";', "plugin"],
  ["src/durable/queue/client/owner.ts", 'import "../endpoint/x.js";', "plugin"],
  ["src/durable/queue/endpoint/endpoint.ts", 'import "../host/x.js";', "plugin"],
  ["src/durable/queue/replica/event-expiry.ts", 'export type { X } from "../host/x.js";', "plugin"],
  ["src/durable/queue/host/factory.ts", 'import "../factory/x.js";', "plugin"],
  ["tools/lab/experiments/sockets.ts", 'import "../../../src/peer/net/x.js";', "plugin"],
  ["web/graph/page.ts", 'import "../dashboard/x.js";', "plugin"],
  ["web/dashboard/core.ts", 'import "../../src/protocol/core/x.js";', "plugin"],
  ["web/dashboard/values.tsx", 'import { x } from "../../src/operate/http/schemas.ts";\nx();', "plugin"],
  ["web/dashboard/files.ts", 'import "node:fs";', "noNodejsModules"],
  ["src/protocol/core/session/node.ts", 'import "node:timers/promises";', "noRestrictedImports"],
  ["src/protocol/wire/package.ts", 'import "@scope/package";', "noRestrictedImports"],
  ["src/protocol/core/maps/clock.ts", "Date.now();", "noRestrictedGlobals"],
  ["src/protocol/seed/timer.ts", "setTimeout(() => {});", "noRestrictedGlobals"],
  ["src/sim/clock.ts", "performance.now();", "noRestrictedGlobals"],
  ["src/protocol/classic/random.ts", "Math.random();", "noJsRestrictedProperties"],
  ["src/peer/api/hen.ts", 'import type { Egg } from "./egg.js";\nexport type Hen = Egg[];', "noImportCycles"],
  ["src/peer/api/egg.ts", 'import type { Hen } from "./hen.js";\nexport type Egg = Hen[];', "noImportCycles"],
  ["test/alone.test.ts", 'test.only("alone", () => {});', "noFocusedTests"],
];

const accepted = {
  "src/operate/cli/commands/doctor/fine.ts": 'import "../../../../durable/queue/internal.js";\nimport "../queue/x.js";',
  "src/protocol/core/timing/fine.ts": "if (load.isOverloaded) wait();",
  "src/protocol/core/plumtree/fine.ts": 'import "../links/x.js";\nimport "../random.js";\nimport "./x.js";',
  "src/durable/queue/leader/commands/fine.ts":
    'import "../../replication/x.js";\nimport "../../types.js";\nimport "../x.js";',
  "src/durable/queue/entry/open-queue.ts": 'import "../host/x.js";',
  "src/peer/net/security/fine.ts":
    'import "node:tls";\nimport "../../../protocol/wire/x.js";\nimport "../x.js";\nDate.now();',
  "web/dashboard/fine.ts": 'import type { X } from "../../src/operate/http/schemas.ts";\nexport type Y = X;',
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
