import { expect, onTestFinished, test, vi } from "vitest";
import { ipOf } from "../../bench/gossip/hosts.js";
import { delaysOf, Observations } from "../../bench/gossip/observations.js";
import { gossipTable } from "../../bench/gossip/rows.js";
import { lackOf, readSerfLog } from "../../bench/gossip/systems.js";
import { takeTurns } from "../../bench/gossip/turns.js";

const readings = { killNoticedS: { value: 1 } };

/** Gives two systems ten minutes for two parts. `play` gets the name of the scene, and the signal of the turn. */
async function turns(play, signal = new AbortController().signal) {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const steps = [];
  const done = takeTurns({
    systems: ["serf", "gossipsub"],
    parts: ["kill", "freeze"],
    limitMs: 600_000,
    signal,
    progress() {},
    async open(system, turn) {
      steps.push(`open ${system}`);
      return { play: (part) => play(`${system} ${part}`, turn), close: async () => void steps.push(`close ${system}`) };
    },
  });
  await vi.advanceTimersByTimeAsync(600_000);
  return { steps, failures: (await done).map(({ failure }) => failure) };
}

test("after a part has failed, the next one gets new members, and the next system still has its turn", async () => {
  const { steps, failures } = await turns(async (scene) => {
    if (scene === "serf kill") throw new Error("member 2 has ended");
    return readings;
  });
  expect(failures).toEqual(["member 2 has ended", undefined, undefined, undefined]);
  expect(steps).toEqual(["open serf", "close serf", "open serf", "close serf", "open gossipsub", "close gossipsub"]);
});

test("a system that hangs uses up only its own share of the time", async () => {
  const { failures } = await turns(
    (scene, turn) =>
      new Promise((resolve, reject) => {
        turn.addEventListener("abort", () => reject(turn.reason));
        if (scene.startsWith("gossipsub")) setTimeout(resolve, 149_000, readings);
      }),
  );
  const timeUp = "its share of --minutes was used up";
  expect(failures).toEqual([timeUp, timeUp, undefined, undefined]);
});

test("a stopped run keeps its figures, and starts no further system", async () => {
  const stop = new AbortController();
  const { steps, failures } = await turns(async () => {
    stop.abort(new Error("stopped"));
    return readings;
  }, stop.signal);
  expect(failures).toEqual([undefined, "stopped", "stopped", "stopped"]);
  expect(steps).toEqual(["open serf", "close serf"]);
});

test("the table marks lower bounds and missing figures, and names each failure", () => {
  const table = gossipTable([
    { system: "hearsay", part: "messages", readings: { bytesPerDelivery: { value: 1_234.4 } }, met: null },
    { system: "serf", part: "messages", readings: {}, failure: "member 2 has ended\nits stack", met: false },
    { system: "serf", part: "freeze", readings: { freezeNoticedS: { value: 20, isLowerBound: true } }, met: null },
  ]);
  expect(table.split("\n")).toEqual([
    "| | Hearsay | Serf |",
    "|---|---|---|",
    "| Bytes per delivery | 1,234 | – |",
    "| A freeze is known to all (s) | – | over 20 |",
    "",
    "Serf has no figures for messages: member 2 has ended",
  ]);
});

test("only the first arrival at another member counts as a delivery", () => {
  const seen = new Observations(3);
  const message = seen.onPublish(0, 100);
  seen.onMessage(0, message.id, 101);
  seen.onMessage(1, message.id, 105);
  seen.onMessage(1, message.id, 900);
  expect(delaysOf([message])).toEqual([5]);
  expect(seen.deliveredShare([message])).toBe(0.5);
});

test("Serf's log shows its member list and its deliveries, and a member is gone once all have lost it", () => {
  const seen = new Observations(3);
  const log = (place, text) =>
    readSerfLog(`    2024/01/01 00:00:00 [INFO] ${text}`, {
      onMember: (other, isAlive) => seen.onMember(place, other, isAlive),
      onMessage: (id) => seen.onMessage(place, id, 7),
      onRefusal() {},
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
  const programs = { build: ".", node: "no-such-node" };
  expect(lackOf("hearsay", programs)).toBeUndefined();
  expect(lackOf("serf", programs)).toContain("apt install serf");
  expect(lackOf("gossipsub", programs)).toMatch(/needs Node.js 22 or later.*--node/);
});
