/** The grace period after a refused connection, when one neighbor replies quickly and another never has. */
import { expect, test } from "vitest";
import { peerDefaults } from "../../../src/core/config.js";
import { Keepalive } from "../../../src/core/links/keepalive.js";
import { idOf } from "../../support/numbered.js";
import { partIo } from "../part-io.js";
import { impose } from "./loads.js";

const host = (advertised, connected = advertised) => ({ advertised, connected });
const [one, other] = ["10.0.0.1", "10.0.0.2"];

function graceMs(state, hosts, rttsMs = [2, 400]) {
  const { io, sent } = partIo();
  const keepalive = new Keepalive(peerDefaults.links, io);
  let now = 0;
  for (const [slot, { advertised, connected }] of hosts.entries()) {
    const contact = { id: idOf(slot), address: `${advertised}:${5_000 + slot}` };
    const neighbor = { slot, link: slot, ip: connected, contact };
    keepalive.neighborUp(now, neighbor);
    for (let count = 0; count < 3; count++) {
      keepalive.probeNow(now, neighbor);
      const [, { nonce }] = sent.findLast(([link]) => link === slot);
      now += rttsMs[slot];
      impose(state, io.load, now);
      keepalive.receive(now, neighbor, { type: "ack", nonce });
    }
  }
  return io.delays.pathTimeoutMs(400, 4);
}

test.each(["busy", "overloaded"])(
  "a peer that is %s does not mistake queueing on a near host for distance",
  (state) => {
    expect(graceMs(state, [host(one), host(one)])).toBe(400);
  },
);

test("a far host with several processes stays far", () => {
  expect(graceMs("overloaded", [host(one), host(one)], [250, 400])).toBe(1_000);
});

test.each([
  ["on another host", "overloaded", [host(one), host(other)]],
  ["behind the same proxy", "overloaded", [host(one, "127.0.0.6"), host(other, "127.0.0.6")]],
  ["with the same private address", "overloaded", [host("172.17.0.2"), host("172.17.0.2", other)]],
  ["behind a forwarded port, without load", "calm", [host(one), host(one)]],
])("a far neighbor %s keeps its grace period", (_name, state, hosts) => {
  expect(graceMs(state, hosts)).toBe(1_600);
});
