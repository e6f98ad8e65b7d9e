/** Plans that reach a stated limit. The checker stays as strict for them as for all others. No other guarantee may suffer. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { simulatePeers } from "../../../../tools/checker/common/virtual-cluster.ts";

const planOf = (name) => JSON.parse(readFileSync(new URL(`limits/${name}.json`, import.meta.url), "utf8"));

/** A publisher mistakes a delay for a slow link: see `src/protocol/core/timing/ack-delay.ts`. */
const plan = planOf("a-busy-relay");

test("a busy relay delays messages, and violates no other guarantee", async () => {
  const { violations } = await simulatePeers(plan);
  expect([...new Set(violations.map(({ promise }) => promise))]).toEqual(["progress"]);
});

test("the same plan delays no message if no peer needs a relay", async () => {
  const slots = plan.slots.map((slot) => ({ ...slot, isBehindNat: undefined }));
  expect((await simulatePeers({ ...plan, slots })).violations).toEqual([]);
});

/** Answers of up to 16 KiB bypass the uplink window: see `smallMaxBytes` in `src/protocol/core/session/reliable-sender.ts`. */
const saved = planOf("small-answers-on-a-narrow-uplink");
// A worker's pause would hide the silence.
const burst = { ...saved, slots: saved.slots.map((slot) => ({ maxPauseMs: 0, ...slot })) };

test("small answers to many callers block a narrow uplink, and violate no other guarantee", async () => {
  const { violations } = await simulatePeers(burst);
  expect([...new Set(violations.map(({ promise }) => promise))]).toEqual(["alive means alive"]);
});

test("the same plan gets no peer declared dead if the answers are large enough to be sliced", async () => {
  const sliced = JSON.parse(JSON.stringify(burst).replaceAll('"resultBytes":16000', '"resultBytes":17000'));
  expect((await simulatePeers(sliced)).violations).toEqual([]);
});
