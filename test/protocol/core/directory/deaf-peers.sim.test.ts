import { expect } from "vitest";
import { newsOf, PeerWorld } from "../../../support/core/peer-world.ts";
import { seededRuns } from "../../../support/seeded.ts";

const onOffMs = 20_000;

seededRuns("a peer with recurring inbound loss stays dead until the loss ends", 1, (randomSeed) => {
  const world = new PeerWorld(randomSeed).grow(16, 20_000);
  const deaf = world.any();
  const others = world.peers.filter((peer) => peer !== deaf);
  const begin = world.now;
  const isDead = () => others.every((peer) => peer.core.peer(deaf.id)?.status === "dead");
  for (let round = 0; round < 3; round++) {
    world.network.setIncomingLoss(deaf.address, 1);
    if (round === 0) expect(world.network.runUntil(isDead, 8_000)).toBe(true);
    else world.run(onOffMs);
    world.network.setIncomingLoss(deaf.address, 0);
    world.run(onOffMs);
  }
  for (const told of others.map(newsOf)) {
    const heard = told.filter(({ at }) => at >= begin).filter(({ type }) => type === "dead" || type === "alive");
    const ofIt = heard.filter(({ id }) => id === deaf.id);
    // Alive it is also after a suspicion.
    const returns = ofIt.filter(({ type }, index) => type === "alive" && ofIt[index - 1]?.type === "dead");
    expect(returns.length).toBeLessThanOrEqual(1);
    expect(heard.filter(({ type, id }) => type === "dead" && id !== deaf.id)).toEqual([]);
  }
  // Its probation has begun anew with each silence; now it does well for long enough.
  expect(world.agreesWithin(300_000)).toBe(true);
});
