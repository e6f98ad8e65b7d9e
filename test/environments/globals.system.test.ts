/** The process belongs to the application: no entry point, and no library bundled in it, changes what they share. */
import { execFile } from "node:child_process";
import { resolve } from "node:path";
import { promisify } from "node:util";
import { describe, expect, test } from "vitest";
import manifest from "../../package.json" with { type: "json" };
import { patienceMs } from "../support/patience.ts";

/** The application has loaded these first, so their own effects don't count. The snapshot includes their exports. */
const librariesByEntry = {
  "./admin": ["prom-client", "@opentelemetry/api"],
  "./bullmq": ["bullmq"],
  "./bullmq/register": ["bullmq"],
  "./bullmq/test": ["bullmq"],
  "./cacheable": ["cacheable"],
  "./express-session": ["express-session"],
  "./graphql": ["graphql-subscriptions"],
  "./keyv": ["keyv"],
  "./moleculer": ["moleculer"],
  "./mqemitter": ["mqemitter"],
  "./nestjs": ["@nestjs/microservices"],
  "./node-cron": ["node-cron"],
  "./otel": ["@opentelemetry/api"],
  "./socket.io": ["socket.io-adapter"],
};

describe.each(["default", "require"])("the build for the condition %s", (condition) => {
  async function changesOf(entry: string, variables = {}): Promise<string[]> {
    const file = resolve(manifest.exports[entry][condition]);
    const words = ["test/environments/globals-program.mjs", file, ...(librariesByEntry[entry] ?? [])];
    const options = { env: { ...process.env, ...variables }, timeout: patienceMs };
    return JSON.parse((await promisify(execFile)(process.execPath, words, options)).stdout);
  }

  const entries = Object.keys(manifest.exports).filter((name) => !/package\.json|register/.test(name));

  test.each(entries)("changes nothing global when %s is loaded", async (entry) => {
    expect(await changesOf(entry)).toEqual([]);
  });

  test("adds only state of its own when it registers itself with BullMQ", async () => {
    expect((await changesOf("./bullmq/register")).sort()).toEqual([
      "globalThis.Symbol(hearsay.bullmq.missed-copies)",
      "globalThis.Symbol(hearsay.bullmq.register)",
      "process._events.exit",
      "process._eventsCount",
    ]);
  });

  test("adds only state of its own when the bundled libraries run", async () => {
    const changes = await changesOf("./admin", { USE: "1" });
    expect(changes.filter((path) => !path.startsWith("globalThis.Symbol(hearsay."))).toEqual([]);
  });
});
