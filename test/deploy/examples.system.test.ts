/** Runs the manual's queue programs as printed, with the variables of each deployment, on loopback. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import type { StatefulSet } from "kubernetes-types/apps/v1.js";
import { afterAll, describe, expect, test } from "vitest";
import { createSecret } from "../../src/peer/net/security/secret.ts";
import { exampleOutputs } from "../docs/example-outputs.ts";
import { until, Workshop } from "../operate/cli/running.ts";
import { tempFolder } from "../support/cleanup.ts";
import { freePorts } from "../support/ports.ts";
import { type ComposeFile, objectsIn, variablesOf } from "./shipped.ts";

type Variables = Record<string, string | undefined>;

/** Within this repository, `hearsay` is a package. */
const image = mkdtempSync(resolve("dist/deployed-"));
afterAll(() => rmSync(image, { recursive: true }));

function programsOf(page: string) {
  const blocks = readFileSync(page, "utf8").matchAll(/^```js\n(import .*?)^```$(?:\n\n```text\n(.*?)^```$)?/gms);
  return [...blocks]
    .filter(([, code]) => /createPeer\(.*(openQueue|createBackendFactory)\(/s.test(code!))
    .map(([, code, output], index) => {
      const path = resolve(image, `${page.replaceAll("/", "-")}-${index}.mjs`);
      writeFileSync(path, code!);
      return { path, output };
    });
}

const shop = programsOf("docs/start.md")[0]!;
const registered = { path: resolve(image, "registered.mjs"), output: "sent to ann\n" };
const [, plainBullmq] = /^```js\n(.*?)^```$/ms.exec(readFileSync("docs/guides/bullmq.md", "utf8"))!;
writeFileSync(registered.path, `import "hearsay/bullmq/register";\n${plainBullmq}`);
const examples = [
  registered,
  { ...programsOf("README.md")[0]!, output: "new order: tea\nreceipt: tea costs 3\n" },
  ...readdirSync("docs/guides")
    .filter((name) => !name.startsWith("testing"))
    .flatMap((name) => programsOf(`docs/guides/${name}`)),
  ...readdirSync("examples/recipes").map((name) => ({
    path: resolve("examples/recipes", name),
    output: exampleOutputs[`recipes/${name}`],
  })),
];
const queues = ["mail", "receipts", "primes", "index", "webhooks", "bull:mail"];

function containerOf(path: string) {
  return objectsIn<StatefulSet>(path).find(({ spec }) => spec?.template)!.spec!.template.spec!.containers[0]!;
}

function variablesOfUnit(path: string): Variables {
  const pairs = readFileSync(path, "utf8").match(/(?<=^Environment=.*)\b\w+=\S*/gm) ?? [];
  return Object.fromEntries(pairs.map((pair) => pair.split("=")));
}

/** Starts the servers that an application with these variables expects, and returns the variables of three instances. */
async function deploy({ HEARSAY_DATA_DIR, HEARSAY_SEEDS, HEARSAY_PEERS }: Variables): Promise<Variables[]> {
  const addresses = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const common: Variables = { HEARSAY_LISTEN: "127.0.0.1" };
  if (HEARSAY_SEEDS || HEARSAY_PEERS) common.HEARSAY_SECRET = createSecret();
  if (HEARSAY_SEEDS) {
    const servers = new Workshop();
    const seed = servers.run(["seed"], "", { ...common, HEARSAY_LISTEN: addresses[0] });
    await until(() => seed.stdout().includes("listening"), "the seed listens", seed);
    common.HEARSAY_SEEDS = addresses[0];
    const args = containerOf("deploy/kubernetes/queue.yaml")
      .args!.filter((word) => !word.startsWith("--http"))
      .flatMap((word) => (word === "mail" ? queues : word));
    for (const volume of ["a", "b", "c"]) {
      const replica = servers.run(args, "", { ...common, HEARSAY_DATA_DIR: join(servers.folder, volume) });
      await until(() => replica.stderr().match(/Storing/g)?.length === queues.length, "the replica is up", replica);
    }
  }
  const sharedVolume = tempFolder();
  return addresses.map((address) => ({
    ...common,
    HEARSAY_DATA_DIR: HEARSAY_DATA_DIR && (HEARSAY_PEERS ? tempFolder() : sharedVolume),
    ...(HEARSAY_PEERS && { HEARSAY_PEERS: addresses.join(), HEARSAY_LISTEN: address }),
  }));
}

/** Like a pod, each instance starts in a new working directory. */
function start(path: string, variables: Variables) {
  const workshop = new Workshop(undefined, path);
  return { ...workshop.run([], "", variables), files: () => readdirSync(workshop.folder) };
}

async function startShops(instances: Variables[]) {
  const ports = await freePorts(instances.length);
  const shops = instances.map((variables, index) => start(shop.path, { ...variables, PORT: String(ports[index]) }));
  for (const one of shops) await until(() => one.stdout().includes("open on port"), "the shop is open", one);
  return { shops, url: `http://127.0.0.1:${ports[0]}` };
}

const withSharedVolume = objectsIn<ComposeFile>("deploy/app/compose.yaml")[0]!.services.api!.environment!;
const withoutVolume = variablesOf(containerOf("deploy/kubernetes/app.yaml"), {});

describe.each([
  ["app/compose.yaml", withSharedVolume],
  ["app/kubernetes.yaml", variablesOf(containerOf("deploy/app/kubernetes.yaml"), {})],
  ["kubernetes/app.yaml", withoutVolume],
])("with deploy/%s", (_name, variables) => {
  test("the quick start's shop keeps its jobs when all instances are killed and replaced", async () => {
    const instances = await deploy(variables);
    const command = async (name: string) => {
      const args = ["queue", name, "receipts", "--host", "127.0.0.1", "--timeout", "1m"];
      const running = new Workshop().run(args, "", instances[0]);
      expect(await running.exit(), running.stderr()).toBe(0);
    };
    const old = await startShops(instances);
    await command("pause");
    expect(await (await fetch(`${old.url}/tea`, { method: "POST" })).text()).toBe("tea for 3\n");
    for (const { child } of old.shops) child.kill("SIGKILL");
    await Promise.all(old.shops.map(({ exit }) => exit()));

    const { shops } = await startShops(instances);
    await command("resume");
    await until(() => shops.some(({ stdout }) => stdout().includes("receipt: tea for 3")), "the job has run");
    expect(shops.flatMap(({ files }) => files())).toEqual([]);
  });

  test("the examples print what their pages say, and store nothing in their working directory", async () => {
    expect(examples.length).toBeGreaterThanOrEqual(8);
    const [own, ...others] = await deploy(variables);
    if (variables.HEARSAY_PEERS) for (const other of others) new Workshop().run(["peer"], undefined, other);
    for (const { path, output } of examples) {
      const { exit, stdout, stderr, files } = start(path, own!);
      expect([await exit(), stdout(), files()], `${path}\n${stderr()}`).toEqual([0, output, []]);
    }
  });
});

test("the other deployments also name their volume, or turn the examples' default directory off", () => {
  const { peer } = objectsIn<ComposeFile>("deploy/compose.yaml")[0]!.services;
  expect(peer!.environment!.HEARSAY_DATA_DIR).toBe("");
  expect(variablesOfUnit("deploy/systemd/hearsay-peer.service").HEARSAY_DATA_DIR).toBe("");
  expect(variablesOfUnit("docs/operate/deploy.md").HEARSAY_DATA_DIR).toBe("/var/lib/shop");
});
