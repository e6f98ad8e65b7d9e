/** Checks whether a data directory outlasts its process. Only Linux tells, in its table of mounts. */
import { realpathSync } from "node:fs";
import { readSystemFile } from "../../../../peer/net/platform/machine.ts";
import { type Mount, mountsIn } from "../../../../peer/net/platform/mounts.ts";
import { isVisibleFile } from "../../../../peer/net/platform/permissions.ts";
import { isVisibleVariable } from "../../../../peer/net/platform/read-variable.ts";
import type { Findings } from "./findings.ts";

/** Docker and Podman leave these files in each container. */
const containerMarks = ["/.dockerenv", "/run/.containerenv"];

/** Warns about a directory that is deleted with its pod or container, or at a reboot. */
export function checkVolume(path: string, findings: Findings): void {
  let place: string | undefined;
  try {
    const isContainer = isVisibleVariable("KUBERNETES_SERVICE_HOST") || containerMarks.some(isVisibleFile);
    place = temporaryPlaceOf(realpathSync(path), readSystemFile("/proc/self/mountinfo"), isContainer);
  } catch {
    // The directory is missing, which is reported separately.
  }
  if (place === undefined) return;
  findings.warning("settings", {
    cause: "temporary-directory",
    text: `the data directory ${path} is ${place}, and its jobs and votes with it`,
    remedy:
      "put it on a persistent volume or a disk. If other processes store the queues, set HEARSAY_DATA_DIR to an empty string instead",
  });
}

/**
 * Says why a folder does not last, as text that continues "it is …". Undefined if nothing shows that.
 *
 * @param path - without symbolic links
 * @param isContainer - whether a container runtime has left its marks
 */
export function temporaryPlaceOf(path: string, mountinfo: string, isContainer: boolean): string | undefined {
  const mount = mountOf(path, mountsIn(mountinfo));
  if (mount === undefined) return undefined;
  const { root, point, type } = mount;
  // An `emptyDir` in memory is a tmpfs of its own, whose root does not show the kubelet's path.
  if (root.includes("/kubernetes.io~empty-dir/")) return "on an emptyDir volume, which is deleted with its pod";
  if (type === "tmpfs" || type === "ramfs") return `in memory (${type}), which is emptied at a restart`;
  // A virtual machine that was built from an image has the marks of a container too, but a whole disk as its root.
  const isWholeDisk = root === "/" && /^(?:ext[234]|xfs|btrfs)$/.test(type);
  const isOwn =
    point === "/" && (/^(?:overlay|aufs|fuse\.fuse-overlayfs)$/.test(type) || (isContainer && !isWholeDisk));
  return isOwn ? "in the container's own file system, which is deleted with the container" : undefined;
}

/**
 * The mount that a path leads to. The table also lists mounts that a later one hides, so it is followed from the root,
 * as the kernel does.
 */
function mountOf(path: string, mounts: readonly Mount[]): Mount | undefined {
  const above = mounts
    .filter(({ point }) => point === "/" || `${path}/`.startsWith(`${point}/`))
    .sort((one, other) => one.point.length - other.point.length);
  let found = above.find(({ id, parent }) => id === parent || !above.some((one) => one.id === parent));
  for (let next = found; next !== undefined; next = above.find((one) => one !== found && one.parent === found!.id))
    found = next;
  return found;
}
