/** What the files in deploy/ must provide, so that maintenance neither stops a network nor loses a queue. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { StatefulSet } from "kubernetes-types/apps/v1.js";
import { expect, test } from "vitest";
import { parseAllDocuments } from "yaml";
import { localQueues, openQueue } from "../../src/durable/queue/index.ts";
import { createSecret } from "../../src/peer/net/security/secret.ts";
import { until, Workshop } from "../operate/cli/running.ts";
import { startTestPeer } from "../support/api/loopback.ts";
import { tempFolder } from "../support/cleanup.ts";
import { variablesOf } from "./shipped.ts";

const folder = tempFolder();
const objects = [
  ...readdirSync("deploy/kubernetes").map((name) => `kubernetes/${name}`),
  "app/kubernetes.yaml",
  "redis/kubernetes.yaml",
  "redis/disruption-budget.yaml",
]
  .flatMap((name) => parseAllDocuments(readFileSync(`deploy/${name}`, "utf8")))
  .map((document) => document.toJS());
const workloads: StatefulSet[] = objects.filter(({ kind }) => kind === "Deployment" || kind === "StatefulSet");
const replicas = workloads.find(({ metadata }) => metadata!.name === "hearsay-queue")!.spec!;
const container = replicas.template.spec!.containers[0]!;
const unit = readFileSync("deploy/systemd/hearsay-queue.service", "utf8");
const settingOf = (name: string) => new RegExp(`^${name}=(.*)`, "m").exec(unit)![1]!;
const flagOf = (name: string) => container.args!.find((word) => word.startsWith(`--${name}=`))!.split("=")[1]!;

test.each(workloads)("$metadata.name is spread over nodes, and loses one pod at a time to evictions", ({ spec }) => {
  const selector = { matchLabels: spec!.template.metadata!.labels };
  const budgets = objects.filter(({ kind }) => kind === "PodDisruptionBudget").map((budget) => budget.spec);
  expect(budgets).toContainEqual({ maxUnavailable: 1, selector });
  expect(spec!.template.spec!.topologySpreadConstraints).toContainEqual(
    expect.objectContaining({ topologyKey: "kubernetes.io/hostname", labelSelector: selector }),
  );
});

test("each replica in Kubernetes has a data directory on its own volume, and one replica is spare", () => {
  const dataDir = variablesOf(container, {}).HEARSAY_DATA_DIR;
  const mount = container.volumeMounts!.find(({ mountPath }) => mountPath === dataDir);
  expect(mount).toEqual({ name: replicas.volumeClaimTemplates![0]!.metadata!.name, mountPath: dataDir });
  expect(replicas.replicas).toBe(Number(flagOf("copies")) + 1);
});

test("supervisors wait longer than a replica's handover may take", () => {
  const { terminationGracePeriodSeconds } = replicas.template.spec!;
  expect(terminationGracePeriodSeconds).toBeGreaterThan(Number.parseInt(flagOf("drain-timeout"), 10));
  expect(Number(settingOf("TimeoutStopSec"))).toBeGreaterThan(Number(/--drain-timeout (\d+)s/.exec(unit)![1]));
  expect(settingOf("StateDirectory")).toBe("hearsay-queue");
  expect(settingOf("Environment")).toBe("HEARSAY_DATA_DIR=/var/lib/hearsay-queue");
});

test.each([
  ["the StatefulSet", container.args!.join(" ")],
  ["the systemd unit", settingOf("ExecStart").replace("hearsay ", "")],
])("the command of %s needs a majority, and keeps a job across a restart of all replicas", async (_name, command) => {
  const workshop = new Workshop();
  const secret = createSecret();
  const peer = await startTestPeer({ listen: { host: "127.0.0.1" }, secret });
  const mail = await openQueue(peer, "mail");
  const start = async (directory: string) => {
    const words = command.replace(/ --(port|secret-file|http|http-token-file)[= ]\S+/g, "").split(" ");
    const running = workshop.run([...words, "--peer", peer.address, "--host", "127.0.0.1"], "", {
      HEARSAY_SECRET: secret,
      HEARSAY_DATA_DIR: directory,
    });
    await until(() => running.stderr().includes(directory), "the replica has opened its file", running);
    return running;
  };
  const directories = ["a", "b", "c"].map((name) => join(folder, `${command.length}${name}`));
  const first = await Promise.all(directories.map(start));
  await mail.add("welcome");
  await expect.poll(async () => (await mail.status()).voting).toMatchObject({ needsMajority: true });
  for (const { child } of first) child.kill("SIGTERM");
  expect(await Promise.all(first.map((running) => running.exit()))).toEqual([0, 0, 0]);
  await until(() => localQueues(peer)[0]!.leader === undefined, "the replicas have left");
  await Promise.all(directories.map(start));
  await expect.poll(() => mail.counts()).toMatchObject({ waiting: 1 });
});
