/** The basic rule of nudges. `nudges.long.test.ts` has their limits, and the cases that must not cause any. */
import { expect, test } from "vitest";
import { ApiWorld } from "../../../support/api/api-world.ts";

test.each(["publish", "send"])(
  "after one lost packet, a nudge lets TCP repeat the next lost %s at once",
  async (kind) => {
    const world = new ApiWorld({ latencyMs: [1, 1], hasFastRetransmit: true, isSettlingByItself: false });
    const [sender, receiver] = [world.add(), world.add()];
    const call = () => (kind === "send" ? sender.send(receiver.id, "news", "") : sender.publish("news", ""));
    receiver.listen("news", () => {});
    // A process trusts a late frame only after it has been responsive for ten seconds.
    await world.run(10_000);
    await world.until<unknown>(call());

    const withLostPacket = async (): Promise<number> => {
      await world.run(300);
      const { network } = world;
      const calledAt = network.now;
      network.setIncomingLoss(receiver.address, 0.999_999);
      const result = call();
      await world.run(1);
      network.setIncomingLoss(receiver.address, 0);
      await world.until<unknown>(result);
      return network.now - calledAt;
    };
    expect(await withLostPacket()).toBeGreaterThanOrEqual(200);
    // Another frame may follow a lost one by chance, so several are lost.
    for (let loss = 0; loss < 3; loss++) expect(await withLostPacket()).toBeLessThan(40);
  },
);
