/** `npm run lint` checks the arrows and the purity of the core. Here it gets violations of each kind, and must refuse them. */
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { tempFolder } from "../support/cleanup.ts";

type Planted = readonly [path: string, code: string, rule: string];

const refused: readonly Planted[] = [
  ["src/peer/up.ts", 'import "../durable/keys/x.ts";', "plugin"],
  ["src/durable/shards/entry.ts", 'import "../../index.ts";', "plugin"],
  ["src/protocol/core/up.ts", 'import "../wire/x.ts";', "plugin"],
  ["src/protocol/wire/native/types.ts", 'export type { X } from "../../../peer/net/x.ts";', "plugin"],
  ["src/peer/net/dynamic.ts", 'await import("../../runtime/x.ts");', "plugin"],
  ["src/sim/sockets.ts", 'import "../peer/net/x.ts";', "plugin"],
  ["src/operate/cli/entry.ts", 'import "../../index.ts";', "plugin"],
  ["src/integrations/adapters/inside.ts", 'import "../../peer/api/x.ts";', "plugin"],
  ["src/operate/cli/commands/peer/out.ts", 'import "../../../../../test/x.ts";', "plugin"],
  ["src/unlisted/any.ts", 'import "../protocol/core/x.ts";', "plugin"],
  ["src/protocol/core/links/down.ts", 'import "../directory/x.ts";', "plugin"],
  ["src/protocol/core/session/down.ts", 'import "../plumtree/x.ts";', "plugin"],
  ["src/protocol/core/timing/up.ts", 'import "../links/x.ts";', "plugin"],
  ["src/protocol/core/links/load.ts", "if (io.load.isOverloaded) wait();", "plugin"],
  ["src/peer/net/lag.ts", "export const { lagMs } = load;", "plugin"],
  ["src/protocol/core/maps/owner.ts", 'import "../peer-core.ts";', "plugin"],
  ["src/protocol/core/maps/out.ts", 'import "../../../peer/api/x.ts";', "plugin"],
  ["src/peer/observe/queues.ts", 'import "../../durable/queue/index.ts";', "plugin"],
  ["src/peer/api/options/up.ts", 'import "../calls/x.ts";', "plugin"],
  ["src/peer/api/calls/jobs/owner.ts", 'export type { X } from "../../peer-services.ts";', "plugin"],
  ["src/integrations/bullmq/up.ts", 'import "../../runtime/x.ts";', "plugin"],
  ["src/integrations/bullmq/test/up.ts", 'import "../../../runtime/x.ts";', "plugin"],
  ["src/integrations/bullmq/inner.ts", 'export type { X } from "../../durable/queue/model/x.ts";', "plugin"],
  ["src/operate/cli/commands/queue/inner.ts", 'await import("../../../../durable/queue/options.ts");', "plugin"],
  ["src/durable/queue/model/up.ts", 'import "../protocol/x.ts";', "plugin"],
  ["src/durable/queue/machine/up.ts", 'import "../server/x.ts";', "plugin"],
  ["src/durable/queue/server/commands/beside.ts", 'import "../../worker/x.ts";', "plugin"],
  ["src/durable/queue/client/owner.ts", 'import "../endpoint/x.ts";', "plugin"],
  ["src/durable/queue/endpoint/endpoint.ts", 'import "../entry/x.ts";', "plugin"],
  ["src/durable/queue/health/up.ts", 'export type { X } from "../endpoint/x.ts";', "plugin"],
  ["src/durable/queue/worker/factory.ts", 'import "../factory/x.ts";', "plugin"],
  ["tools/lab/experiments/sockets.ts", 'import "../../../src/peer/net/x.ts";', "plugin"],
  ["web/graph/page.ts", 'import "../dashboard/x.ts";', "plugin"],
  ["web/dashboard/core.ts", 'import "../../src/protocol/core/x.ts";', "plugin"],
  ["web/dashboard/values.tsx", 'import { x } from "../../src/operate/http/schemas.ts";\nx();', "plugin"],
  ["web/dashboard/files.ts", 'import "node:fs";', "noNodejsModules"],
  ["src/protocol/core/session/node.ts", 'import "node:timers/promises";', "noRestrictedImports"],
  ["src/protocol/wire/package.ts", 'import "@scope/package";', "noRestrictedImports"],
  ["src/protocol/core/maps/clock.ts", "Date.now();", "noRestrictedGlobals"],
  ["src/protocol/seed/timer.ts", "setTimeout(() => {});", "noRestrictedGlobals"],
  ["src/sim/clock.ts", "performance.now();", "noRestrictedGlobals"],
  ["src/protocol/classic/random.ts", "Math.random();", "noJsRestrictedProperties"],
  ["src/peer/api/hen.ts", 'import type { Egg } from "./egg.ts";\nexport type Hen = Egg[];', "noImportCycles"],
  ["src/peer/api/egg.ts", 'import type { Hen } from "./hen.ts";\nexport type Egg = Hen[];', "noImportCycles"],
  ["test/alone.test.ts", 'test.only("alone", () => {});', "noFocusedTests"],
];

const accepted = {
  "src/operate/cli/commands/doctor/fine.ts": 'import "../../../../durable/queue/internal.ts";\nimport "../queue/x.ts";',
  "src/protocol/core/timing/fine.ts": "if (load.isOverloaded) wait();",
  "src/protocol/core/plumtree/fine.ts": 'import "../links/x.ts";\nimport "../random.ts";\nimport "./x.ts";',
  "src/durable/queue/server/commands/fine.ts":
    'import "../../machine/x.ts";\nimport "../../types.ts";\nimport "../x.ts";',
  "src/durable/queue/entry/open-queue.ts": 'import "../endpoint/x.ts";',
  "src/peer/net/security/fine.ts":
    'import "node:tls";\nimport "../../../protocol/wire/x.ts";\nimport "../x.ts";\nDate.now();',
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
