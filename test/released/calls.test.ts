/** Uses of a peer that worked in earlier releases, and that no list of names can guard. */
import { expect, test } from "vitest";
import { createTestNetwork } from "../../src/index.ts";

test("a peer keeps its id, address and network when it is serialized as JSON or copied", async () => {
  await using network = await createTestNetwork({ peers: 1 });
  const peer = network.peers[0]!;
  const shown = { id: peer.id, address: expect.stringMatching(/:\d+$/), network: peer.network };
  expect(JSON.parse(JSON.stringify(peer))).toEqual(shown);
  expect({ ...peer }).toEqual({ ...shown, address: peer.address });
});

test("send takes a signal, which aborts the wait or prevents the send", async () => {
  await using network = await createTestNetwork({ peers: 2 });
  const [one, other] = [network.peers[0]!, network.peers[1]!];
  const texts: string[] = [];
  other.listen("note", (message) => texts.push(message.text()));
  const stop = new AbortController();
  const send = (text: string) => one.send(other.id, "note", text, { signal: stop.signal });

  await network.until(send("confirmed"));
  const waiting = send("under way");
  stop.abort();
  await expect(waiting).rejects.toMatchObject({ code: "aborted" });
  await expect(send("never sent")).rejects.toMatchObject({ code: "aborted" });
  await network.advance(1_000);
  expect(texts).toEqual(["confirmed", "under way"]);
});
