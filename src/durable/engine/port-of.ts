/** Gives the replica of a real directory a thread, and runs that of a simulated one on the event loop. */
import type { ExtensionHooks } from "../../peer/api/extension.ts";
import { lockFileOf } from "../../peer/storage/data-directory/lock.ts";
import { volumeOf } from "../storage/simulated-volume.ts";
import type { Volume } from "../storage/types.ts";
import { localPort, type PortOpener } from "./replica-port.ts";
import { threadPort } from "./thread-port.ts";

/** How a peer runs the replica of its data directory. */
export function portOf({ dataDirectory, schedule }: ExtensionHooks): PortOpener {
  const directory = dataDirectory!;
  const simulated = volumeOf(directory);
  if (simulated !== undefined) return ((directory as PortChooser).localPort ?? localPort)(schedule, simulated);
  return threadPort(directory.path, () =>
    lockFileOf(directory.path, { ...directory.readLock(), holder: directory.self }),
  );
}

/** A simulated directory may run its replica in its own way, for example behind the migration. */
export interface PortChooser {
  readonly localPort?: ((schedule: ExtensionHooks["schedule"], volume: Volume) => PortOpener) | undefined;
}
