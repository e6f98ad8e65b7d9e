import { expect, test } from "vitest";
import { createTestNetwork } from "../../../../src/sim/test-network.ts";

test("with a neighbors-only member list, a peer knows only linked peers, and detects failures on its own", async () => {
  await using network = await createTestNetwork({ peers: 30, config: { directory: { directory: "neighbors" } } });
  await network.advance(20_000);
  const [peer] = network.peers;
  const linked = () => new Set(peer!.neighbors().map(({ id }) => id));
  const known = () => new Set(peer!.peers({ where: { isSelf: false, status: "alive" } }).map(({ id }) => id));
  expect(known()).toEqual(linked());
  expect(linked().size).toBeLessThan(7);
  // After a death links change, and the other side may have disconnected already.
  const neighbor = () =>
    network.peers.find((one) => linked().has(one.id) && one.neighbors().some(({ id }) => id === peer!.id))!;
  const victim = neighbor();
  const death = peer!.once("dead");
  network.crash(victim);
  expect((await network.until(death)).peer.id).toBe(victim.id);
  const leaver = neighbor();
  const goodbye = peer!.once("leave");
  await network.until(leaver.close());
  expect((await network.until(goodbye)).peer.id).toBe(leaver.id);
  const other = neighbor();
  const update = peer!.once("update");
  other.setTags({ role: "worker" });
  expect((await network.until(update)).peer).toMatchObject({ id: other.id, tags: { role: "worker" } });
  await network.advance(30_000);
  expect(known()).toEqual(linked());
});

test("without a topic table, findPeers and ask find the responders among the neighbors", async () => {
  await using network = await createTestNetwork({ peers: 3, config: { directory: { directory: "neighbors" } } });
  await network.advance(2_000);
  const [caller, responder] = network.peers;
  responder!.answer("time", () => "noon");
  const found = await network.until(caller!.findPeers({ answers: "time" }));
  expect(found.map(({ id }) => id)).toEqual([responder!.id]);
  const { answers } = await network.until(caller!.ask("time"));
  expect(answers.map((answer) => answer.text())).toEqual(["noon"]);
});
