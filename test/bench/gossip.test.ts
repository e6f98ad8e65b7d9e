import { expect, onTestFinished, test, vi } from "vitest";
import { ipOf } from "../../bench/gossip/hosts.ts";
import { delaysOf, Observations } from "../../bench/gossip/observations.ts";
import { p99Of } from "../../bench/gossip/parts.ts";
import { gossipTable } from "../../bench/gossip/rows.ts";
import { lackOf, readSerfLog } from "../../bench/gossip/systems.ts";
import { takeTurns } from "../../bench/gossip/turns.ts";

const readings = { killNoticedS: { value: 1 } };

/** Gives two systems ten minutes for two parts. `play` gets the name of the scene, and the signal of the turn. */
async function played(play, { signal = new AbortController().signal, rounds = 1, together = false } = {}) {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const steps = [];
  const done = takeTurns({
    systems: ["serf", "gossipsub"],
    parts: ["kill", "freeze"],
    rounds,
    together,
    limitMs: 600_000,
    signal,
    progress() {},
    async open(system, stop) {
      steps.push(`open ${system}`);
      return {
        play: (part) => play(`${system} ${part}`, stop),
        close: async () => void steps.push(`close ${system}`),
      };
    },
  });
  await vi.advanceTimersByTimeAsync(600_000);
  return { steps, failures: (await done).map(({ failure }) => failure) };
}

test("each system runs alone in its turn, and each round has new members", async () => {
  const { steps, failures } = await played(() => new Promise((resolve) => setTimeout(resolve, 74_000, readings)), {
    rounds: 2,
  });
  expect(failures).toEqual(new Array(8).fill(undefined));
  const round = ["open serf", "close serf", "open gossipsub", "close gossipsub"];
  expect(steps).toEqual([...round, ...round]);
});

test("systems that run together share one turn, and all of its time", async () => {
  const play = () => new Promise((resolve) => setTimeout(resolve, 290_000, readings));
  const { steps, failures } = await played(play, { together: true });
  expect(failures).toEqual(new Array(4).fill(undefined));
  expect(steps).toEqual(["open serf", "open gossipsub", "close serf", "close gossipsub"]);
});

test("after a part has failed, the next one gets new members, and the other system keeps its figures", async () => {
  const { steps, failures } = await played(async (scene) => {
    if (scene === "serf kill") throw new Error("member 2 has ended");
    return readings;
  });
  expect(failures).toEqual(["member 2 has ended", undefined, undefined, undefined]);
  expect(steps).toEqual(["open serf", "close serf", "open serf", "close serf", "open gossipsub", "close gossipsub"]);
});

test("a system that hangs uses up only its own share of the time", async () => {
  const { failures } = await played((scene, stop) =>
    scene === "serf freeze"
      ? new Promise((_resolve, reject) => stop.addEventListener("abort", () => reject(stop.reason)))
      : Promise.resolve(readings),
  );
  expect(failures).toEqual([undefined, "its share of --minutes was used up", undefined, undefined]);
});

test("a stopped run keeps its figures, and starts no further turn", async () => {
  const stop = new AbortController();
  const play = async () => {
    stop.abort(new Error("stopped"));
    return readings;
  };
  const { steps, failures } = await played(play, { signal: stop.signal, rounds: 2 });
  expect(failures).toEqual([undefined, ...new Array(7).fill("stopped")]);
  expect(steps).toEqual(["open serf", "close serf"]);
});

test("the table has the medians of the rounds, marks lower bounds and missing figures, and names each failure", () => {
  const row = (round, system, part, readings) => ({ round, system, part, readings, met: null });
  const table = gossipTable([
    ...[9_000, 1_234.4, 800].map((value, index) =>
      row(index + 1, "hearsay", "messages", { bytesPerDelivery: { value } }),
    ),
    { ...row(2, "serf", "messages", {}), failure: "member 2 has ended\nits stack", met: false },
    row(1, "serf", "freeze", { freezeNoticedS: { value: 20, isLowerBound: true } }),
  ]);
  expect(table.split("\n")).toEqual([
    "| | Hearsay | Serf |",
    "|---|---|---|",
    "| Bytes per delivery | 1,234 (800–9,000) | – |",
    "| A freeze is known to all (s) | – | over 20 |",
    "",
    "Serf has no figures for messages in round 2: member 2 has ended",
  ]);
});

test("the table names the fault of a figure, and gives no range where the rounds agree", () => {
  const rows = [47, 241, 43].map((value) => ({
    system: "working",
    readings: { "loss-20.p99Ms": { value }, "loss-20.deaths": { value: 0 } },
  }));
  expect(gossipTable(rows).split("\n").slice(2)).toEqual([
    "| 20% loss: p99 (ms) | 47 (43–241) |",
    "| 20% loss: false deaths | 0 |",
  ]);
});

test("missing deliveries count toward the p99, which is then a lower bound", () => {
  const prompt = new Array(997).fill(5);
  expect(p99Of(prompt, [900, 900, 900])).toEqual({ value: 5, isLowerBound: false });
  expect(p99Of(prompt, new Array(30).fill(900))).toEqual({ value: 900, isLowerBound: true });
});

test("only the first arrival at another member counts as a delivery", () => {
  const seen = new Observations(3);
  const message = seen.onPublish(0, 100);
  seen.onMessage(0, message.id, 101);
  seen.onMessage(1, message.id, 105);
  seen.onMessage(1, message.id, 900);
  expect(delaysOf([message])).toEqual([5]);
  expect(seen.deliveredShare([message])).toBe(0.5);
  expect(seen.waitsOf([message], 1_000)).toEqual([900]);
});

test("Serf's log shows its member list and its deliveries, and a member is gone once all have lost it", () => {
  const seen = new Observations(3);
  const log = (place, text) =>
    readSerfLog(`    2024/01/01 00:00:00 [INFO] ${text}`, {
      onMember: (other, isAlive) => seen.onMember(place, other, isAlive),
      onMessage: (id) => seen.onMessage(place, id, 7),
    });
  const change = (place, kind, other) => log(place, `serf: EventMember${kind}: ${ipOf(other)} ${ipOf(other)}`);
  for (const place of [0, 1, 2]) for (const other of [0, 1, 2]) change(place, "Join", other);
  expect(seen.isWhole).toBe(true);
  const message = seen.onPublish(0, 0);
  log(1, `agent: Received event: user-event: ${message.id}`);
  expect(delaysOf([message])).toEqual([7]);
  change(0, "Failed", 2);
  expect([seen.isWhole, seen.isGone(2)]).toEqual([false, false]);
  change(1, "Failed", 2);
  expect([seen.isGone(2), seen.deaths]).toEqual([true, 2]);
});

test("a system that can't run says how to get what it lacks", () => {
  vi.stubEnv("PATH", "");
  onTestFinished(() => void vi.unstubAllEnvs());
  const programs = { build: "." };
  expect(lackOf("hearsay", programs)).toBeUndefined();
  expect(lackOf("serf", programs)).toContain("apt install serf");
});
