/** The data directory of a named service that `write-service.ts` has let each release write. */
import { describe, expect, onTestFinished, test } from "vitest";
import { listQueues, openQueue } from "../../src/durable/queue/index.ts";
import { releasesSince } from "../../tools/build/release.ts";
import { startTestPeer } from "../support/api/loopback.ts";
import { restoreDirectory } from "./restore-directory.ts";

const versions = releasesSince("0.9").map(({ version }) => version);

describe.each(versions)("the directory of a service of release %s", (version) => {
  async function restore() {
    const dataDir = restoreDirectory(`test/released/${version}/service`);
    const peer = await startTestPeer({ dataDir, network: "shop", listen: { host: "127.0.0.1" } });
    const troubles: string[] = [];
    peer.on("storage", ({ message }) => troubles.push(message));
    onTestFinished(() => expect(troubles).toEqual([]));
    return { peer, invoices: await openQueue<{ cents: number }>(peer, "invoices") };
  }

  test("has the kept results and errors, except for a result whose time has passed", async () => {
    const { invoices } = await restore();
    expect(await invoices.waitFor("kept")).toEqual({ charged: 250 });
    await expect(invoices.waitFor("refused")).rejects.toMatchObject({
      detail: { code: "negative", data: { cents: -1 } },
    });
    await expect.poll(() => invoices.get("expired")).toBeUndefined();
  });

  test("keeps the results of a waiting job and of a scheduled run, once they have run", async () => {
    const { invoices } = await restore();
    invoices.work(({ data }) => data.cents);
    await expect.poll(() => invoices.count("completed")).toBe(3);
    expect(await invoices.waitFor("waiting")).toBe(75);
    expect(await invoices.waitFor((await invoices.runSchedule("rent"))!)).toBe(900);
  });

  test("remembers the service's name for a process that has none", async () => {
    const { invoices } = await restore();
    expect((await invoices.status()).replicas).toMatchObject([{ services: ["billing"] }]);
  });

  test("does not list a deleted queue, whose name can be used again", async () => {
    const { peer } = await restore();
    expect((await listQueues(peer)).map(({ name }) => name)).toEqual(["invoices"]);
    const trial = await openQueue(peer, "trial");
    await trial.add("new");
    expect(await trial.count("waiting")).toBe(1);
  });
});
