/** Which dials a member may ask for. The dials are only recorded. */
import { expect, test } from "vitest";
import type { ComponentContext } from "../../../../src/protocol/core/component.ts";
import { UntestedPeers } from "../../../../src/protocol/core/failure/untested-peers.ts";
import type { PooledConnection } from "../../../../src/protocol/core/links/connection.ts";
import { helloOf } from "../../../../src/protocol/core/links/hello.ts";
import { type Address, parseAddress } from "../../../../src/protocol/core/model/address.ts";
import { RequestedDials, type RequestedDialsSources } from "../../../../src/protocol/core/nat/requested-dials.ts";
import { idOf } from "../../../support/numbered.ts";

const at = (host: string) => parseAddress(`${host}:7946`)!;
const selfOf = (number: number, host: string) => ({
  contact: { id: idOf(number), address: at(host) },
  epoch: 1,
  network: "test",
});

/** Peer 1, with a link from peer 2. The record of that one has the IP 10.0.0.22. */
function asked(remote: string, inHello: string) {
  const done: string[] = [];
  const dial = (address: Address) => done.push(address);
  const links = {
    meet: dial,
    sendOnConnection: (_to: unknown, { outcome }: { outcome: string }) => done.push(outcome),
    sendTo: () => done.push("passed on") > 0,
    isPooledTo: () => true,
  };
  const sources = {
    links,
    members: { get: () => ({ address: at("10.0.0.22") }) },
    checkTimeoutMs: 1,
    untested: new UntestedPeers(),
  };
  const io = { dial, timers: { add: () => ({ set() {} }) } };
  const part = new RequestedDials(
    selfOf(1, "10.0.0.1"),
    sources as unknown as RequestedDialsSources,
    io as unknown as ComponentContext<never>,
  );
  const standing = { remote: at(remote), hello: helloOf(selfOf(2, inHello)) } as PooledConnection;
  return {
    done,
    test: (host: string) => part.onTestRequest(0, standing, { type: "dial-request", address: at(host) }),
    call: (from: number, host: string, to: number, meeting?: string) =>
      part.onReverseDialRequest(0, standing, { type: "call", to: idOf(to), from: selfOf(from, host).contact, meeting }),
  };
}

test.each([
  ["10.0.0.2", true],
  ["10.0.0.22", true],
  ["10.0.0.9", false],
])("a member names %s as its own address: %s", (host, isAllowed) => {
  const peer = asked("10.0.0.2", "10.0.0.2");
  peer.test(host);
  peer.call(2, host, 1);
  peer.call(2, host, 3);
  expect(peer.done).toEqual(isAllowed ? [at(host), at(host), "passed on"] : []);
});

test.each([
  ["127.0.0.1", "10.0.0.2", false],
  ["[::1]", "10.0.0.2", false],
  ["[::ffff:127.0.0.2]", "10.0.0.2", false],
  ["localhost", "10.0.0.2", false],
  ["0.0.0.0", "10.0.0.2", false],
  ["[fe80::5]", "10.0.0.2", false],
  ["169.254.7.5", "10.0.0.2", false],
  ["169.254.7.5", "169.254.7.6", false],
  ["169.254.7.5", "169.254.7.5", true],
  ["127.0.0.2", "127.0.0.1", true],
])("%s is dialed for a link from %s: %s", (host, remote, isAllowed) => {
  const peer = asked(remote, host);
  peer.test(host);
  peer.call(3, host, 1);
  peer.call(4, "10.0.0.4", 1, "0".repeat(32));
  expect(peer.done).toEqual(isAllowed ? [at(host), at(host), at(host)] : ["unreachable"]);
});
