import { once } from "node:events";
import { Registry } from "prom-client";
import { describe, expect, test } from "vitest";
import type { Peer } from "../../../src/index.ts";
import { registerMetrics, serveAdmin } from "../../../src/operate/admin/index.ts";
import { mergeTopics, type TopicReporter } from "../../../src/operate/http/merge-topics.ts";
import { topicsSchema } from "../../../src/operate/http/schemas.ts";
import { TopicMetrics } from "../../../src/operate/http/topic-metrics.ts";
import { noCounts, type TopicState } from "../../../src/peer/api/topics/topic-counts.ts";
import { linkedPeers } from "../../support/api/loopback.ts";
import { until } from "../../support/patience.ts";
import { eventsUntil } from "./endpoints.ts";

const state = (topic: string, counts: Partial<TopicState> = {}): TopicState => ({ ...noCounts(topic), ...counts });

/** A shop that publishes, asks and dispatches. Its service reads nothing of what it has subscribed to. */
async function busyPair() {
  const [shop, service] = (await linkedPeers(2)) as [Peer, Peer];
  service.subscribe("orders/*", { bufferMax: 150, overflow: "drop-oldest" });
  service.answer("price", (question) => String(question.json()));
  service.work("thumbnail", async ({ signal }) => void (await once(signal, "abort")), { concurrency: 1 });
  await Promise.all(Array.from({ length: 200 }, () => shop.publish("orders/new", "12345")));
  await Promise.allSettled([shop.request("price", "3"), shop.request("price", "no JSON")]);
  const stop = new AbortController();
  const jobs = Promise.allSettled([1, 2, 3].map(() => shop.dispatch("thumbnail", "", { signal: stop.signal })));
  const of = (peer: Peer) => peer.ownTopics().find(({ topic }) => topic === "thumbnail");
  await until(() => of(service)?.running === 1 && of(shop)?.waitingJobs === 2, "one job runs, and two wait");
  const end = async () => {
    stop.abort();
    await jobs;
  };
  return { shop, service, end };
}

test("a peer reports the publishers, subscribers and responders of the whole network, and which are slow", async () => {
  const { shop, service, end } = await busyPair();
  const { url } = await serveAdmin(shop);
  // The event stream reads all topics, and must not count as a subscriber.
  const stream = await fetch(`${url}api/v1/events`);
  const answer = topicsSchema.parse(await (await fetch(`${url}api/v1/topics`)).json());
  const only = ({ id }: Peer) => ({ count: 1, peers: [{ id }] });
  expect(answer).toMatchObject({ asked: 2, answering: 2, isCut: false });
  expect(answer.topics).toMatchObject([
    { topic: "orders/*", slow: [{ peer: { id: service.id }, buffered: 150, dropped: 50 }] },
    { topic: "orders/new", publishers: only(shop), subscribers: only(service), published: 200, publishedBytes: 1_000 },
    { topic: "price", callers: only(shop), responders: only(service), requested: 2, handled: 2, failed: 1 },
    { topic: "thumbnail", workers: only(service), running: 1, waitingJobs: 2, requestedPerS: null },
  ]);
  expect(await service.findPeers({ subscribes: "other" })).toEqual([]);
  await eventsUntil(stream, () => true);
  await end();
});

test("the metrics count requests, jobs and backlogs", async () => {
  const { shop, service, end } = await busyPair();
  const lines = async (peer: Peer) => {
    const registry = new Registry();
    registerMetrics(peer, registry);
    return (await registry.metrics()).split("\n");
  };
  expect(await lines(shop)).toEqual(
    expect.arrayContaining([
      'hearsay_requests_sent_total{topic="price"} 2',
      'hearsay_jobs_waiting{topic="thumbnail"} 2',
    ]),
  );
  expect(await lines(service)).toEqual(
    expect.arrayContaining([
      'hearsay_requests_handled_total{topic="price"} 2',
      'hearsay_requests_failed_total{topic="price"} 1',
      'hearsay_requests_running{topic="thumbnail"} 1',
      "hearsay_subscription_buffered_messages 150",
      "hearsay_subscription_dropped_total 50",
    ]),
  );
  await end();
});

test("a dispatched job counts once, by its final outcome, unless it is aborted", async () => {
  const [shop, service] = (await linkedPeers(2)) as [Peer, Peer];
  service.work("mail", (job) => {
    if (job.attempt <= Number(job.text())) throw new Error("refused");
  });
  await Promise.allSettled([
    ...["0", "1", "2"].map((failures) => shop.dispatch("mail", failures, { attempts: 2 })),
    shop.dispatch("unserved", "", { timeoutMs: 1 }),
    shop.dispatch("unserved", "", { signal: AbortSignal.timeout(1) }),
  ]);
  const { url } = await serveAdmin(shop);
  expect(topicsSchema.parse(await (await fetch(`${url}api/v1/topics`)).json()).topics).toMatchObject([
    { topic: "mail", handled: 5, failed: 3, completedJobs: 2, failedJobs: 1 },
    { topic: "unserved", requested: 2, completedJobs: 0, failedJobs: 1 },
  ]);
  const metrics = await (await fetch(`${url}metrics`)).text();
  expect(metrics).toContain('hearsay_jobs_completed_total{topic="mail"} 2\n');
  expect(metrics).toContain('hearsay_jobs_failed_total{topic="mail"} 1\n');
});

test("a burst that the event stream reads does not count as an overflow of the application", async () => {
  const [peer, other] = (await linkedPeers(2)) as [Peer, Peer];
  const overflows: unknown[] = [];
  peer.on("overflow", (event) => overflows.push(event));
  const stream = await fetch(`${(await serveAdmin(peer)).url}api/v1/events?types=message`);
  await Promise.all(Array.from({ length: 5_000 }, (_, at) => other.publish("news", `${at}`)));
  const events = await eventsUntil(stream, (all) => all.at(-1)?.body.preview === "4999");
  expect([overflows, events.length]).toEqual([[], 5_001]);
});

test("a peer with many topics reports those with a backlog first", async () => {
  const [peer] = (await linkedPeers(1)) as [Peer];
  peer.subscribe("stuck");
  const topics = ["stuck", ...Array.from({ length: 600 }, (_, at) => `user:${at % 200}`)];
  await Promise.all(topics.map((topic) => peer.publish(topic, "", { allowAlone: true })));
  const [own] = await peer.topics({ limit: 100 });
  expect([own!.topics.length, own!.topics[0]]).toMatchObject([100, { topic: "stuck", buffered: 1 }]);
});

describe("the merged topics", () => {
  const witness = (name: string, topics: TopicState[], earlier?: TopicState[]): TopicReporter => ({
    peer: { id: null, name, address: "" },
    report: { at: 2_000, topics },
    before: earlier === undefined ? undefined : { at: 0, topics: earlier },
  });

  test("have rates from each peer's own reports, so a newcomer's total does not look like a burst", () => {
    const { topics } = mergeTopics([
      witness("old", [state("a", { published: 30 }), state("b", { published: 4 })], [state("a", { published: 10 })]),
      witness("new", [state("a", { published: 1_000 })]),
    ]);
    expect(topics).toMatchObject([
      { published: 1_030, publishedPerS: 10 },
      { published: 4, publishedPerS: 2 },
    ]);
  });

  test("count a peer once, however many of its patterns match", () => {
    const reads = ["user:*", "user:*:updated", "other*"].map((name) => state(name, { subscriptions: 1 }));
    const { topics } = mergeTopics([witness("p1", reads), witness("p2", [state("user:7:updated", { published: 1 })])]);
    expect(topics.at(-1)!.subscribers).toMatchObject({ count: 1, peers: [{ name: "p1" }] });
  });

  test("are bounded, and keep a slow subscriber's topic", () => {
    const many = Array.from({ length: 12 }, (_, peer) => {
      const own = Array.from({ length: 90 }, (_, at) => state(`t${peer}-${at}`, { published: 9 }));
      return witness(`p${peer}`, [...own, state("z", { subscriptions: 1, dropped: peer })]);
    });
    const { topics, isCut } = mergeTopics(many);
    const { subscribers, slow } = topics.at(-1)!;
    expect([topics.length, isCut, subscribers.count, subscribers.peers.length]).toEqual([500, true, 12, 10]);
    expect(slow.map(({ dropped }) => dropped)).toEqual([11, 10, 9, 8, 7, 6, 5, 4, 3, 2]);
  });
});

test("metrics have at most 51 labels, and a total does not fall when its peer forgets a topic", async () => {
  let topics = Array.from({ length: 80 }, (_, at) => state(`t${at}`, { handled: 2, dropped: 1 }));
  const metrics = new TopicMetrics(() => new Map([["peer", topics]]));
  expect([metrics.byLabel("handled").length, metrics.byLabel("handled").at(-1)]).toEqual([51, ["(other)", 60]]);
  await Promise.resolve();
  topics = [state("t0", { handled: 5 }), state("new", { handled: 1 })];
  const handled = new Map(metrics.byLabel("handled"));
  expect([handled.get("t0"), handled.get("t1"), handled.get("(other)"), metrics.dropped]).toEqual([5, 2, 61, 80]);
});
