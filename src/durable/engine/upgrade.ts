/** Puts the migration of old files in front of a data directory's replica. No other part of the engine knows of it. */
import { hasStored, markStored } from "../../peer/storage/data-directory/fence.ts";
import type { ReplicaOptions, Runtime } from "../deployment/channel.ts";
import { Replica } from "../deployment/replica.ts";
import { type Driven, Migration } from "../migration/migration.ts";
import { DiskOldFolder } from "../migration/old-folder.ts";
import type { Volume } from "../storage/types.ts";
import { services } from "./services.ts";

/** The replica of the data directory at a path. @throws the errors of the disk, if that can't be listed */
export function replicaOfDirectory(path: string, volume: Volume, runtime: Runtime, options: ReplicaOptions): Driven {
  const directory = { hasStored: () => hasStored(path), markStored: () => markStored(path) };
  return new Migration(
    { ...options, folder: new DiskOldFolder(path), directory },
    services,
    runtime,
    (gated, filtered) => new Replica(volume, gated, filtered, options),
  );
}
