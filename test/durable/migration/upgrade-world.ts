/** Upgrades simulated machines. They first run release 2.0, whose virtual files are then copied to real folders. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { portTo } from "../../../src/durable/engine/replica-port.ts";
import { replicaOfDirectory } from "../../../src/durable/engine/upgrade.ts";
import { openKeys } from "../../../src/durable/keys/index.ts";
import { openQueue, recoverQueue } from "../../../src/durable/queue/index.ts";
import { createTestNetwork } from "../../../src/index.ts";
import { diskOf } from "../../../src/sim/data-directory/virtual-disk.ts";
import { tempFolder } from "../../support/cleanup.ts";
import { release } from "./release-2.0.ts";

/** Machines with one process each, which are named by letters. They join through a peer that stores nothing. */
export async function upgradeWorld(options = {}) {
  const settings = { peers: 1, latencyMs: [1, 5], ...options };
  const root = tempFolder();
  const peers = new Map();
  const services = new Map<string, string | undefined>();
  const events: { machine: string; code: string; message: string }[] = [];
  const folders = new Map<string, string>();
  const world = {
    network: await release.createTestNetwork(settings),
    library: release,
    events,
    folders,
    at: (machine: string) => peers.get(machine),
    until: (awaited) => world.network.until(awaited),
    start(machines: string, service?: string) {
      for (const machine of machines) {
        services.set(machine, service ?? services.get(machine));
        if (!folders.has(machine)) folders.set(machine, join(root, machine));
        mkdirSync(folders.get(machine)!, { recursive: true });
        const peer = world.network.addPeer({ dataDir: machine, service: services.get(machine) });
        peer.on("storage", ({ code, message }) => events.push({ machine, code, message }));
        peer.on("queue-trouble", () => {});
        peers.set(machine, peer);
      }
    },
    crash(machines: string) {
      for (const machine of machines) {
        world.network.crash(peers.get(machine));
        peers.delete(machine);
      }
    },
    /** Stops all machines. Those that start afterwards run this version. */
    async upgrade() {
      world.crash([...peers.keys()].join(""));
      const before = world.network;
      await before.advance(15_000);
      // With the same seed, the new peers would have the IDs of the old ones.
      world.network = await createTestNetwork({ ...settings, randomSeed: 1_000 + (settings.randomSeed ?? 0) });
      world.library = { openKeys, openQueue, recoverQueue };
      await world.network.advance(before.now - world.network.now);
      for (const [machine, folder] of folders) {
        const old = release.diskOf(before, machine);
        const { obliterated, copies, profile, files } = old.volume;
        for (const name of old.files) writeFileSync(join(folder, release.fileNameOf(name)), old.read(name));
        writeFileSync(join(folder, "hearsay.obliterated"), JSON.stringify(obliterated));
        if (copies !== undefined) writeFileSync(join(folder, "hearsay.copies"), `${copies}\n`);
        const localPort = (schedule, volume) =>
          portTo(schedule, (runtime, options) => replicaOfDirectory(folder, volume, runtime, options));
        Object.assign(diskOf(world.network, machine).volume, { copies, profile, files, localPort });
      }
      events.length = 0;
    },
  };
  return world;
}
