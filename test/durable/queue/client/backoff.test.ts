/** How long a caller waits before it sends a refused call again. */
import { expect, test } from "vitest";
import { queueWorld } from "../support/world.ts";

test("a call that has waited long for a leader resets its backoff when a leader appears", async () => {
  const { network, client, replica } = await queueWorld();
  const pausing = client.pause();
  await network.advance(5_000);
  const startedAt = network.now;
  // The first replica refuses the call, because it lacks the second.
  await replica();
  await replica();
  await network.until(pausing);
  expect(network.now - startedAt).toBeLessThan(1_000);
});
