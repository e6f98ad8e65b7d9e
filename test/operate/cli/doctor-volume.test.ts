/** Which places `hearsay doctor` takes for temporary, given the mount tables of the usual runtimes. */
import { expect, test } from "vitest";
import { temporaryPlaceOf } from "../../../src/operate/cli/commands/doctor/volume.ts";

const mount = (id: number, parent: number, root: string, point: string, type: string) =>
  `${id} ${parent} 0:${id} ${root} ${point} rw,relatime shared:${id} - ${type} source rw`;
const overlay = mount(10, 1, "/", "/", "overlay");
const disk = mount(10, 1, "/", "/", "ext4");
const volume = (root: string, type = "ext4", point = "/var/lib/hearsay") => mount(11, 10, root, point, type);
const emptyDir = "/var/lib/kubelet/pods/0f/volumes/kubernetes.io~empty-dir/data";

test.each([
  ["an emptyDir", [overlay, volume(emptyDir)], true, /emptyDir/],
  [
    "an emptyDir on the kubelet's own disk",
    [overlay, volume(emptyDir.replace("/var/lib/kubelet", ""))],
    true,
    /emptyDir/,
  ],
  ["a folder within an emptyDir", [overlay, volume(emptyDir, "xfs", "/var/lib")], true, /emptyDir/],
  ["tmpfs", [disk, volume("/", "tmpfs")], false, /in memory \(tmpfs\)/],
  ["a container without a volume", [overlay], false, /container's own/],
  ["a volume at a similar path", [overlay, volume("/", "ext4", "/var/lib/hear")], true, /container's own/],
  ["a container on btrfs", [mount(10, 1, "/docker/btrfs/subvolumes/0f", "/", "btrfs")], true, /container's own/],
  ["a volume that tmpfs hides", [disk, volume("/"), mount(12, 10, "/", "/var", "tmpfs")], false, /tmpfs/],
  ["a persistent volume", [overlay, volume("/")], true, undefined],
  ["a Docker volume", [overlay, volume("/var/lib/docker/volumes/data/_data")], true, undefined],
  [
    "a volume that hides tmpfs",
    [disk, volume("/", "tmpfs"), mount(12, 11, "/", "/var/lib/hearsay", "xfs")],
    false,
    undefined,
  ],
  [
    "a state directory below systemd's tmpfs",
    [disk, volume("/", "tmpfs", "/var/lib"), mount(12, 11, "/x", "/var/lib/hearsay", "ext4")],
    false,
    undefined,
  ],
  ["a host's disk", [disk], false, undefined],
  ["a host's subvolume", [mount(10, 1, "/@", "/", "btrfs")], false, undefined],
  ["a virtual machine that was built from an image", [disk], true, undefined],
  ["a table that can't be parsed", ["none"], true, undefined],
])("%s", (_name, mounts, isContainer, wanted) => {
  const place = temporaryPlaceOf("/var/lib/hearsay", mounts.join("\n"), isContainer);
  expect(place).toEqual(wanted && expect.stringMatching(wanted));
});

test("a volume whose path has a space is recognized", () => {
  expect(
    temporaryPlaceOf("/my data/jobs", [overlay, volume("/", "ext4", "/my\\040data")].join("\n"), true),
  ).toBeUndefined();
});
