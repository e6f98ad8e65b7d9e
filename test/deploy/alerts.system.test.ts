/** The alerts and the metrics, as Prometheus reads them. */
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { describe, expect, test } from "vitest";
import { parse } from "yaml";
import { createSecret } from "../../src/peer/net/security/secret.ts";
import { until, Workshop } from "../operate/cli/running.ts";
import { tempFolder } from "../support/cleanup.ts";

const hasPromtool = process.env.CI === "true" || spawnSync("which", ["promtool"]).status === 0;
const rulesFile = resolve("deploy/prometheus-rules.yaml");
const rules: readonly { alert?: string; expr: string }[] = parse(readFileSync(rulesFile, "utf8")).groups[0].rules;

/** Values by series, one for each minute, in the notation of promtool. */
type Series = Readonly<Record<string, string>>;

const of = (instance: string, name: string, labels = "") => `${name}{job="shop",instance="${instance}"${labels}}`;
const alive = (instance: string) => of(instance, "hearsay_directory_peers", ',status="alive"');
const seedInfo = (instance: string) => of(instance, "hearsay_build_info", ',kind="seed"');
const refused = of("a", "hearsay_connections_refused_total", ',reason="wrong-secret"');
const lost = of("a", "hearsay_messages_lost_total");
const expiry = of("a", "hearsay_certificate_expiry_time_seconds");
const queue = (name: string, instance = "a") => of(instance, `hearsay_queue_${name}`, ',queue="mail"');
const store = (name: string) => of("a", `hearsay_store_${name}`, ',store="app"');
const jobs = (state: string) => of("a", "hearsay_queue_jobs", `,queue="mail",state="${state}"`);
const oldest = queue("oldest_waiting_seconds");
const dispatchFailed = of("a", "hearsay_jobs_failed_total", ',topic="mail"');
const failedOpens = of("a", "hearsay_shard_failed_opens_total", ',shards="rooms"');
const peerNames = ["a", "b", "c", "d"];
const seedNames = ["s1", "s2", "s3"];

const each = (names: readonly string[], series: (name: string) => Series): Series =>
  Object.assign({}, ...names.map(series));
const always = (value: number) => `${value}+0x180`;
/** 1 for ten minutes. Then the target is gone. */
const ending = "1+0x9 stale";

const peers = each(peerNames, (name) => ({
  [of(name, "up")]: always(1),
  [of(name, "hearsay_build_info", ',kind="peer"')]: always(1),
  [of(name, "hearsay_start_time_seconds")]: always(0),
  [of(name, "hearsay_ready")]: always(1),
  [of(name, "hearsay_messages_lost_total")]: always(0),
  [of(name, "hearsay_neighbors_congested")]: always(0),
  [alive(name)]: always(4),
}));
const healthy: Series = {
  ...peers,
  ...each(seedNames, (name) => ({ [seedInfo(name)]: always(1) })),
  ...each(["missing_copies", "paused", "file_failing", "usage_ratio"], (name) => ({ [queue(name)]: always(0) })),
  [queue("has_leader")]: always(1),
  [oldest]: always(5),
  [jobs("waiting")]: always(100),
  [jobs("failed")]: always(0),
  [dispatchFailed]: always(0),
  [failedOpens]: always(0),
  [refused]: always(0),
  [expiry]: always(30 * 86_400),
  'up{job="other",instance="a"}': always(0),
};

/** Kubernetes removes the target of a deleted pod, so not even `up` is left of it. */
const leaderVanishes: Series = {
  [of("a", "up")]: ending,
  [of("a", "hearsay_build_info", ',kind="peer"')]: ending,
  [queue("has_leader")]: ending,
  [queue("missing_copies")]: "0+0x9 stale",
  [queue("voters")]: "3+0x9 stale",
};
const ledByB = (missingVoters: number): Series => ({
  [queue("has_leader", "b")]: always(1),
  [queue("voters", "b")]: "_x10 3+0x180",
  [queue("needs_majority", "b")]: "_x10 1+0x180",
  [queue("missing_voters", "b")]: `_x10 ${always(missingVoters)}`,
  [queue("failures_tolerated", "b")]: `_x10 ${always(1 - missingVoters)}`,
});

/** The same values for two queues and two stores of one deployment. */
const ofDeployment = (values: Series): Series =>
  each(Object.keys(values), (name) => ({
    ...each(["mail", "sms"], (one) => ({ [of("a", `hearsay_queue_${name}`, `,queue="${one}"`)]: values[name]! })),
    ...each(["app", "rooms"], (one) => ({ [of("a", `hearsay_store_${name}`, `,store="${one}"`)]: values[name]! })),
  }));

/** What differs from a healthy network, and the only alert that fires at these minutes. */
const cases: readonly (readonly [
  name: string,
  series: Series,
  alert: string | undefined,
  minutes: readonly number[],
])[] = [
  ["a healthy network", {}, undefined, [1, 6, 20, 180]],
  ["a network without seeds", each(seedNames, (name) => ({ [seedInfo(name)]: "_" })), undefined, [20]],
  ["one of three seeds dies", { [seedInfo("s1")]: ending }, undefined, [20]],
  ["two of three seeds die", { [seedInfo("s1")]: ending, [seedInfo("s2")]: ending }, "HearsaySeedsMissing", [15, 180]],
  [
    "the last seed dies later",
    { [seedInfo("s1")]: ending, [seedInfo("s2")]: ending, [seedInfo("s3")]: "1+0x19 stale" },
    "HearsaySeedsMissing",
    [19, 20, 21, 30, 180],
  ],
  [
    "all seeds die at once",
    each(seedNames, (name) => ({ [seedInfo(name)]: ending })),
    "HearsaySeedsMissing",
    [15, 180],
  ],
  ["all seeds come back", each(seedNames, (name) => ({ [seedInfo(name)]: `${ending} _x9 1+0x20` })), undefined, [21]],
  [
    "a peer dies",
    { [of("a", "up")]: "1+0x9 0+0x180", [of("a", "hearsay_build_info", ',kind="peer"')]: ending },
    "HearsayDown",
    [12, 180],
  ],
  ["a new target is never scraped", { [of("new", "up")]: "_x10 0+0x180" }, "HearsayDown", [12, 180]],
  ["no target of a job is ever scraped", { 'up{job="hearsay",instance="z"}': always(0) }, "HearsayDown", [2, 180]],
  [
    "messages are lost, and the first scrape comes much later",
    { [lost]: "_x20 3+0x180" },
    "HearsayMessagesLost",
    [20, 24],
  ],
  ["a scrape fails long after messages were lost", { [lost]: "3+0x19 stale 3+0x20" }, undefined, [19, 21, 25]],
  ["one scrape fails", { [of("a", "up")]: "1+0x9 0 1+0x20" }, undefined, [10, 11, 12]],
  ["a peer stays alone", { [of("a", "hearsay_ready")]: "1+0x9 0+0x180" }, "HearsayNotReady", [12, 180]],
  ["a peer joins within a minute", { [of("a", "hearsay_ready")]: "0 1+0x20" }, undefined, [0, 1, 2]],
  ["messages are lost", { [lost]: "0+0x9 3+0x180" }, "HearsayMessagesLost", [10, 13]],
  ["messages are lost before the first scrape", { [lost]: always(3) }, "HearsayMessagesLost", [0, 4]],
  ["messages were lost long ago", { [lost]: "0+0x9 3+0x180" }, undefined, [20]],
  ["a peer with earlier losses restarts", { [lost]: "3+0x9 0+0x180" }, undefined, [10, 12]],
  [
    "one peer is cut off",
    { ...each(peerNames, (name) => ({ [alive(name)]: always(3) })), [alive("a")]: always(1) },
    "HearsayPeersDisagree",
    [5, 180],
  ],
  [
    "the network splits evenly",
    each(peerNames, (name) => ({ [alive(name)]: always(2) })),
    "HearsayPeersDisagree",
    [5, 180],
  ],
  [
    "one peer misses a peer without metrics",
    { ...each(peerNames, (name) => ({ [alive(name)]: always(9) })), [alive("a")]: always(8) },
    "HearsayPeersDisagree",
    [5],
  ],
  ["some peers have no metrics", each(peerNames, (name) => ({ [alive(name)]: always(9) })), undefined, [20]],
  ["one peer hears of a newcomer first", { [alive("a")]: "4+0x9 5 4+0x20" }, undefined, [10, 15]],
  ["a program has an old secret", { [refused]: "0+1x180" }, "HearsayConnectionsRefused", [7, 180]],
  ["one connection is refused", { [refused]: "0+0x9 1+0x20" }, undefined, [10, 14, 15, 16]],
  ["a certificate expires", { [expiry]: always(3_600) }, "HearsayCertificateExpires", [0, 180]],
  [
    "a neighbor stays slow",
    { [of("a", "hearsay_neighbors_congested")]: always(1) },
    "HearsayNeighborTooSlow",
    [5, 180],
  ],
  ["a burst passes", { [of("a", "hearsay_neighbors_congested")]: "1 1 0+0x20" }, undefined, [1, 5]],
  ["a new host can't open its shards", { [failedOpens]: "_x10 48+0x20" }, "HearsayShardsFailToOpen", [10, 18]],
  [
    "a host that stands back fails again every five minutes",
    { [failedOpens]: "0+0x9 48+0x4 64+0x4 80+0x4 96+0x4" },
    "HearsayShardsFailToOpen",
    [10, 14, 19, 24, 29],
  ],
  ["a host has recovered", { [failedOpens]: "0+0x9 48+0x180" }, undefined, [21, 180]],
  ["a queue lacks a replica", { [queue("missing_copies")]: always(1) }, "HearsayQueueUnavailable", [2, 20]],
  [
    "a queue has no replica",
    { [queue("missing_copies")]: "_", [queue("has_leader")]: always(0) },
    "HearsayQueueUnavailable",
    [2],
  ],
  [
    "a voter stays away",
    { [queue("missing_voters")]: always(1), [queue("needs_majority")]: always(1) },
    "HearsayQueueVoterMissing",
    [10, 20],
  ],
  [
    "the list of voters has shrunk",
    {
      [queue("missing_voters")]: always(0),
      [queue("failures_tolerated")]: "1 0+0x30",
      [queue("needs_majority")]: always(1),
    },
    "HearsayQueueVoterMissing",
    [11, 20],
  ],
  [
    "two machines are the whole deployment",
    { [queue("voters")]: always(2), [queue("failures_tolerated")]: always(0), [queue("needs_majority")]: always(1) },
    undefined,
    [20],
  ],
  [
    "one machine is the whole deployment",
    { [queue("voters")]: always(1), [queue("failures_tolerated")]: always(0), [queue("needs_majority")]: always(0) },
    undefined,
    [20],
  ],
  [
    "the leader's target vanishes, and its voter stays away",
    { ...leaderVanishes, ...ledByB(1) },
    "HearsayQueueVoterMissing",
    [20, 180],
  ],
  ["the leader's target vanishes in a rollout", { ...leaderVanishes, ...ledByB(0) }, undefined, [11, 13, 30]],
  ["the targets of all voters vanish", leaderVanishes, "HearsayQueueUnavailable", [13, 30, 180]],
  [
    "all voters come back as other targets",
    { ...leaderVanishes, [queue("has_leader", "b")]: "_x20 1+0x20" },
    undefined,
    [20, 30],
  ],
  [
    "a queue is deleted, and its leader's target vanishes later",
    { ...leaderVanishes, [of("a", "hearsay_build_info", ',kind="peer"')]: "1+0x19 stale" },
    undefined,
    [13, 23, 180],
  ],
  [
    "a voter reboots",
    { [queue("missing_voters")]: "1+0x5 0+0x20", [queue("needs_majority")]: always(1) },
    undefined,
    [5, 11],
  ],
  [
    "a queue that needs no majority is scaled down",
    { [queue("missing_voters")]: always(1), [queue("needs_majority")]: always(0) },
    undefined,
    [20],
  ],
  ["a replica restarts", { [queue("missing_copies")]: "0 1 0+0x20" }, undefined, [1, 3]],
  [
    "a backlog outlasts a leader",
    { [oldest]: "700+0x9 stale", [queue("oldest_waiting_seconds", "b")]: "_x10 700+0x9" },
    "HearsayQueueBacklog",
    [5, 10, 11],
  ],
  ["a paused queue has a backlog", { [oldest]: always(700), [queue("paused")]: always(1) }, undefined, [10]],
  ["a queue fills up", { [queue("usage_ratio")]: always(0.9) }, "HearsayQueueAlmostFull", [2]],
  [
    "two queues fill their disks together",
    each(["mail", "sms"], (name) => ({
      [of("a", "hearsay_queue_usage_ratio", `,queue="${name}"`)]: always(0.9),
      [of("a", "hearsay_queue_own_usage_ratio", `,queue="${name}"`)]: always(0.45),
    })),
    "HearsayQueueAlmostFull",
    [2],
  ],
  ["a queued job fails", { [jobs("failed")]: always(1) }, "HearsayQueueJobsFailed", [0, 20]],
  ["a disk is full", { [queue("file_failing")]: always(1) }, "HearsayQueueFileFailing", [2]],
  ["a store lacks a replica", { [store("missing_copies")]: always(1) }, "HearsayStoreUnavailable", [2, 20]],
  ["a store has no leader", { [store("has_leader")]: always(0) }, "HearsayStoreUnavailable", [2]],
  ["a store changes its leader", { [store("has_leader")]: "1 0 1+0x20" }, undefined, [1, 3]],
  [
    "a store's voter stays away",
    { [store("missing_voters")]: always(1), [store("needs_majority")]: always(1) },
    "HearsayStoreVoterMissing",
    [10],
  ],
  ["a store fills up", { [store("usage_ratio")]: always(0.9) }, "HearsayStoreAlmostFull", [2]],
  ["a store's disk is full", { [store("file_failing")]: always(1) }, "HearsayStoreFileFailing", [2]],
  [
    "a deployment loses one of three voters",
    ofDeployment({ missing_voters: always(1), needs_majority: always(1) }),
    "HearsayQueueVoterMissing",
    [10, 20],
  ],
  [
    "a deployment loses one of two voters",
    ofDeployment({ missing_voters: always(1), needs_majority: always(1), missing_copies: always(1) }),
    "HearsayQueueUnavailable",
    [2, 20],
  ],
  ["a deployment's disk fails", ofDeployment({ file_failing: always(1) }), "HearsayQueueFileFailing", [2]],
  [
    "queues and stores fill their disks together",
    ofDeployment({ usage_ratio: always(0.9), own_usage_ratio: always(0.4), bytes: always(4), max_bytes: always(10) }),
    "HearsayQueueAlmostFull",
    [2],
  ],
  ["a dispatched job fails", { [dispatchFailed]: "0+0x9 1+0x20" }, "HearsayDispatchFailed", [10, 13]],
  ["a topic's first job fails", { [dispatchFailed]: "_x10 1+0x20" }, "HearsayDispatchFailed", [10, 13]],
  ["a scrape fails long after a job", { [dispatchFailed]: "1+0x9 stale 1+0x20" }, undefined, [9, 11, 15]],
];

function promtool(args: readonly string[], input?: string): [output: string, status: number | null] {
  const { stdout, stderr, status } = spawnSync("promtool", args, { encoding: "utf8", input });
  return [stdout + stderr, status];
}

test("every alert has a case in which it fires", () => {
  expect(new Set(cases.flatMap(([, , alert]) => alert ?? []))).toEqual(
    new Set(rules.flatMap(({ alert }) => alert ?? [])),
  );
});

describe.skipIf(!hasPromtool)("promtool (skipped if it is not installed)", () => {
  test("accepts the alert rules", () => {
    expect(promtool(["check", "rules", rulesFile])).toEqual([expect.stringMatching(/SUCCESS: \d+ rules found/), 0]);
  });

  test("fires each alert for its fault, and no alert otherwise", () => {
    const tests = cases.map(([name, series, alert, minutes]) => ({
      name,
      interval: "1m",
      input_series: Object.entries({ ...healthy, ...series }).map(([one, values]) => ({ series: one, values })),
      promql_expr_test: minutes.map((minute) => ({
        // promtool's report has the expression, but not the name.
        expr: `count by (alertname) (ALERTS{alertstate="firing"}) # ${name}`,
        eval_time: `${minute}m`,
        exp_samples: alert === undefined ? [] : [{ labels: `{alertname="${alert}"}`, value: 1 }],
      })),
    }));
    const file = join(tempFolder(), "tests.json");
    writeFileSync(file, JSON.stringify({ rule_files: [rulesFile], evaluation_interval: "1m", tests }));
    expect(promtool(["test", "rules", file])).toEqual([expect.stringContaining("SUCCESS"), 0]);
  });

  test("finds nothing wrong with the metrics of a running seed and peer", async () => {
    const workshop = new Workshop();
    const env = { HEARSAY_SECRET: createSecret(), HEARSAY_METRICS_TOKEN: createSecret() };
    const headers = { authorization: `Bearer ${env.HEARSAY_METRICS_TOKEN}` };
    const start = async (args: readonly string[]) => {
      const running = workshop.run([...args, "--host", "127.0.0.1", "--port", "0", "--http", "0"], undefined, env);
      const said = () => running.stdout() + running.stderr();
      await until(() => /listening on port \d+/.test(said()) && /http:\S+\n/.test(said()), "it listens", running);
      const metrics = await (await fetch(`${/http:\S+/.exec(said())![0]}metrics`, { headers })).text();
      return { port: /listening on port (\d+)/.exec(said())![1], metrics };
    };
    const seed = await start(["seed"]);
    const peer = await start(["peer", "--seed", `127.0.0.1:${seed.port}`]);
    expect(seed.metrics).toMatch(/^hearsay_build_info\{.*kind="seed"/m);
    // HearsayPeersDisagree relies on this: a peer counts itself.
    expect(peer.metrics).toContain('hearsay_directory_peers{status="alive"} 1\n');
    for (const { metrics } of [seed, peer]) expect(promtool(["check", "metrics"], metrics)).toEqual(["", 0]);
  });
});
