/**
 * Upgrades simulated machines. They first run the engine of release 2.0, whose virtual files are then copied to real
 * folders. A test file must replace `portOf` by {@link portWithOldFiles}, which gives those to the simulated replicas.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { vi } from "vitest";
import { portTo } from "../../../src/durable/engine/replica-port.ts";
import { replicaOfDirectory } from "../../../src/durable/engine/upgrade.ts";
import { fileNameOf } from "../../../src/durable/queue/file/file-names.ts";
import { volumeOf } from "../../../src/durable/storage/simulated-volume.ts";
import { createTestNetwork } from "../../../src/index.ts";
import { diskOf } from "../../../src/sim/data-directory/virtual-disk.ts";
import { tempFolder } from "../../support/cleanup.ts";

/** Machines with one process each, which are named by letters. They join through a peer that stores nothing. */
export async function upgradeWorld(options = {}) {
  vi.stubEnv("HEARSAY_ENGINE", "");
  const network = await createTestNetwork({ peers: 1, latencyMs: [1, 5], ...options });
  const root = tempFolder();
  const peers = new Map();
  const services = new Map<string, string | undefined>();
  const events: { machine: string; code: string; message: string }[] = [];
  const folders = new Map<string, string>();
  vi.stubGlobal("portWithOldFiles", ({ dataDirectory, schedule }) =>
    portTo(schedule, (runtime, options) =>
      replicaOfDirectory(
        folders.get(dataDirectory.path.split("/").at(-1)) ?? root,
        volumeOf(dataDirectory)!,
        runtime,
        options,
      ),
    ),
  );
  const world = {
    network,
    events,
    folders,
    at: (machine: string) => peers.get(machine),
    until: network.until.bind(network),
    start(machines: string, service?: string) {
      for (const machine of machines) {
        services.set(machine, service ?? services.get(machine));
        if (!folders.has(machine)) folders.set(machine, join(root, machine));
        mkdirSync(folders.get(machine)!, { recursive: true });
        const peer = network.addPeer({ dataDir: machine, service: services.get(machine) });
        peer.on("storage", ({ code, message }) => events.push({ machine, code, message }));
        peer.on("queue-trouble", () => {});
        peers.set(machine, peer);
      }
    },
    crash(machines: string) {
      for (const machine of machines) {
        network.crash(peers.get(machine));
        peers.delete(machine);
      }
    },
    /** Stops all machines. Those that start afterwards run the new engine. */
    async upgrade() {
      world.crash([...peers.keys()].join(""));
      await network.advance(15_000);
      for (const [machine, folder] of folders) {
        const disk = diskOf(network, machine);
        const { obliterated, copies } = disk.volume;
        for (const name of disk.files) writeFileSync(join(folder, fileNameOf(name)), disk.read(name));
        writeFileSync(join(folder, "hearsay.obliterated"), JSON.stringify(obliterated));
        if (copies !== undefined) writeFileSync(join(folder, "hearsay.copies"), `${copies}\n`);
      }
      events.length = 0;
      vi.stubEnv("HEARSAY_ENGINE", "raft");
    },
  };
  return world;
}
