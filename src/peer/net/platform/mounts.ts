/** Parses the table of mounts that Linux shows in /proc/self/mountinfo. */

/** One line of the table, as proc_pid_mountinfo(5) describes it. */
export interface Mount {
  readonly id: string;
  readonly parent: string;
  /** The folder of the file system that is mounted. For a bind mount, it shows the path on the host. */
  readonly root: string;
  readonly point: string;
  readonly type: string;
  /** The options of the file system, as opposed to those of this mount. */
  readonly options: readonly string[];
}

const linePattern = /^(\d+) (\d+) \S+ (\S+) (\S+) .*? - (\S+)(?: \S* (\S+))?/gm;

/** The mounts in the text of the table. Malformed lines are left out. */
export function mountsIn(mountinfo: string): Mount[] {
  return [...mountinfo.matchAll(linePattern)].map(([, id, parent, root, point, type, options]) => ({
    id: id!,
    parent: parent!,
    root: unescaped(root!),
    point: unescaped(point!),
    type: type!,
    options: options?.split(",") ?? [],
  }));
}

/** The kernel writes spaces and some other characters of a path as octal escapes. */
function unescaped(path: string): string {
  return path.replace(/\\([0-7]{3})/g, (_escape, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
}
