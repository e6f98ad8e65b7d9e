import { expect, test } from "vitest";
import { linkedPeers } from "../../../support/api/loopback.ts";

test("a request does not overtake earlier ones that have waited for the list of responders", async () => {
  const [peer] = await linkedPeers(2);
  const started = [];
  peer.answer("t", (request) => void started.push(request.text()));
  const names = ["a", "b", "c", "d"];
  const replies = names.map((name) => {
    const reply = peer.request("t", name, { timeoutMs: 60_000 });
    // The wait for the other peer's responders times out during these stalls, so a later call is the first to notice.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200);
    return reply;
  });
  await Promise.all(replies);
  expect(started).toEqual(names);
});

test("waiting requests keep their order if a responder appears while they are being placed", async () => {
  const [peer, other] = await linkedPeers(2);
  other.answer("t", () => "");
  await peer.request("t", "");
  const started = [];
  let isAnswering = false;
  let haveAllBegun = false;
  // An overdue timer can change the responders between two requests. A filter does that at a known point.
  const where = (name) => (responder) => {
    if (name === "b" && haveAllBegun && !isAnswering) {
      isAnswering = true;
      peer.answer("t", (request) => void started.push(request.text()));
    }
    return responder.isSelf;
  };
  const names = ["a", "b", "c", "d"];
  const replies = names.map((name) => peer.request("t", name, { where: where(name), timeoutMs: 60_000 }));
  haveAllBegun = true;
  // This change of the responders makes the waiting requests try again.
  peer.answer("another", () => "");
  await Promise.all(replies);
  expect(started).toEqual(names);
});
