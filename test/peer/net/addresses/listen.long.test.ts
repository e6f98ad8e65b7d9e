/** Where a peer listens, and which names it asks the resolver for. */
import { describe, expect, test, vi } from "vitest";
import { splitAddress } from "../../../../src/protocol/core/model/address.ts";
import { readListenPlace } from "../../../../src/runtime/environment.ts";
import { startTestPeer } from "../../../support/api/loopback.ts";
import { freePort } from "../../../support/ports.ts";

const asked = vi.hoisted(() => [] as string[]);
vi.mock("node:dns", async (original) => {
  const dns = await original<typeof import("node:dns")>();
  const lookup = (name: string, _options: unknown, callback: (error: Error) => void) => {
    asked.push(name);
    setImmediate(callback, Object.assign(new Error("no such name"), { code: "ENOTFOUND" }));
  };
  return { ...dns, lookup };
});

test.each([
  [":7946", { port: 7946 }],
  ["7946-7955", { port: 7946, lastPort: 7955 }],
  [":7946-7955", { port: 7946, lastPort: 7955 }],
  ["0.0.0.0:7946-7955", { host: "0.0.0.0", port: 7946, lastPort: 7955 }],
  ["[::]:7946-7955", { host: "::", port: 7946, lastPort: 7955 }],
  ["::1", { host: "::1" }],
  ["worker-1", { host: "worker-1" }],
  ["7955-7946", undefined],
  ["0-9", undefined],
  ["7946-70000", undefined],
  [":", undefined],
])("the listen address %s is parsed as %j", (text, place) => {
  expect(readListenPlace(text)).toEqual(place);
});

describe("a range of ports", () => {
  test("a port range gives each peer a port of its own, until all are taken", async () => {
    const first = await freePort();
    const listen = `127.0.0.1:${first}-${first + 3}`;
    const starts = await Promise.allSettled([1, 2, 3, 4, 5].map(() => startTestPeer({ listen })));
    const ports = starts.flatMap((one) => (one.status === "fulfilled" ? splitAddress(one.value.address).port : []));
    // Another test may hold a port of the range.
    expect(new Set(ports).size).toBeGreaterThan(1);
    expect(ports.filter((port) => port < first || port > first + 3)).toEqual([]);
    expect(starts.find(({ status }) => status === "rejected")).toMatchObject({
      reason: { code: "port-taken", message: expect.stringContaining(`from ${first} to ${first + 3} are taken`) },
    });
  });

  test("a port range may come from HEARSAY_LISTEN", async () => {
    const first = await freePort();
    vi.stubEnv("HEARSAY_LISTEN", `:${first}-${first + 20}`);
    const peers = [await startTestPeer({}), await startTestPeer({})];
    vi.unstubAllEnvs();
    const [one, other] = peers.map(({ address }) => splitAddress(address).port - first);
    expect(one).toBe(0);
    expect(other! > 0 && other! <= 20).toBe(true);
  });

  test("a port range is refused if it runs backwards, or if one port is advertised for all", async () => {
    await expect(startTestPeer({ listen: { port: 9, lastPort: 8 } })).rejects.toThrow(
      "invalid port range, from 9 to 8",
    );
    const options = { listen: "7946-7955", advertise: "127.0.0.1:7946" };
    await expect(startTestPeer(options)).rejects.toThrow("advertise must have no port");
  });
});

test("a name reaches the resolver with its root dot, and other peers without it", async () => {
  const options = {
    insecure: true,
    listen: "127.0.0.1",
    peers: ["peers.example.:7946"],
    advertise: "me.example.:7946",
  };
  expect((await startTestPeer(options)).address).toBe("me.example:7946");
  expect(asked).toContain("peers.example.");
});
