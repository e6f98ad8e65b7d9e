/** What the commands, the admin endpoint and the dashboard say and do while voters are missing. */
import { randomUUID } from "node:crypto";
import { expect, test } from "vitest";
import { localQueues, openQueue } from "../../src/durable/queue/index.ts";
import { createPeer, type PeerOptions } from "../../src/index.ts";
import { queueMetrics } from "../../src/operate/http/queue-metrics.ts";
import { diagnosisOf } from "../operate/cli/doctor-findings.ts";
import { until, Workshop } from "../operate/cli/running.ts";
import { closedAtEnd, tempFolder } from "../support/cleanup.ts";
import { expectAccessible } from "../web/accessibility.ts";
import { hasBrowser, launchBrowser, watchedPage } from "../web/browser.ts";
import { threeMachines } from "./three-machines.ts";

const workshop = new Workshop();
const matching = (pattern: RegExp | string) => expect.stringMatching(pattern);

/** The commands run on the first machine. */
async function operated() {
  const three = await threeMachines();
  const { dataDir } = three.machines[0]!;
  const env = { HEARSAY_DATA_DIR: dataDir, HEARSAY_NETWORK: three.access.network, HEARSAY_SECRET: three.access.secret };
  const start = (line: string, more = {}) =>
    workshop.run([...line.split(" "), "--host", "127.0.0.1", "--timeout", "60s"], "", { ...env, ...more });
  async function run(line: string) {
    const command = start(line);
    return command.result();
  }
  const causes = async () => (await diagnosisOf(start("doctor --json"))).causes.filter((one) => one.includes("queues"));
  return { ...three, dataDir, start, run, causes };
}

test("with a majority, the commands name the voters, and recover refuses, also on a stopped machine", async () => {
  const { machines, stop, run, causes } = await operated();
  expect((await run("queue status mail")).stdout).toContain("3 of 3 present, survives 1 more failure");
  expect((await run("doctor")).stdout).toContain("1 queue can survive 1 more failure, with voters at");
  await stop(2);
  expect((await run("queue status mail")).stdout).toMatch(
    new RegExp(`2 of 3 present, survives no further failure.*${machines[2]!.peer.address}  missing`, "s"),
  );
  expect(await causes()).toEqual(["warning queues missing-voter"]);
  const refusal = { code: 1, stdout: "", stderr: matching("a majority of its voters is in reach") };
  expect(await run("queue recover --yes mail --copies 1")).toMatchObject(refusal);
  expect((await run("queue recover mial")).code).toBe(7);
  expect((await run("queue recover --copies 0")).code).toBe(2);
  await machines[0]!.peer.drain();
  expect(await run(`queue recover --yes --peer ${machines[1]!.peer.address}`)).toMatchObject(refusal);
});

test.each(["running", "stopped"])("a %s directory without a majority is inspected and recovered", async (state) => {
  const { machines, access, dataDir, stop, start, run, causes } = await operated();
  await stop(2);
  await stop(1);
  if (state === "stopped") await machines[0]!.peer.drain();
  const stderr = matching(/waits for a majority of its 3 voters.*hearsay queue recover mail/);
  expect(await run("queue status mail")).toEqual({ code: 0, stdout: matching("1 of 3 present, no majority"), stderr });
  expect(await run("queue list")).toEqual({ code: 0, stdout: matching("unavailable"), stderr });
  expect(await causes()).toEqual(["problem queues missing-copies"]);
  expect(await run("queue export mail")).toEqual({ code: 1, stdout: "", stderr });
  expect(await run("queue export mail --allow-incomplete")).toEqual({ code: 0, stdout: matching('"jobs":10'), stderr });
  const reading = start("queue jobs mail delayed");
  await until(() => reading.stderr().includes("is unavailable: it waits for a majority"), "the reason for the wait");
  reading.child.kill();
  expect(await reading.exit()).toBe(130);

  expect(await run(state === "stopped" ? "queue recover --yes mail" : "queue recover --yes --copies 1")).toEqual({
    code: 0,
    stdout: "Recovered mail with 1 voter and copies: 1\n",
    stderr: matching(/has no seeds or peers.*gives up 2 of its 3 voters.*are lost/s),
  });
  const peer = closedAtEnd(await createPeer({ ...access, dataDir }));
  expect(await (await openQueue(peer, "mail")).counts()).toMatchObject({ delayed: 10 });
  await (await openQueue(peer, "new")).add("accepted");
});

test("recovering a stopped directory without peers keeps its copies setting, and says what is missing", async () => {
  const { machines, stop, run } = await operated();
  await stop(2);
  await stop(1);
  await machines[0]!.peer.drain();
  const peers = `--peer ${machines[1]!.peer.address}`;
  expect(await run(`queue recover --yes ${peers}`)).toMatchObject({
    code: 0,
    stderr: matching(/1 more replica.*--copies 1/),
  });
  expect((await run(`queue recover --yes --copies 1 ${peers}`)).code).toBe(0);
  expect((await run(`queue jobs mail delayed --count ${peers}`)).stdout).toBe("10\n");
});

test("recover refuses if a voter returns while it waits", async () => {
  const { machines, access, stop, start } = await operated();
  await stop(2);
  await stop(1);
  const NODE_OPTIONS = `--import=${new URL("stop-at-wait.mjs", import.meta.url)}`;
  const command = start("queue recover --yes mail", { NODE_OPTIONS });
  await until(() => command.stderr().includes("for the missing voters"), "the wait");
  const peer = closedAtEnd(
    await createPeer({ ...access, dataDir: machines[1]!.dataDir, peers: [machines[0]!.peer.address] }),
  );
  await (await openQueue(peer, "mail")).add("accepted");
  command.child.kill("SIGCONT");
  expect([await command.exit(), command.stderr()]).toEqual([1, matching("needs no recovery")]);
});

/** Opens the page of the queue `mail`, on a new peer with these options. */
async function queuePage(options: PeerOptions) {
  // Only the built entry has the dashboard's files.
  const built = (path: string) => import(new URL(`../../lib/${path}`, import.meta.url).href);
  const web = closedAtEnd(await (await built("index.js")).createPeer(options));
  const { url } = await (await built("admin/index.js")).serveAdmin(web);
  const { page } = await watchedPage(closedAtEnd(await launchBrowser()), { viewport: { width: 1280, height: 800 } });
  await page.goto(new URL("#/queues?queue=mail", url).href);
  const shows = (wanted: RegExp | string) => expect.poll(() => page.locator(".queues").innerText()).toMatch(wanted);
  return { page, shows };
}

test.each([
  ["in a data directory", true, "survives crashes, but not the loss of its disk"],
  ["in memory", false, "survives no further failure"],
])("the status and the dashboard say what one copy %s survives", async (_where, isOnDisk, margin) => {
  const access = { network: randomUUID(), secret: randomUUID(), listen: { host: "127.0.0.1" } };
  const peer = closedAtEnd(await createPeer({ ...access, ...(isOnDisk && { dataDir: tempFolder() }) }));
  await (await openQueue(peer, "mail", { store: true, copies: 1 })).add("ann");
  const env = { HEARSAY_PEERS: peer.address, HEARSAY_NETWORK: access.network, HEARSAY_SECRET: access.secret };
  const status = workshop.run(["queue", "status", "mail", "--host", "127.0.0.1", "--timeout", "60s"], "", env);
  expect((await status.result()).stdout).toContain(`1 of 1 present, ${margin}`);
  if (hasBrowser()) await (await queuePage({ ...access, peers: [peer.address] })).shows(`1 voter, ${margin}`);
});

test.runIf(hasBrowser())("the dashboard shows who votes, who is missing, and what to do", async () => {
  const { machines, access, stop } = await threeMachines();
  const { page, shows } = await queuePage({ ...access, peers: [machines[0]!.peer.address] });
  await shows("3 voters, survives 1 more failure");
  const names = async (list: string) =>
    (await page.getByRole("list", { name: list }).getByRole("button").allInnerTexts()).sort();
  expect(await names("Voters")).toHaveLength(3);
  expect(await names("Voters")).toEqual(await names("Replicas"));
  await stop(2);
  await shows(/1 voter missing.*runs without 1 of its 3 voters.*3 voters, survives no further failure/s);
  await shows(`${machines[2]!.peer.address} missing`);
  await expectAccessible(page, ".queues");
  await stop(1);
  await shows(/Unavailable: no majority.*hearsay queue recover mail.*3 voters, no majority/s);
});

test("the leader's metrics count the voters", async () => {
  const { machines, stop } = await threeMachines();
  await stop(2);
  const metrics = queueMetrics(() => machines.slice(0, 2).flatMap(({ peer }) => localQueues(peer)));
  const expected = { voters: 3, missing_voters: 1, needs_majority: 1, failures_tolerated: 0 };
  for (const [name, value] of Object.entries(expected))
    expect((await metrics.get(`hearsay_queue_${name}`)!.get()).values).toEqual([{ labels: { queue: "mail" }, value }]);
});
