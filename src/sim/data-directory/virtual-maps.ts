/** The stored maps of a virtual data directory. It mirrors `MapFiles`, with one file that is always merged. */
import type { MapFolder, MapFolderUser } from "../../peer/api/maps/map-folder.ts";
import { isLater, nameOf } from "../../protocol/core/maps/entry.ts";
import type { VirtualVolume, VolumeUser } from "./virtual-volume.ts";

/** One process's access to the maps of a volume. Only writes take time. */
export function virtualMaps(volume: VirtualVolume, process: VolumeUser, user: MapFolderUser): MapFolder {
  let { generation } = volume.lock;
  let readVersion = 0;
  const checkGeneration = (): void => {
    if (generation !== volume.lock.generation) user.onLoss();
    generation = volume.lock.generation;
  };
  return {
    path: `${volume.path}/hearsay.maps`,
    async read() {
      checkGeneration();
      if (readVersion !== volume.mapsVersion) user.restore([...volume.maps.values()]);
      readVersion = volume.mapsVersion;
    },
    async write(entries) {
      const written = [...entries];
      await process.systemCall(volume.syncMs);
      checkGeneration();
      if (volume.isFull) throw new Error("the disk is full");
      for (const entry of written) {
        const known = volume.maps.get(nameOf(entry));
        if (known === undefined || isLater(entry, known)) volume.maps.set(nameOf(entry), entry);
      }
      volume.mapsVersion++;
    },
    async close() {
      // Nothing runs in the background.
    },
  };
}
