/** No adapter turns on promise hooks. The test runner may do so itself, so each check needs a process of its own. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { build } from "rolldown";
import { beforeAll, expect, test } from "vitest";
import { isPackage } from "../../../tools/build/packages.ts";
import { others, type Runtime } from "../../environments/runtimes.ts";

const file = "test/integrations/adapters/versions/promise-hooks/dist/program.mjs";
const runtimes: Record<string, Runtime> = { "Node.js": [process.execPath], ...others };

beforeAll(async () => {
  const input = "test/integrations/adapters/promise-hooks-program.ts";
  await build({ input, platform: "node", external: isPackage, output: { file, codeSplitting: false } });
});

// Bun and Deno have no promise hooks behind their storages, so there only the drain is checked.
test.for(Object.entries(runtimes))(
  "on %s, handlers may await the drain, and no await passes through promise hooks",
  async ([_name, [program, ...args]], { signal }) => {
    const { stdout } = await promisify(execFile)(program, [...args, file], { signal });
    expect(JSON.parse(stdout)).toEqual({ isSlowFinished: true, trackedAwaits: 0 });
  },
);
