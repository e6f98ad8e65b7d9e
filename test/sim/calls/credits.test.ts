/** Demands and credits around large jobs: no job may wait next to an idle worker. */
import { expect, onTestFinished, test, vi } from "vitest";
import { Requests } from "../../../src/api/requests.js";
import { codeOf, peersOf } from "./scene.js";

const slowLinks = { bandwidth: { linkBytesPerS: 500_000 } };
const large = new Uint8Array(1_000_000);

test("a job that is dispatched during an upload follows it without a pause", async () => {
  const { world, peers } = await peersOf(2, slowLinks);
  const begunAt: number[] = [];
  peers[1].work("t", () => void begunAt.push(world.network.now));
  const jobs = [peers[0].dispatch("t", large), world.sleep(300).then(() => peers[0].dispatch("t"))];
  await world.until(Promise.all(jobs));
  expect(begunAt[1]! - begunAt[0]!).toBeLessThan(50);
});

test("a worker serves a dispatcher whose demand overtakes its upload, as in release 0.4", async () => {
  const { world, peers } = await peersOf(2, slowLinks);
  const { question } = Requests.prototype;
  const unordered = vi.spyOn(Requests.prototype, "question").mockImplementation(function (this: Requests, ...all) {
    if (all[1].topic !== "t") all[4] = undefined;
    return question.apply(this, all);
  });
  onTestFinished(() => unordered.mockRestore());
  peers[1].work("t", () => {});
  const jobs = [peers[0].dispatch("t", large), world.sleep(300).then(() => peers[0].dispatch("t"))];
  expect(await world.until(Promise.all(jobs.map(codeOf)))).toEqual(["resolved", "resolved"]);
});
