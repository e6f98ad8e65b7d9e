/** A machine that sleeps, and wakes up when others have gone. */
import { fork } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { createPeer, type PeerOptions } from "../../src/index.ts";
import { killedAtEnd } from "../support/cleanup.ts";
import { until } from "../support/patience.ts";

test("after a system sleep, a peer lists no departed peer as alive, and its messages have the right time", async () => {
  const optionsOf = (name: string, ...peers: string[]): PeerOptions => {
    return { listen: { host: "127.0.0.1" }, tags: { name }, peers };
  };
  await using stayer = await createPeer(optionsOf("stayer"));
  await using leaver = await createPeer(optionsOf("leaver", stayer.address));
  const options = JSON.stringify(optionsOf("sleeper", stayer.address));
  const sleeper = killedAtEnd(
    fork(fileURLToPath(new URL("./sleeper.mjs", import.meta.url)), [options], { execArgv: [] }),
  );
  await once(sleeper, "message");
  sleeper.send("?");
  const [before] = await once(sleeper, "message");
  expect(before.alive).toContain("leaver");

  sleeper.kill("SIGSTOP");
  const isDead = () => stayer.peers({ where: { status: "dead", tags: { name: "sleeper" } } }).length > 0;
  await until(isDead, "the sleeper is taken for dead, and nobody tells it anything");
  await leaver.close();
  const returned: string[] = [];
  for (const type of ["join", "alive"] as const) stayer.on(type, ({ peer }) => returned.push(peer.tags.name!));
  sleeper.kill("SIGCONT");
  // The leaver's earlier frames may still be unread. The sleeper corrects its view at once, without spreading it.
  let alive = ["leaver"];
  while (alive.includes("leaver") || !alive.includes("stayer")) {
    sleeper.send("?");
    const [answer] = await once(sleeper, "message");
    alive = answer.alive;
    // The peer's clock may differ a little from the wall clock, but not by the hour of sleep.
    expect(answer.publishedAt).toBeGreaterThan(answer.before - 1_000);
    expect(answer.publishedAt).toBeLessThan(answer.after + 1_000);
  }
  await until(() => returned.includes("sleeper"), "the sleeper is back");
  expect(returned).not.toContain("leaver");
});
