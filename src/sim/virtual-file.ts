/** The file of a shared map in a virtual network. Each change is written to the virtual disk synchronously. */
import { HearsayError } from "../peer/api/errors.ts";
import type { SavedMap, Snapshot } from "../peer/api/runner.ts";
import type { Entry } from "../protocol/core/model/message.ts";

/** The files of a virtual network, by path. */
export type VirtualFiles = Map<string, { readonly map: string; readonly entries: Map<string, Entry> }>;

/** Stores a map at a path. As on a real disk, a file that holds another map is left untouched. */
export function virtualFile(files: VirtualFiles, path: string, map: SavedMap): Snapshot {
  const file = files.get(path) ?? { map: map.name, entries: new Map<string, Entry>() };
  const isForeign = file.map !== map.name;
  const trouble = `${path} is not used, and stays as it is: it holds the map ${JSON.stringify(file.map)}`;
  return {
    place: path,
    async open() {
      if (isForeign) return map.report("file-unusable", trouble);
      files.set(path, file);
      map.restore([...file.entries.values()]);
      for (const entry of map.all()) file.entries.set(entry.key, entry);
    },
    changed(key) {
      if (!isForeign) file.entries.set(key, map.get(key)!);
    },
    isUnsaved: () => isForeign,
    async flush() {
      if (isForeign) throw new HearsayError("storage", trouble);
    },
    stop() {
      // Writes are synchronous, so there is nothing to wait for.
    },
  };
}
