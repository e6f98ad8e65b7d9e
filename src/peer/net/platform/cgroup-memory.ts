/**
 * Reads the memory limit of this process's control group on Linux.
 *
 * `process.constrainedMemory()` is not enough. libuv reads only the process's own group, although the limit of every
 * ancestor applies too. On cgroup v1, it also returns the soft limit if that is lower. That is only a reservation
 * (`docker --memory-reservation`), which a process may exceed.
 *
 * See https://docs.kernel.org/admin-guide/cgroup-v1/memory.html and https://docs.kernel.org/admin-guide/cgroup-v2.html.
 */
import { readSystemFile } from "./machine.ts";
import { mountsIn } from "./mounts.ts";

/** Returns the text of a file, or an empty string if it is missing or hidden. */
export type ReadFile = (path: string) => string;

/** The memory that the process's groups allow. */
export interface CgroupMemory {
  readonly version: 1 | 2;
  /** Infinity if no visible group has a limit. */
  readonly limitBytes: number;
}

/** A group, by its path from the top of the hierarchy or of the cgroup namespace. */
interface Group {
  readonly version: 1 | 2;
  readonly path: string;
}

/** A place where the group `root` and its descendants appear as folders. */
interface Mount {
  readonly root: string;
  readonly folder: string;
}

const usualMounts = {
  1: { root: "/", folder: "/sys/fs/cgroup/memory" },
  2: { root: "/", folder: "/sys/fs/cgroup" },
} as const;

/** The lowest limit of the process's group and its ancestors. Undefined if none can be read. Never throws or prompts. */
export function cgroupMemory(read: ReadFile = readSystemFile): CgroupMemory | undefined {
  const group = ownGroup(read("/proc/self/cgroup"));
  if (group === undefined) return undefined;
  const { version } = group;
  // A sandbox may hide its mounts, or list some that don't contain the group's path. Its own group is then at the top
  // of the usual mount, where the search through the ancestors ends.
  for (const mount of [...mountsOf(version, read("/proc/self/mountinfo")), usualMounts[version]]) {
    const folders = foldersOf(group, mount);
    const limits = version === 1 ? limitsOfVersion1(folders, read) : limitsOfVersion2(folders, read);
    if (limits.length > 0) return { version, limitBytes: Math.min(...limits) };
  }
  return undefined;
}

/** A hybrid system has both versions. The memory controller belongs to version 2 unless a v1 hierarchy lists it. */
function ownGroup(membership: string): Group | undefined {
  const lines = [...membership.matchAll(/^\d+:([^:\n]*):(\/.*)$/gm)];
  const older = lines.find(([, controllers]) => controllers!.split(",").includes("memory"));
  const line = older ?? lines.find(([, controllers]) => controllers === "");
  return line && { version: older === undefined ? 2 : 1, path: line[2]! };
}

/** The mounts of the memory controller, widest first, because a wider one shows more ancestors. */
function mountsOf(version: 1 | 2, mountInfo: string): Mount[] {
  return mountsIn(mountInfo)
    .filter(({ type, options }) =>
      version === 2 ? type === "cgroup2" : type === "cgroup" && options.includes("memory"),
    )
    .map(({ root, point }) => ({ root, folder: point }))
    .sort((one, other) => one.root.length - other.root.length);
}

/** The folders of a group and then of its ancestors, up to the top of a mount. Empty if the group is outside it. */
function foldersOf({ path }: Group, { root, folder }: Mount): string[] {
  const namesOf = (text: string): string[] => text.split("/").filter((name) => name !== "");
  const [names, rootNames] = [namesOf(path), namesOf(root)];
  const below = names.slice(rootNames.length);
  // The path of a process that is outside its cgroup namespace begins with `..`.
  if (rootNames.some((name, at) => name !== names[at]) || below.includes("..")) return [];
  return [...below.map((_name, up) => [folder, ...below.slice(0, below.length - up)].join("/")), folder];
}

function limitsOfVersion1(folders: readonly string[], read: ReadFile): number[] {
  const limits: number[] = [];
  for (const folder of folders) {
    limits.push(...limitIn(read(`${folder}/memory.limit_in_bytes`)));
    // The kernel's own figure includes the ancestors that a container can't see, and only those that count this
    // group's memory (`memory.use_hierarchy`).
    const inherited = /^hierarchical_memory_limit (\d+)$/m.exec(read(`${folder}/memory.stat`))?.[1];
    if (inherited !== undefined) return [...limits, ...limitIn(inherited)];
  }
  return limits;
}

/**
 * `memory.high` counts, although it ends no process. Above it, the kernel throttles the group until it has reclaimed
 * memory, which it can't take from a heap without swap. The reservations are `memory.low` and `memory.min`.
 */
function limitsOfVersion2(folders: readonly string[], read: ReadFile): number[] {
  return folders.flatMap((folder) => ["max", "high"].flatMap((name) => limitIn(read(`${folder}/memory.${name}`))));
}

/** The limit in a file's text, if it has one. For "no limit", version 2 writes `max`, and version 1 almost 2^63. */
function limitIn(text: string): number[] {
  const bytes = text.trim() === "max" ? Number.POSITIVE_INFINITY : Number(text);
  return bytes > 0 ? [bytes > Number.MAX_SAFE_INTEGER ? Number.POSITIVE_INFINITY : bytes] : [];
}
