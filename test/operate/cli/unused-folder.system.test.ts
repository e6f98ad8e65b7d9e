/** Commands that wait in a folder until its first process starts. */
import { randomUUID } from "node:crypto";
import { chmodSync, existsSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import * as today from "../../../src/index.ts";
import { createSecret } from "../../../src/peer/net/security/secret.ts";
import { renewHeartbeat } from "../../../src/peer/storage/data-directory/heartbeat.ts";
import { isOwnFolder } from "../../../src/peer/storage/data-directory/layout.ts";
import { ProcessList } from "../../../src/peer/storage/data-directory/processes.ts";
import { buildRelease, hasRelease, lastRelease } from "../../../tools/build/release.ts";
import { closedAtEnd, tempFolder } from "../../support/cleanup.ts";
import { until, Workshop } from "./running.ts";

const workshop = new Workshop();
const listen = { host: "127.0.0.1" };
const run = (line: string, folder: string, env = {}) =>
  workshop.run([...line.split(" "), "--data-dir", folder], undefined, { HEARSAY_NETWORK: "", ...env });
const listed = (folder: string) => (existsSync(join(folder, "processes")) ? new ProcessList(folder).names().length : 0);

async function startSubscriber(folder: string, env = {}) {
  const before = listed(folder);
  const subscriber = run("subscribe news --count 1 --host 127.0.0.1", folder, env);
  await until(() => listed(folder) > before, "its placeholder", subscriber);
  return subscriber;
}

/** Its message is unretained, so that no subscriber can get it from another one. */
async function runScript(options: today.PeerOptions) {
  const script = closedAtEnd(await today.createPeer(options));
  await script.publish("news", "tea", { retain: false });
  await script.drain();
}

async function expectMessage(subscriber: ReturnType<typeof run>) {
  expect([await subscriber.exit(), subscriber.stdout()]).toEqual([0, expect.stringContaining("tea")]);
}

test("all waiting subscribers get the message of the first script, whatever its network", async () => {
  const dataDir = tempFolder();
  const subscribers = [await startSubscriber(dataDir), await startSubscriber(dataDir)];
  expect(readdirSync(dataDir)).toEqual(["processes"]);
  await runScript({ dataDir, network: randomUUID() });
  for (const subscriber of subscribers) await expectMessage(subscriber);
});

test("a waiting subscriber gets the message of hearsay publish", async () => {
  const dataDir = tempFolder();
  const subscriber = await startSubscriber(dataDir);
  expect(await run("publish news tea", dataDir).exit()).toBe(0);
  await expectMessage(subscriber);
});

test.runIf(process.platform !== "win32")("the script waits for a subscriber that is slower than its dial", async () => {
  const dataDir = tempFolder();
  const subscriber = await startSubscriber(dataDir);
  const { folder } = new ProcessList(dataDir);
  const [name] = new ProcessList(dataDir).names();
  subscriber.child.kill("SIGSTOP");
  const script = runScript({ dataDir });
  // A process that is starved of CPU still renews its heartbeat.
  for (let second = 0; second < 8; second++) await Promise.all([renewHeartbeat(folder, name!), sleep(1_000)]);
  subscriber.child.kill("SIGCONT");
  await script;
  await expectMessage(subscriber);
});

const canRunRelease = process.platform !== "win32" && (process.env.CI === "true" || hasRelease(lastRelease));

test.runIf(canRunRelease)("the placeholder delays the join of a script of the last release", async () => {
  const old: typeof today = await import(pathToFileURL(await buildRelease(lastRelease, tempFolder())).href);
  const dataDir = tempFolder();
  const subscriber = await startSubscriber(dataDir);
  subscriber.child.kill("SIGSTOP");
  const starting = old.createPeer({ dataDir, network: randomUUID() }).then(closedAtEnd);
  await until(() => listed(dataDir) > 1, "the script's entry", subscriber);
  expect(await Promise.race([starting.then(() => "joined"), sleep(500, "waiting")])).toBe("waiting");
  subscriber.child.kill("SIGCONT");
  const script = await starting;
  await script.publish("news", "tea");
  await expectMessage(subscriber);
});

test("a subscriber with the script's own secret gets its message", async () => {
  const [dataDir, secret] = [tempFolder(), createSecret()];
  const subscriber = await startSubscriber(dataDir, { HEARSAY_SECRET: secret });
  await runScript({ dataDir, secret, listen });
  await expectMessage(subscriber);
});

test.each(["subscriber", "application"])("if only the %s has a secret, the application starts", async (owner) => {
  const [dataDir, secret] = [tempFolder(), createSecret()];
  const subscriber = await startSubscriber(dataDir, owner === "subscriber" ? { HEARSAY_SECRET: secret } : {});
  closedAtEnd(await today.createPeer({ dataDir, ...(owner === "application" && { secret, listen }) }));
  expect([await subscriber.exit(), subscriber.stderr()]).toEqual([9, expect.stringContaining("another secret")]);
});

test.runIf(process.platform !== "win32").each(["SIGSTOP", "SIGKILL"] as const)(
  "the application starts and publishes after a waiting subscriber has got %s",
  async (signal) => {
    const dataDir = tempFolder();
    (await startSubscriber(dataDir)).child.kill(signal);
    await expect(runScript({ dataDir })).resolves.toBeUndefined();
  },
);

test("a subscriber lists itself again if the folder is emptied", async () => {
  const dataDir = tempFolder();
  const subscriber = await startSubscriber(dataDir);
  rmSync(join(dataDir, "processes"), { recursive: true, maxRetries: 3 });
  await until(() => listed(dataDir) > 0, "its new placeholder", subscriber);
  await runScript({ dataDir });
  await expectMessage(subscriber);
});

test.runIf(process.geteuid?.() === 0)("root lists no placeholder in a volume that is meant for another user", () => {
  const folder = tempFolder();
  expect(isOwnFolder(folder)).toBe(true);
  chmodSync(folder, 0o777);
  expect(isOwnFolder(folder)).toBe(false);
});
