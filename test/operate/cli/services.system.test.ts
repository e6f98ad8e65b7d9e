/** What the commands say about services, and about a directory that does not last. */
import { existsSync, mkdtempSync, rmSync, statfsSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { createSecret } from "../../../src/peer/net/security/secret.ts";
import { readProfile } from "../../../src/peer/storage/data-directory/profile.ts";
import { atEnd } from "../../support/cleanup.ts";
import { diagnosisOf } from "./doctor-findings.ts";
import { until, Workshop } from "./running.ts";

const tmpfsMagic = 0x01021994;

test("status and doctor name the replicas' services, and record none of their own", async () => {
  const workshop = new Workshop();
  const env = { HEARSAY_SECRET: createSecret(), HEARSAY_LISTEN: "127.0.0.1", HEARSAY_SERVICE: "shop" };
  const seed = workshop.run(["seed", "--port", "0"], "", env);
  await until(() => /port \d+/.test(seed.stdout()), "the seed listens", seed);
  const HEARSAY_SEEDS = `127.0.0.1:${/port (\d+)/.exec(seed.stdout())![1]}`;
  const on = (folder: string) => ({ ...env, HEARSAY_SEEDS, HEARSAY_DATA_DIR: join(workshop.folder, folder) });
  for (const folder of ["a", "b", "c"]) {
    const replica = workshop.run(["queue", "replica", "mail"], "", on(folder));
    await until(() => replica.stderr().includes("Storing"), "the replica is up", replica);
  }
  const look = (...args: string[]) => workshop.run(args, "", { ...on("a"), HEARSAY_SERVICE: "tool" });
  const status = async () => {
    const running = look("queue", "status", "mail");
    await running.exit();
    return running.stdout();
  };
  await expect.poll(status).toContain("3 of 3 present, survives 1 more failure");
  const text = await status();
  expect([text.match(/file, service "shop"/g)?.length, text.match(/present, service "shop"/g)?.length]).toEqual([3, 3]);
  const diagnosis = await diagnosisOf(look("doctor", "--json"));
  expect(diagnosis.text).toContain('the data directory belongs to the service "shop"');
  expect(diagnosis.text).toMatch(/with voters at .* \(service "shop"\)/);
  expect(readProfile(on("a").HEARSAY_DATA_DIR).services).toEqual(["shop"]);
});

test.runIf(existsSync("/dev/shm") && statfsSync("/dev/shm").type === tmpfsMagic)(
  "doctor warns about a directory on tmpfs, and still exits with 0",
  async () => {
    const workshop = new Workshop();
    const dataDir = mkdtempSync("/dev/shm/hearsay-test-");
    atEnd(() => rmSync(dataDir, { recursive: true, force: true, maxRetries: 3 }));
    const peer = await workshop.listening(["peer", "--data-dir", dataDir]);
    const { exitCode, text } = await diagnosisOf(workshop.run(["doctor", "--json", "--data-dir", dataDir]));
    peer.child.kill();
    await peer.exit();
    expect([exitCode, text]).toEqual([0, expect.stringMatching(/^warning settings .* is in memory \(tmpfs\)/m)]);
  },
);
