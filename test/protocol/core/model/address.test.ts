import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  canonicalIp,
  isLoopback,
  isWildcard,
  joinAddress,
  parseAddress,
  splitAddress,
  withIp,
} from "../../../../src/protocol/core/model/address.ts";

describe("an address", () => {
  test.each([
    ["127.0.0.1:5001", "127.0.0.1:5001"],
    ["[10.0.0.1]:5001", "10.0.0.1:5001"],
    ["[::1]:5001", "[::1]:5001"],
    ["[2001:DB8:0:0:0:0:0:1]:80", "[2001:db8::1]:80"],
    ["[::ffff:10.0.0.1]:80", "10.0.0.1:80"],
    ["Seed-1.Example:5001", "seed-1.example:5001"],
    ["Seed-1.Example.:5001", "seed-1.example.:5001"],
    ["localhost:1", "localhost:1"],
  ])("%s is normalized to %s", (text, canonical) => {
    expect(parseAddress(text)).toBe(canonical);
  });

  test.each([
    "",
    ":",
    ":5001",
    "127.0.0.1",
    "127.0.0.1:",
    "127.0.0.1:0",
    "127.0.0.1:65536",
    "127.0.0.1:05",
    "256.0.0.1:1",
  ])("%j is rejected", (text) => {
    expect(parseAddress(text)).toBeUndefined();
  });

  test.each([
    "1.2.3:80",
    "db.1:80",
    "db.1.:80",
    "127.0.0.1:5001:5002",
    "[::1:80",
    "[:::]:80",
    "[1::2::3]:80",
    "a b:80",
    "-:80",
    "[12345::]:80",
    "[::\t1]:80",
    "[::1]/[]:80",
    "[fe80::1%eth0]:80",
  ])("%j is also rejected", (text) => {
    expect(parseAddress(text)).toBeUndefined();
  });

  test("can be split into host and port, and joined again", async () => {
    await fc.assert(
      fc.property(fc.oneof(fc.ipV4(), fc.ipV6()), fc.integer({ min: 1, max: 65_535 }), (ip, port) => {
        const address = joinAddress(ip, port)!;
        expect(parseAddress(address)).toBe(address);
        expect(splitAddress(address)).toEqual({ ip: canonicalIp(ip), port });
      }),
    );
  });

  test("is recognized as loopback, unless it is a name that only looks like it", () => {
    const near = ["127.0.0.1", "127.8.0.1", "::1", "[::1]", "0:0::1", "::ffff:127.0.0.1", "localhost", "LocalHost."];
    expect(near.filter((ip) => !isLoopback(ip))).toEqual([]);
    const far = ["", "0.0.0.0", "::", "10.0.0.1", "127.example", "127.0.0.1.example", "localhost.example", "::1%lo"];
    expect(far.filter(isLoopback)).toEqual([]);
  });

  test("can have its IP replaced, and is recognized as a wildcard", () => {
    const any = parseAddress("0.0.0.0:7001")!;
    expect(isWildcard(any)).toBe(true);
    expect(withIp(any, "::1")).toBe("[::1]:7001");
    expect(isWildcard(parseAddress("[::]:7001")!)).toBe(true);
  });
});
