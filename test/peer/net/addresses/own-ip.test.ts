/** Which connections change the IP of a peer. `nat.system.test.ts` has a real move. */
import { expect, onTestFinished, test } from "vitest";
import { OwnIp } from "../../../../src/peer/net/addresses/own-ip.ts";

function follow(guess: string): { moves: string[]; connect(localAddress: string, remoteAddress?: string): void } {
  const moves: string[] = [];
  const own = new OwnIp(guess, false, (ip) => moves.push(ip));
  onTestFinished(() => own.stop());
  return {
    moves,
    connect: (localAddress, remoteAddress = localAddress) => own.connected({ localAddress, remoteAddress }),
  };
}

test("local connections replace the guessed IP only once", () => {
  const { moves, connect } = follow("192.0.2.1");
  for (let round = 0; round < 3; round++) for (const ip of ["192.0.2.7", "192.0.2.8", "2001:db8::7"]) connect(ip);
  expect(moves).toEqual(["192.0.2.7"]);
});

test("the first connection to another machine determines the peer's own IP", () => {
  const { moves, connect } = follow("192.0.2.1");
  connect("192.0.2.1");
  connect("192.0.2.7");
  connect("192.0.2.8", "192.0.2.99");
  connect("192.0.2.7");
  expect(moves).toEqual(["192.0.2.8"]);
});
