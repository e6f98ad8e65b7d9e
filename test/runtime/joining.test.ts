/** Which refusals make a start fail with `wrong-network`. */
import { expect, test } from "vitest";
import { createSeed } from "../../src/index.ts";
import { Joining } from "../../src/runtime/joining.ts";
import { startTestPeer } from "../support/api/loopback.ts";
import { closedAtEnd } from "../support/cleanup.ts";

test("a peer whose contact is down starts alone, even if a peer of another network dials it", async () => {
  const joining = new Joining(["127.0.0.1:1"], false);
  const outcome = joining.wait(60_000, undefined);
  joining.heard({ type: "mismatched", address: "127.0.0.1:2", ours: "red", theirs: "blue" });
  joining.heard({ type: "joined", alone: true });
  await expect(outcome).resolves.toBeUndefined();
});

test.each(["127.0.0.1", "localhost"])("a contact of another network at %s fails the start", async (host) => {
  const other = await startTestPeer({ listen: { host: "127.0.0.1" } });
  const peers = [other.address.replace("127.0.0.1", host)];
  await expect(startTestPeer({ network: "joining", peers })).rejects.toMatchObject({ code: "wrong-network" });
});

const settings = [
  ["full", "neighbors"],
  ["neighbors", "full"],
] as const;

test.each(settings)("a network with directory %s refuses a peer with %s, and both say why", async (theirs, ours) => {
  const member = await startTestPeer({ directory: theirs });
  const reported = member.once("mismatched");
  await expect(startTestPeer({ directory: ours, peers: [member.address] })).rejects.toMatchObject({
    code: "wrong-network",
    message: expect.stringContaining(`${member.address} has directory: "${theirs}", and this peer "${ours}"`),
  });
  expect(await reported).toMatchObject({ directory: ours, isObserver: false });
  expect(member.peers()).toHaveLength(1);
});

test.each(settings)("a seed serves peers with directory %s, which then refuse one with %s", async (theirs, ours) => {
  const seeds = [closedAtEnd(await createSeed({ listen: { port: 0 } })).address];
  const first = await startTestPeer({ directory: theirs, seeds });
  const second = await startTestPeer({ directory: theirs, seeds });
  expect(second.neighbors().map(({ id }) => id)).toEqual([first.id]);
  await expect(startTestPeer({ directory: ours, seeds })).rejects.toMatchObject({ code: "wrong-network" });
});

test("an observer with another directory is told why, and does not keep the first peer from starting", async () => {
  const seeds = [closedAtEnd(await createSeed({ listen: { port: 0 } })).address];
  const observer = await startTestPeer({ observer: true, seeds });
  const reported = observer.once("mismatched");
  const first = await startTestPeer({ directory: "neighbors", seeds });
  expect(await reported).toMatchObject({ address: first.address, directory: "neighbors" });
  expect(first.neighbors()).toEqual([]);
});
