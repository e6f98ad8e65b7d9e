/** Lets a virtual data directory import the files of release 2.0, as a real one does. */
import { Replica } from "../../../src/durable/deployment/replica.ts";
import { portTo } from "../../../src/durable/engine/replica-port.ts";
import { services } from "../../../src/durable/engine/services.ts";
import { Migration } from "../../../src/durable/migration/migration.ts";
import { type Note, type OldFolder, tombstonesIn } from "../../../src/durable/migration/old-folder.ts";
import type { VirtualVolume } from "../../../src/sim/data-directory/virtual-volume.ts";

const notesFile = "hearsay.old/notes";
const storedFile = "hearsay.stored";

/** Puts the migration in front of each replica that starts on a volume from now on. */
export function importOldFiles(volume: VirtualVolume): void {
  const directory = {
    hasStored: () => volume.aside.has(storedFile),
    markStored: () => void volume.aside.set(storedFile, new Uint8Array()),
  };
  volume.localPort = (schedule, files) =>
    portTo(
      schedule,
      (runtime, options) =>
        new Migration(
          { ...options, folder: oldFolderOf(volume), directory },
          services,
          runtime,
          (gated, filtered) => new Replica(files, gated, filtered, options),
        ),
    );
}

function oldFolderOf(volume: VirtualVolume): OldFolder {
  const notes = (): Note[] => JSON.parse(Buffer.from(volume.aside.get(notesFile) ?? Buffer.from("[]")).toString());
  return {
    names: () => [...volume.files.keys()].sort(),
    pathOf: (name) => `${volume.path}/${name}.queue`,
    open(name) {
      const bytes = Buffer.concat(volume.files.get(name)?.chunks ?? []);
      return { size: bytes.length, read: (at, length) => Buffer.from(bytes.subarray(at, at + length)), close() {} };
    },
    tombstones: () => tombstonesIn(volume.obliterated),
    isOneOfSeveral: () => volume.copies === 2,
    notes,
    addNotes: (more) => void volume.aside.set(notesFile, Buffer.from(JSON.stringify([...notes(), ...more]))),
    putAway() {
      // A volume keeps the old files apart from the start.
    },
  };
}
