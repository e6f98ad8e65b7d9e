/** The Compose file and the StatefulSets of deploy/, in containers of our image, with their own commands and variables. */
import { chmodSync, chownSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { StatefulSet } from "kubernetes-types/apps/v1.js";
import type { Container, Probe } from "kubernetes-types/core/v1.js";
import { beforeAll, describe, expect, test } from "vitest";
import { createSecret } from "../../src/peer/net/security/secret.ts";
import { hasNoMachines } from "../environments/programs.ts";
import { Land } from "../peer/net/namespaces/land.ts";
import { atFileEnd, tempFolder } from "../support/cleanup.ts";
import { until } from "../support/patience.ts";
import { RunningContainer } from "./containers.ts";
import { type ComposeFile, type ComposeService, objectsIn, variablesOf } from "./shipped.ts";

const secret = { secret: createSecret(), "http-token": createSecret(), "metrics-token": createSecret() };
let land: Land;

/** Adds a job through the example's API, and records it once it is confirmed. */
async function order(api: RunningContainer, confirmed: string[]): Promise<void> {
  const to = `user-${confirmed.length}.example`;
  expect(await api.status("POST", 3000, `/mail/${to}`), api.log).toBe(202);
  confirmed.push(to);
}

async function allSent(containers: readonly RunningContainer[], confirmed: readonly string[]): Promise<void> {
  const missing = () => confirmed.filter((to) => !containers.some(({ log }) => log.includes(`sent mail to ${to}\n`)));
  await until(
    () => missing().length === 0,
    () => `the jobs ${missing().join()} run`,
  );
}

/** The pods of a StatefulSet, as the kubelet would start them. */
class Pods {
  /** Every container so far. */
  readonly started: RunningContainer[] = [];
  readonly #set: StatefulSet;
  readonly #volumes = [0, 1, 2].map(() => Pods.#volume());
  readonly #secrets = Pods.#volume();
  readonly #hosts: string;

  /** @param hosts - the file that stands in for the cluster's DNS */
  constructor(path: string, hosts: string) {
    this.#set = objectsIn<StatefulSet>(path).find(({ kind }) => kind === "StatefulSet")!;
    this.#hosts = hosts;
    for (const [key, value] of Object.entries(secret)) {
      writeFileSync(join(this.#secrets, key), value, { mode: 0o440 });
    }
  }

  /** With `fsGroup`, a volume belongs to root, and the group can write in it. */
  static #volume(): string {
    const folder = tempFolder();
    chownSync(folder, 0, 1000);
    chmodSync(folder, 0o2775);
    return folder;
  }

  get #container(): Container {
    return this.#set.spec!.template.spec!.containers[0]!;
  }

  start(ordinal: number, machine: number, flags: readonly string[] = []): RunningContainer {
    const { command, args = [], volumeMounts } = this.#container;
    const mounts = volumeMounts!.map(({ name, mountPath }) => {
      return { source: name === "secret" ? this.#secrets : this.#volumes[ordinal]!, target: mountPath };
    });
    const container = new RunningContainer(land.namespaces[machine]!, {
      entrypoint: command,
      command: [...args, ...flags],
      environment: variablesOf(this.#container, secret),
      mounts: [...mounts, { source: this.#hosts, target: "/etc/hosts" }],
    });
    this.started.push(container);
    return container;
  }

  /** Waits until all of the manifest's probes pass. */
  async ready(pod: RunningContainer): Promise<void> {
    const { startupProbe, livenessProbe, readinessProbe, ports } = this.#container;
    await until(() => pod.log !== "", "the pod has started");
    for (const { httpGet } of [startupProbe, livenessProbe, readinessProbe].filter(Boolean) as Probe[]) {
      const port = ports!.find(({ name }) => name === httpGet!.port)!.containerPort;
      await until(
        async () => (await sleep(250).then(() => pod.status("GET", port, httpGet!.path!))) === 200,
        () => `${httpGet!.path} passes:\n${pod.log}`,
      );
    }
  }
}

describe.skipIf(hasNoMachines)("in containers (needs Linux and root)", () => {
  beforeAll(async () => {
    land = await Land.make(4);
    atFileEnd(() => land.remove());
  });

  const { api, worker } = objectsIn<ComposeFile>("deploy/app/compose.yaml")[0]!.services;

  function compose(service: ComposeService, machine: number, volume: string): RunningContainer {
    const { entrypoint, command = [], environment = {}, volumes } = service;
    const mounts = [{ source: volume, target: volumes![0]!.split(":")[1]!, isNewVolume: true }];
    return new RunningContainer(land.namespaces[machine]!, { entrypoint, command, environment, mounts });
  }

  test("the API and the worker of Compose share a new volume, and keep every job through restarts and kills", async () => {
    const volume = tempFolder();
    const confirmed: string[] = [];
    let front = compose(api!, 0, volume);
    const workers = [compose(worker!, 1, volume)];
    await Promise.all([front.logged("running as"), workers[0]!.logged("running as")]);
    await order(front, confirmed);
    await allSent(workers, confirmed);
    expect(await front.exec("hearsay", "queue", "status", "mail")).toMatch(/^workers +1$/m);
    await front.exec("hearsay", "queue", "add", "mail", "operator");
    await allSent(workers, ["operator"]);
    expect(await front.exec("hearsay", "peers")).toContain(land.ipOf(1));
    expect(await front.exec("hearsay", "doctor")).toContain("0 problems");

    expect(await workers[0]!.stop("SIGTERM")).toBe(0);
    await order(front, confirmed);
    await front.stop("SIGKILL");
    workers.push(compose(worker!, 2, volume));
    await allSent(workers, confirmed);

    front = compose(api!, 0, volume);
    await front.logged("running as");
    await workers[1]!.stop("SIGKILL");
    await order(front, confirmed);
    expect(await front.stop("SIGTERM")).toBe(0);
    workers.push(compose(worker!, 1, volume));
    await allSent(workers, confirmed);
  });

  test("containers need HEARSAY_LISTEN only if they don't share a network namespace, as those of a pod do", async () => {
    const volume = tempFolder();
    const environment = { HEARSAY_DATA_DIR: api!.environment!.HEARSAY_DATA_DIR! };
    const [front, back] = [api!, worker!].map((service) => compose({ ...service, environment }, 0, volume));
    await Promise.all([front!.logged("running as"), back!.logged("running as")]);
    const confirmed: string[] = [];
    await order(front!, confirmed);
    await allSent([back!], confirmed);
    const apart = compose({ ...worker!, environment }, 1, volume);
    expect(await apart.ended).toBe(1);
    expect(apart.log).toContain("set HEARSAY_LISTEN=0.0.0.0");
  });

  test("the application's StatefulSet keeps every job through a rollout and a kill", async () => {
    const hosts = join(tempFolder(), "hosts");
    const set = new Pods("deploy/app/kubernetes.yaml", hosts);
    const machines = [0, 1, 2];
    const publish = () =>
      writeFileSync(hosts, machines.map((machine) => `${land.ipOf(machine)} shop-peers\n`).join(""));
    publish();
    const pods = machines.map((machine, ordinal) => set.start(ordinal, machine));
    for (const pod of pods) await set.ready(pod);
    const confirmed: string[] = [];
    for (const pod of pods) await order(pod, confirmed);
    await allSent(set.started, confirmed);
    expect(await pods[0]!.exec("hearsay", "doctor")).toContain("0 problems");
    expect(await pods[0]!.status("GET", 8080, "/metrics", secret["metrics-token"])).toBe(200);
    const statuses = [undefined, secret["metrics-token"], secret["http-token"]].map((token) =>
      pods[0]!.status("GET", 8080, "/api/v1/queues", token),
    );
    expect(await Promise.all(statuses)).toEqual([401, 401, 200]);

    // From here on, the jobs wait in the volumes.
    await pods[0]!.exec("hearsay", "queue", "pause", "mail");
    /** Like a new pod, the replacement has another IP. */
    const replace = async (ordinal: number, signal: "SIGTERM" | "SIGKILL") => {
      const other = pods[(ordinal + 1) % 3]!;
      const stopping = pods[ordinal]!.stop(signal);
      await order(other, confirmed);
      const code = await stopping;
      if (signal === "SIGTERM") expect(code, pods[ordinal]!.log).toBe(0);
      await order(other, confirmed);
      machines[ordinal] = [0, 1, 2, 3].find((machine) => !machines.includes(machine))!;
      publish();
      pods[ordinal] = set.start(ordinal, machines[ordinal]);
      await set.ready(pods[ordinal]);
      await order(pods[ordinal], confirmed);
    };
    for (const ordinal of [2, 1, 0]) await replace(ordinal, "SIGTERM");
    await replace(1, "SIGKILL");

    await Promise.all(pods.map((pod) => pod.stop("SIGKILL")));
    const restarted = machines.map((machine, ordinal) => set.start(ordinal, machine));
    for (const pod of restarted) await set.ready(pod);
    await restarted[0]!.exec("hearsay", "queue", "resume", "mail");
    await allSent(restarted, confirmed.slice(3));
  });

  test("dedicated replicas pass their probes, and doctor works in their pods without a flag", async () => {
    const hosts = join(tempFolder(), "hosts");
    writeFileSync(hosts, [0, 1, 2].map((index) => `${land.ipOf(index)} hearsay-seed-${index}.hearsay-seed\n`).join(""));
    const [seeds, replicas] = ["seeds", "queue"].map((name) => new Pods(`deploy/kubernetes/${name}.yaml`, hosts));
    // A seed and a replica share each network namespace here, so the seeds leave port 8080 to the replicas.
    for (const index of [0, 1, 2]) seeds!.start(index, index, ["--http=0"]);
    for (const seed of seeds!.started) await seed.logged("listening");
    const pods = [0, 1, 2].map((index) => replicas!.start(index, index));
    for (const pod of pods) await replicas!.ready(pod);
    const diagnosis = await pods[0]!.exec("hearsay", "doctor");
    expect(diagnosis).toMatch(/^ok +security +fingerprints/m);
    expect(diagnosis).toContain("0 problems");
    expect(await pods[0]!.exec("hearsay", "top", "8080", "--count", "1")).toContain("peer");
  });
});
