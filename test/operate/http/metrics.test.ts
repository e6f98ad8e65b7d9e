import { readFileSync } from "node:fs";
import { beforeAll, expect, test } from "vitest";
import { openKeys } from "../../../src/durable/keys/index.ts";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { openOnDisk, queueOfStore } from "../../../src/durable/queue/internal.ts";
import { openShards } from "../../../src/durable/shards/index.ts";
import { queryDirectory } from "../../../src/peer/net/diagnostics/directory-query.ts";
import { createSecret } from "../../../src/peer/net/security/secret.ts";
import { environment } from "../../../src/runtime/environment.ts";
import { allMetrics } from "../../../tools/build/metrics.ts";
import { TestAuthority } from "../../peer/net/security/test-authority.ts";
import { tempFolder } from "../../support/cleanup.ts";
import { patienceMs } from "../../support/patience.ts";
import { networkScene, type PeerScene, peerScene, seedScene } from "./endpoints.ts";

const expiresAt = Math.ceil(Date.now() / 1_000) * 1_000 + 86_400_000;
const folder = tempFolder();
/** By kind of endpoint. */
const texts: Record<string, string> = {};
beforeAll(async () => {
  const tls = new TestAuthority(folder, "ours").issue("peer", { to: expiresAt });
  const secret = createSecret();
  const made = {
    peer: peerScene({}, { insecure: true }),
    queue: peerScene().then(withQueue),
    store: peerScene().then(withStore),
    shards: peerScene().then(withShards),
    seed: seedScene(),
    network: networkScene(3),
    secret: peerScene({}, { secret }).then(visited),
    tls: peerScene({}, { tls }),
  };
  for (const [kind, making] of Object.entries(made)) {
    const scene = await making;
    if (kind !== "seed") await scene.post("/api/v1/publish", { text: "x" });
    if (kind !== "seed") await scene.post("/api/v1/ask", { topic: "price" });
    texts[kind] = await (await scene.get("/metrics")).text();
  }
});

async function withQueue(scene: PeerScene): Promise<PeerScene> {
  await (await openQueue(scene.first.peer, "mail", { store: true, copies: 1 })).counts();
  return scene;
}

async function withStore(scene: PeerScene): Promise<PeerScene> {
  // These peers have no data directory, so the store is kept in memory.
  await openOnDisk(scene.first.peer, queueOfStore("app"), { store: true, copies: 1 }, "keys");
  await (await openKeys(scene.first.peer, "app")).set("motd", "hello");
  return scene;
}

function withShards(scene: PeerScene): PeerScene {
  openShards(scene.first.peer, "rooms", { count: 1 }).host(() => {});
  return scene;
}

/** Connects to the peer without a secret, which causes a refusal. */
async function visited(scene: PeerScene): Promise<PeerScene> {
  const network = { address: scene.first.peer.address, network: environment.network, timeoutMs: patienceMs };
  await expect(queryDirectory(network)).rejects.toMatchObject({ code: "wrong-secret" });
  return scene;
}

function figure(kind: string, name: string, labels = ""): number | undefined {
  const line = texts[kind]!.split("\n").find((one) => one.startsWith(`${name}${labels} `));
  return line === undefined ? undefined : Number(line.split(" ").at(-1));
}

test("the metrics of a peer, a seed and a network have the correct values", () => {
  expect(figure("peer", "hearsay_neighbors")).toBe(1);
  expect(figure("peer", "hearsay_messages_published_total")).toBe(1);
  expect(figure("peer", "hearsay_directory_peers", '{status="alive"}')).toBe(2);
  expect(figure("peer", "hearsay_directory_peers", '{status="dead"}')).toBe(0);
  expect(figure("peer", "hearsay_ready")).toBe(1);
  expect(figure("peer", "hearsay_history_bytes")).toBeGreaterThan(100);
  expect(figure("peer", "process_resident_memory_bytes")).toBeGreaterThan(1e6);
  expect(figure("seed", "hearsay_seed_registered_peers")).toBe(1);
  expect(figure("seed", "hearsay_neighbors")).toBeUndefined();
  expect(figure("network", "hearsay_neighbors")).toBe(6);
  expect(figure("network", "hearsay_directory_peers", '{status="alive"}')).toBe(3);
});

test("metrics report link security, refused connections and certificate expiry", () => {
  for (const [kind, security] of Object.entries({ peer: "plain", secret: "secret", tls: "certificate" })) {
    for (const one of ["plain", "secret", "certificate", "classic"]) {
      expect(figure(kind, "hearsay_links", `{security="${one}"}`), `${kind}: ${one}`).toBe(one === security ? 1 : 0);
    }
  }
  const refused = (kind: string) => figure(kind, "hearsay_connections_refused_total", '{reason="not-encrypted"}');
  expect([refused("secret"), refused("tls"), refused("seed")]).toEqual([1, 0, 0]);
  const expiry = Object.keys(texts).map((kind) => figure(kind, "hearsay_certificate_expiry_time_seconds"));
  expect(expiry.filter((time) => time !== undefined)).toEqual([expiresAt / 1_000]);
});

test("metrics follow Prometheus conventions: base units, _total for counters, and help texts", () => {
  for (const text of Object.values(texts)) {
    const types = [...text.matchAll(/^# TYPE (hearsay_\w+) (\w+)$/gm)];
    expect(types.length).toBeGreaterThan(5);
    for (const [, name, type] of types) {
      expect(name, `${name} is a ${type}`).toMatch(type === "counter" ? /_total$/ : /(?<!_total)$/);
      expect(name).not.toMatch(/_(ms|millis|kb|mb|minutes)(_|$)/);
      expect(text).toContain(`# HELP ${name} `);
    }
  }
});

test("the Grafana dashboard queries only metrics that exist, and all of Hearsay's", () => {
  const text = readFileSync("deploy/grafana-hearsay.json", "utf8");
  const board = JSON.parse(text) as { panels: { targets: { expr: string }[] }[] };
  const words = board.panels.flatMap(({ targets }) => targets.flatMap(({ expr }) => expr.split(/\W/)));
  const asked = new Set([...text.matchAll(/\b(?:hearsay|process|nodejs)_\w+/g)].map(([name]) => name));
  const all = Object.values(texts).join("\n");
  const samples = new Set([...all.matchAll(/^(\w+)(?:\{| )/gm)].map(([, name]) => name!));
  expect([...asked].filter((name) => !samples.has(name))).toEqual([]);
  const own = new Set([...all.matchAll(/^# TYPE (hearsay_\w+) /gm)].map(([, name]) => name!));
  const hidden = [...own].filter((name) => !words.includes(name) && !words.includes(`${name}_bucket`)).sort();
  expect(hidden).toEqual([
    "hearsay_build_info",
    "hearsay_connections",
    "hearsay_history_messages",
    "hearsay_map_entries",
    "hearsay_seed_registrations_total",
    "hearsay_seed_removals_total",
    "hearsay_start_time_seconds",
    "hearsay_trees_in_use",
  ]);
});

/** The help of each of Hearsay's metrics, as the endpoints serve it. */
function served(): Map<string, string> {
  const lines = Object.values(texts).flatMap((text) => [...text.matchAll(/^# HELP (hearsay_\w+) (.*)$/gm)]);
  return new Map(lines.map(([, name, help]) => [name!, help!]));
}

test("the reference has every metric that an endpoint serves, with a sentence of help", () => {
  expect(new Map(allMetrics().map(({ name, help }) => [name, help]))).toEqual(served());
  expect([...served()].filter(([, help]) => !/^\S+ .+\.$/.test(help))).toEqual([]);
});

test.each(["deploy/prometheus-rules.yaml", "docs/operate/monitoring.md"])(
  "%s names only metrics that exist",
  (path) => {
    const names = readFileSync(path, "utf8").match(/hearsay_\w+/g)!;
    expect(names.filter((name) => !served().has(name))).toEqual([]);
  },
);
