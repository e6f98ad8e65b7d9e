/** `enqueue` neither reaches more peers than was meant, nor loses messages in silence. */
import { describe, expect, test, vi } from "vitest";
import { createPeer, createTestNetwork, type Peer } from "../../../../src/index.ts";
import { closedAtEnd } from "../../../support/cleanup.ts";

describe("a receiver that is undefined", () => {
  test.each(["enqueue", "ask"] as const)(
    "%s refuses it, and reaches all peers only without the option",
    async (call) => {
      const network = closedAtEnd(await createTestNetwork({ peers: 3 }));
      const [sender, ...others] = network.peers;
      const reached = vi.fn();
      for (const peer of others) peer[call === "ask" ? "answer" : "listen"]("salary", () => void reached());
      const refusal = { code: "bad-option", message: expect.stringContaining("leave the option out") };
      await expect(sender[call]("salary", "3", { to: undefined })).rejects.toMatchObject(refusal);
      // An interceptor copies the options.
      sender.intercept({ sending: ({ headers }, next) => next(headers) });
      await expect(sender[call]("salary", "3", { to: undefined })).rejects.toMatchObject(refusal);
      await network.advance(5_000);
      expect(reached).not.toHaveBeenCalled();
      void sender[call]("salary", "3", {});
      await network.advance(5_000);
      expect(reached).toHaveBeenCalledTimes(2);
    },
  );
});

describe("a peer that closes with enqueued messages", () => {
  const listen = { host: "127.0.0.1" };

  /** A peer whose only contact is down, and the port of that contact. */
  async function script() {
    const contact = await createPeer({ listen });
    const { address } = contact;
    await contact.close();
    const peer = closedAtEnd(await createPeer({ listen, peers: [address], joinTimeoutMs: 0 }));
    return { peer, port: Number(address.split(":")[1]) };
  }

  function reportsOf(peer: Peer) {
    const reports: unknown[] = [];
    peer.on("unsent", ({ topic, count, error }) => reports.push([topic, count, error.code]));
    return reports;
  }

  test.each(["close", "drain"] as const)("%s reports them if it has never found its network", async (end) => {
    const { peer } = await script();
    const reports = reportsOf(peer);
    for (const topic of ["news", "news", "prices"]) await (await peer.enqueue(topic, "tea")).sent;
    await peer.publish("optional", "tea", { allowAlone: true });
    await peer[end]();
    expect(reports).toEqual([
      ["news", 2, "alone"],
      ["prices", 1, "alone"],
    ]);
  });

  test("reports nothing if it has found its network since", async () => {
    const { peer, port } = await script();
    const reports = reportsOf(peer);
    await (await peer.enqueue("news", "tea")).sent;
    const contact = closedAtEnd(await createPeer({ listen: { ...listen, port }, peers: [peer.address] }));
    expect((await contact.subscribe("news").next()).value?.text()).toBe("tea");
    await peer.close();
    expect(reports).toEqual([]);
  });

  test("reports nothing if it is meant to run alone", async () => {
    const peer = await createPeer({ listen });
    const reports = reportsOf(peer);
    await (await peer.enqueue("news", "tea")).sent;
    await peer.close();
    expect(reports).toEqual([]);
  });
});
