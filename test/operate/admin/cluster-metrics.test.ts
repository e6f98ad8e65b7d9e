/** The metrics of several workers, as the primary process of `node:cluster` joins them. */
import { setTimeout as sleep } from "node:timers/promises";
import { AggregatorRegistry, Registry } from "prom-client";
import { expect, test } from "vitest";
import { addMetrics } from "../../../src/index.ts";
import { registerMetrics } from "../../../src/operate/admin/index.ts";
import { linkedPeers } from "../../support/api/loopback.ts";
import { until } from "../../support/patience.ts";

const valueIn = (text: string, series: string) =>
  Number(
    text
      .split("\n")
      .find((line) => line.startsWith(`${series} `))
      ?.split(" ")[1],
  );

test("cluster aggregation sums amounts, but not times or states", async () => {
  const peers = await linkedPeers(2);
  await peers[0]!.publish("news", "both are linked");
  await peers[1]!.publish("news", "both have joined");
  const reports = peers.map((peer, index) => {
    const registry = new Registry();
    registerMetrics(peer, registry);
    addMetrics(peer, [
      { name: "rooms", type: "gauge", help: "Rooms", read: () => 3 },
      { name: "lag_seconds", type: "gauge", help: "Lag", aggregator: "max", read: () => 4 + index },
    ]);
    return registry.getMetricsAsJSON();
  });
  const text = await AggregatorRegistry.aggregate(await Promise.all(reports)).metrics();
  const wanted = {
    hearsay_ready: 1,
    hearsay_neighbors: 1,
    'hearsay_directory_peers{status="alive"}': 2,
    hearsay_messages_published_total: 2,
    hearsay_rooms: 6,
    hearsay_lag_seconds: 5,
  };
  expect(Object.fromEntries(Object.keys(wanted).map((name) => [name, valueIn(text, name)]))).toEqual(wanted);
  expect(text).toMatch(/^hearsay_build_info\{.*\} 1$/m);
  expect(valueIn(text, "hearsay_start_time_seconds")).toBeLessThan(Date.now() / 1_000 + 60);
  expect(valueIn(text, "hearsay_history_messages")).toBeLessThanOrEqual(2);
});

test("the delay of the event loop is a summary, whose count and sum only grow", async () => {
  const registry = new Registry();
  registerMetrics((await linkedPeers(1))[0]!, registry);
  const name = "hearsay_event_loop_delay_seconds";
  let text = "";
  await until(async () => {
    // A scrape begins the measuring anew, and the first value takes two of its steps.
    await sleep(100);
    text = await registry.metrics();
    return valueIn(text, `${name}_count`) > 0;
  }, "a delay is measured");
  expect(text).toContain(`# TYPE ${name} summary`);
  expect(valueIn(text, `${name}{quantile="0.99"}`)).toBeGreaterThanOrEqual(0);
  const later = await registry.metrics();
  for (const total of [`${name}_count`, `${name}_sum`]) {
    expect(valueIn(later, total)).toBeGreaterThanOrEqual(valueIn(text, total));
  }
});
