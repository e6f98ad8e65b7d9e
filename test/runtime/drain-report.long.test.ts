import { expect, test } from "vitest";
import { startTestPeer } from "../support/api/loopback.ts";

test("a long drain tells the logger what it is waiting for", async () => {
  const warnings: unknown[] = [];
  const ignore = (): void => {};
  const logger = { debug: ignore, info: ignore, error: ignore, warn: (...parts: unknown[]) => warnings.push(...parts) };
  const peer = await startTestPeer({ logger });
  const tasks = new Set([{ name: "an upload" }, { name: "an upload" }, { name: "a report" }]);
  peer.onDrain({ tasks: () => tasks });
  const finish = new Promise<() => void>((started) => peer.work("t", () => new Promise<void>((end) => started(end))));
  const job = peer.dispatch("t", "");
  await finish;
  const drained = peer.drain({ timeoutMs: 3_600_000 });
  const work = "responders and workers (1), own requests and jobs (1), an upload (2), a report";
  await expect.poll(() => warnings).toContainEqual(expect.stringContaining(`still waiting after 5 s for ${work}`));
  tasks.clear();
  (await finish)();
  await Promise.all([job, drained]);
});
