import { describe, expect, test } from "vitest";
import { cgroupMemory } from "../../../../src/peer/net/platform/cgroup-memory.ts";

const none = Number.POSITIVE_INFINITY;
const unlimited = "9223372036854771712";
const v1 = "/sys/fs/cgroup/memory";
const v2 = "/sys/fs/cgroup";

const mountOfV1 = (root: string, folder = v1, options = "rw,memory") =>
  `40 36 0:36 ${root} ${folder} rw,relatime master:15 - cgroup cgroup ${options}`;
const mountOfV2 = (root: string, folder = v2) => `46 36 0:42 ${root} ${folder} rw - cgroup2 cgroup2 rw,nsdelegate`;
const stat = (limit: number | string) => `rss 4096\nhierarchical_memory_limit ${limit}\nhierarchical_memsw_limit 1`;

function limitOf(membership: string, mounts: readonly string[], files: Record<string, number | string>) {
  const all = { ...files, "/proc/self/cgroup": membership, "/proc/self/mountinfo": mounts.join("\n") };
  return cgroupMemory((path) => (path in all ? `${all[path]}\n` : ""))?.limitBytes;
}

describe("on cgroup v1", () => {
  test.each([
    [2_000, 2_000],
    [unlimited, none],
  ])("a soft limit does not lower a limit of %s", (limit, expected) => {
    const files = { [`${v1}/memory.limit_in_bytes`]: limit, [`${v1}/memory.soft_limit_in_bytes`]: 100 };
    expect(limitOf("4:memory:/", [mountOfV1("/")], files)).toBe(expected);
  });

  test("the limit of an ancestor outside the container counts", () => {
    const files = { [`${v1}/memory.limit_in_bytes`]: unlimited, [`${v1}/memory.stat`]: stat(500) };
    expect(limitOf("4:memory:/ecs/task/app", [mountOfV1("/ecs/task/app")], files)).toBe(500);
  });

  test("a parent's limit counts unless the kernel says that it does not apply", () => {
    const files = { [`${v1}/a/memory.limit_in_bytes`]: 500, [`${v1}/a/b/memory.limit_in_bytes`]: 900 };
    expect(limitOf("4:memory:/a/b", [], files)).toBe(500);
    expect(limitOf("4:memory:/a/b", [], { ...files, [`${v1}/a/b/memory.stat`]: stat(900) })).toBe(900);
  });

  test("a container's own child group with the name of its path on the host is not its group", () => {
    const files = { [`${v1}/memory.stat`]: stat(900), [`${v1}/docker/memory.stat`]: stat(100) };
    expect(limitOf("4:memory:/docker/abc", [mountOfV1("/docker/abc")], files)).toBe(900);
  });

  test.each([
    ["are hidden", []],
    ["don't contain its path", [mountOfV1("/docker/ab")]],
  ])("a container whose mounts %s has the group at the top of the usual mount", (_name, mounts) => {
    expect(limitOf("4:memory:/docker/abc", mounts, { [`${v1}/memory.limit_in_bytes`]: 700 })).toBe(700);
  });

  test("the controller can share a mount at any place with others", () => {
    const mounts = [mountOfV1("/", "/groups/pids", "rw,pids"), mountOfV1("/", "/my\\040groups", "rw,cpu,memory")];
    const files = { "/my groups/a:b/memory.stat": stat(300), "/groups/pids/memory.stat": stat(1) };
    expect(limitOf("5:pids:/\n4:cpu,memory:/a:b", mounts, files)).toBe(300);
  });
});

describe("on cgroup v2", () => {
  test.each([
    [{ "a/b/memory.max": "max", "a/memory.max": "max" }, none],
    [{ "a/b/memory.max": 900, "a/memory.max": 500 }, 500],
    [{ "a/b/memory.max": 400, "a/memory.max": 500 }, 400],
    [{ "a/b/memory.max": 900, "a/memory.high": 600 }, 600],
    [{ "a/b/memory.max": 900, "a/b/memory.low": 100, "a/b/memory.min": 50 }, 900],
    [{ "memory.max": 800, "a/c/memory.max": 100 }, 800],
    [{ "a/b/memory.max": "damaged", "a/memory.max": 500 }, 500],
  ])("the files %j are a limit of %d", (files, expected) => {
    const placed = Object.fromEntries(Object.entries(files).map(([name, value]) => [`${v2}/${name}`, value]));
    expect(limitOf("0::/a/b", [mountOfV2("/")], placed)).toBe(expected);
  });

  test("the mount that shows the most ancestors is read", () => {
    const files = { [`${v2}/memory.max`]: 900, "/host/a/memory.max": 500 };
    expect(limitOf("0::/a/b", [mountOfV2("/a/b"), mountOfV2("/", "/host")], files)).toBe(500);
  });

  test("a process outside its cgroup namespace does not get the namespace's limit", () => {
    const files = { [`${v2}/memory.max`]: 100, "/host/other/memory.max": 500 };
    expect(limitOf("0::/../other", [mountOfV2("/")], files)).toBeUndefined();
    expect(limitOf("0::/../other", [mountOfV2("/"), mountOfV2("/..", "/host")], files)).toBe(500);
  });
});

test("on a hybrid system, the hierarchy with the memory controller is read", () => {
  const mounts = [mountOfV1("/"), mountOfV2("/", `${v2}/unified`)];
  const files = { [`${v1}/a/memory.stat`]: stat(300), [`${v2}/unified/a/memory.max`]: 400 };
  expect(limitOf("0::/a\n4:memory:/a", mounts, files)).toBe(300);
  expect(limitOf("1:name=systemd:/a\n0::/a", mounts, files)).toBe(400);
});

test.each(["", "0::/a", "4:memory:/a", "3:cpu:/"])("without readable files, %j has no known limit", (membership) => {
  expect(limitOf(membership, [mountOfV1("/"), mountOfV2("/")], {})).toBeUndefined();
});
