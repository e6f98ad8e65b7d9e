/** Every command in deploy/ that serves the admin endpoint, run with its own flags and credentials. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import type { StatefulSet } from "kubernetes-types/apps/v1.js";
import { expect, test } from "vitest";
import { createSecret } from "../../src/peer/net/security/secret.ts";
import { until, Workshop } from "../operate/cli/running.ts";
import { type ComposeFile, objectsIn, variablesOf } from "./shipped.ts";

interface Shipped {
  readonly path: string;
  readonly words: readonly string[];
  readonly variables: Readonly<Record<string, string>>;
  /** The names of the files that the supervisor provides. */
  readonly credentials: readonly string[];
}

function commandsIn(path: string): Shipped[] {
  if (path.endsWith(".service")) {
    const unit = readFileSync(path, "utf8");
    const words = /^ExecStart=hearsay (.*)/m.exec(unit)![1]!.split(" ");
    const variables = Object.fromEntries(unit.matchAll(/^Environment=(\w+)=(\S*)/gm).map((pair) => pair.slice(1)));
    return [{ path, words, variables, credentials: unit.match(/(?<=^LoadCredential=)[^:]+/gm) ?? [] }];
  }
  if (path.endsWith("compose.yaml")) {
    return Object.values(objectsIn<ComposeFile>(path)[0]!.services).map(({ command, environment, secrets }) => {
      return { path, words: command ?? [], variables: environment ?? {}, credentials: secrets ?? [] };
    });
  }
  if (!path.endsWith(".yaml")) return [];
  return objectsIn<StatefulSet>(path)
    .map(({ spec }) => spec?.template?.spec)
    .flatMap((pod) => [...(pod?.initContainers ?? []), ...(pod?.containers ?? [])])
    .map((container) => {
      const credentials = ["secret", "http-token"];
      return { path, words: container.args ?? [], variables: variablesOf(container, {}), credentials };
    });
}

const serving = readdirSync("deploy", { recursive: true, encoding: "utf8" })
  .flatMap((name) => commandsIn(`deploy/${name}`))
  .filter(({ words }) => words.some((word) => /^--http(=|$)/.test(word)));
const distinct = [...new Map(serving.map((command) => [JSON.stringify(command), command])).values()];

test("the commands of all three supervisors are found", () => {
  expect(distinct.map(({ path }) => path)).toEqual(
    expect.arrayContaining([
      "deploy/compose.yaml",
      "deploy/redis/kubernetes.yaml",
      "deploy/systemd/hearsay-queue.service",
    ]),
  );
});

test.each(distinct)("$words.0 of $path needs its token on loopback", async ({ words, variables, credentials }) => {
  const workshop = new Workshop();
  for (const name of credentials) writeFileSync(join(workshop.folder, name), createSecret(), { mode: 0o600 });
  const local = words
    .join(" ")
    .replace(/\$\{\w+_DIRECTORY\}|\/var\/lib\/hearsay/g, workshop.folder)
    .replace(/--(port|http|redis)[= ]\S+/g, "--$1=0");
  const files = Object.entries(variables).filter(([name]) => name.endsWith("_FILE"));
  const env = Object.fromEntries(files.map(([name, path]) => [name, basename(path)]));
  if (variables.HEARSAY_DATA_DIR) env.HEARSAY_DATA_DIR = join(workshop.folder, "data");
  const running = workshop.run([...local.split(" "), "--host=127.0.0.1", "--json"], "", env);
  const urlOf = () => running.events().find(({ event }) => event === "http")?.url;
  await until(() => urlOf() !== undefined, "the endpoint listens", running);
  const status = async (path: string, init?: RequestInit) => (await fetch(`${urlOf()}${path}`, init)).status;
  const purge = { method: "POST", headers: { "content-type": "application/json" }, body: "{}" };
  expect(await status("api/v1/queues/jobs?queue=mail&state=waiting")).toBe(401);
  expect(await status("api/v1/queues/purge", purge)).toBe(401);
  expect(await status("healthz")).toBe(200);
  expect(await status("api/v1/counters", { headers: { authorization: `Bearer ${workshop.read("http-token")}` } })).toBe(
    200,
  );
});
