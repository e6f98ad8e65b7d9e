import { expect, test } from "vitest";
import { sendInTurn } from "../../src/adapters/in-turn.js";
import type { Peer } from "../../src/index.js";

test("an adapter refuses messages while 256 MiB wait, and takes them again when those have gone out", async () => {
  let acknowledge = () => {};
  const acknowledged = new Promise<void>((resolve) => {
    acknowledge = resolve;
  });
  const peer = { publish: () => acknowledged } as unknown as Peer;
  const payload = new Uint8Array(1_048_576);
  const send = () => sendInTurn(peer, undefined, "t", [payload, payload, payload]);
  // The limit is reached in the middle of the last of these messages.
  const waiting = Array.from({ length: 86 }, send);
  const oneMore = send();
  acknowledge();
  await expect(oneMore).rejects.toMatchObject({ code: "busy" });
  await Promise.all(waiting);
  await send();
});
