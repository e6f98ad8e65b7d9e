/** A call that is sent again after a failover takes effect once. `confirmed-calls.sim.test.ts` tries more calls and faults. */
import { describe, expect, test } from "vitest";
import { bothQuorums, dayMs } from "../support/cluster.ts";
import { listed } from "../support/world.ts";

const later = { delayMs: dayMs };

describe.each(bothQuorums)("with %s", (_, cluster) => {
  test("a call that waits in the socket of a frozen leader does not run again when that leader resumes", async () => {
    const { network, replicas, app, until } = await cluster("ABC");
    network.freeze(replicas[0].peer);
    expect(await until(app.queue.remove("k"))).toBe(false);
    await until(app.queue.add("new", { key: "k", ...later }));
    network.thaw(replicas[0].peer);
    await network.advance(30_000);
    expect(await until(listed(app.queue, "delayed"))).toEqual(["new"]);
  });

  test("a resent add that is a duplicate never runs, although the first leader has stored it", async () => {
    const { network, replicas, app, start, until } = await cluster("ABC");
    const other = await start("other", {});
    network.partition([replicas[0].peer, app.peer]);
    const resent = app.queue.add("duplicate", { key: "k", ...later, waitMs: 300_000 });
    await network.advance(100);
    network.crash(replicas[0].peer);
    const id = await until(other.queue.add("first", { key: "k", ...later }));
    network.heal();
    expect(await until(resent)).toBe(id);
    await until(app.queue.remove("k"));
    await start("A");
    expect(await until(Promise.all([app.queue.count("delayed"), app.queue.count("doubtful")]))).toEqual([0, 0]);
  });

  test("a replace in a cut-off leader's own process takes effect when it is resent after the partition", async () => {
    const { network, replicas, app, until } = await cluster("ABC");
    await until(app.queue.add("old", { key: "k", ...later }));
    network.partition([replicas[0].peer]);
    const replaced = replicas[0].queue.add("new", { key: "k", replace: true, ...later, waitMs: 300_000 });
    await network.advance(20_000);
    expect(await until(app.queue.update("k", { priority: 1 }))).toBe(true);
    network.heal();
    await until(replaced);
    expect([await until(listed(app.queue, "delayed")), await until(app.queue.count("doubtful"))]).toEqual([["new"], 0]);
  });
});
