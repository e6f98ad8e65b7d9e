/** `node test/released/write-files.ts CHECKOUT FOLDER`: lets the built checkout of the newest release write one file of each kind. */
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import os from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { secret, values, writtenAt } from "./contents.ts";
import { writeDataDirectory } from "./write-data-directory.ts";
import { writeExtendedQueues } from "./write-extended-queues.ts";
import { writeQueue } from "./write-queue.ts";
import { writeRetired } from "./write-retired.ts";
import { writeService } from "./write-service.ts";
import { writeShop } from "./write-shop.ts";
import { writeVoters } from "./write-voters.ts";

const [checkout, folder] = process.argv.slice(2) as [string, string];
mkdirSync(folder, { recursive: true });
// A failed job keeps its stack, which would name the paths of the writer's machine.
Error.stackTraceLimit = 0;
// A file's lock names its host.
os.hostname = () => "writer";
syncBuiltinESMExports();
Date.now = () => Math.floor(writtenAt + performance.now());
const hearsay: typeof import("../../src/index.ts") = await import(resolve(checkout, "lib/index.js"));
const { createPeer } = hearsay;
const sim: typeof import("../../src/sim/index.ts") = await import(resolve(checkout, "lib/sim/index.js"));

for (const [name, security] of Object.entries({ plain: { insecure: true }, signed: { secret } })) {
  const options = { ...security, network: "hearsay", listen: { host: "127.0.0.1" } };
  const keeper = await createPeer({ ...options, identity: join(folder, "identity.pem") });
  const other = await createPeer({ ...options, peers: [keeper.address] });
  const kept = keeper.latest("settings", { file: join(folder, `${name}.map`) });
  const remote = other.latest("settings");
  await Promise.all([kept.ready(), remote.ready()]);
  kept.set("color", "replaced");
  kept.set("deleted", "soon gone");
  kept.delete("deleted");
  kept.setDefault("default", "standard");
  for (const [at, [key, value]] of [...values].entries()) (at % 2 === 0 ? kept : remote).set(key, value);
  while (kept.entries().length <= values.size) await sleep(10);
  await other.close();
  await keeper.close();
  writeFileSync(join(folder, "id.txt"), keeper.id);
}

await writeQueue(hearsay, await import(resolve(checkout, "lib/queue/index.js")), join(folder, "mail"));
await writeExtendedQueues(checkout, folder);
await writeDataDirectory(checkout, join(folder, "data"));
await writeVoters(checkout, join(folder, "voters"));
await writeService(checkout, join(folder, "service"));
await writeRetired(checkout, join(folder, "retired"));
await writeShop(checkout, join(folder, "shop-alone"), ["a"]);
await writeShop(checkout, join(folder, "shop-of-three"), ["a", "b", "c"]);

// Only the unbundled module can be given a folder. The package would use the real secret of the writer's user.
const { userSecret }: typeof import("../../src/peer/storage/user-secret.ts") = await import(
  resolve(checkout, "dist/peer/storage/user-secret.js")
);
await userSecret(undefined, () => resolve(folder, "user"));

const scenario = sim.scenario({
  peers: 4,
  seeds: 1,
  forMs: 6_000,
  config: { overlay: { activeViewMax: 3 } },
  steps: [
    sim.at(1_000, sim.crash(sim.count(1))),
    sim.at(3_000, sim.restart(1)),
    sim.at(4_000, sim.freeze(sim.these(1), 500)),
  ],
});
writeFileSync(join(folder, "scenario.json"), `${JSON.stringify(scenario, null, 2)}\n`);
const words = ["sim", "--scenario", "scenario.json", "--trace", "trace.ndjson"];
execFileSync(process.execPath, [resolve(checkout, "lib/cli/main.js"), ...words], { cwd: folder });
// The swarm draws every kind of fault.
const drawn = Array.from({ length: 30 }, (_one, at) => `${JSON.stringify(sim.swarmScenario(at + 1))}\n`);
writeFileSync(join(folder, "swarm.ndjson"), drawn.join(""));
