import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import type { Peer } from "../../../src/peer/api/peer.ts";
import { splitAddress } from "../../../src/protocol/core/model/address.ts";
import type { PeerStatus } from "../../../src/protocol/core/model/record.ts";
import type { PeerOptions } from "../../../src/runtime/peer-options.ts";
import { type StartedPeer, startPeer } from "../../../src/runtime/start/start-peer.ts";
import { atEnd, tempFolder } from "../../support/cleanup.ts";
import { patienceMs, until } from "../../support/patience.ts";
import { freePort } from "../../support/ports.ts";
import { listenAsSeed, startSeed } from "../../support/sockets.ts";
import { Actors, type Kind, type Played } from "./actors.ts";
import { mayStall, started, untilAllSay } from "./played.ts";

describe.each<Kind>(["in one process", "as processes"])("peers %s", (kind) => {
  const actors = new Actors(kind);

  test("all peers declare a killed peer dead, and no other", async () => {
    const [first, victim, ...others] = (await started(actors, 6)) as [Played, Played, ...Played[]];
    const survivors = [first, ...others];
    await untilAllSay([...survivors, victim], ({ peers }) => alive(peers) === 6, "all know all");
    await victim.kill();
    const isDead = ({ peers }: Said) => peers.find(({ id }) => id === victim.id)?.status === "dead";
    const said = await untilAllSay(survivors, isDead, "it is dead");
    for (const { sayings, peers } of said) {
      expect(sayings.filter((saying) => saying.startsWith("dead"))).toEqual([`dead ${victim.address}`]);
      expect(alive(peers)).toBe(5);
    }
  });

  test("all peers mark a closed peer as left, and never as dead", async () => {
    const [first, leaver, ...others] = (await started(actors, 6)) as [Played, Played, ...Played[]];
    const remaining = [first, ...others];
    await untilAllSay([...remaining, leaver], ({ peers }) => alive(peers) === 6, "all know all");
    await leaver.close();
    const hasLeft = ({ peers }: Said) => peers.find(({ id }) => id === leaver.id)?.status === "left";
    await untilAllSay(remaining, hasLeft, "it has left");
    // If any peer considered it dead, the event would come within this time.
    await sleep(1_500);
    for (const { sayings } of await untilAllSay(remaining, hasLeft, "it has left")) {
      expect(sayings.filter((saying) => /^(?:leave|dead)/.test(saying))).toEqual([`leave ${leaver.address}`]);
    }
  });
});

// test/protocol/core/failure/short-stall.sim.test.ts has the default timeouts, in virtual time.
test("a process that blocks within its announced pause is not declared dead, and declares no peer dead", async () => {
  const actors = new Actors("as processes");
  const [busy, ...others] = (await started(actors, 5, { peer: mayStall })) as [Played, ...Played[]];
  await untilAllSay([busy, ...others], ({ peers }) => alive(peers) === 5, "all know all");
  await busy.block(5_000);
  await sleep(2_000);
  for (const { sayings } of await untilAllSay([busy, ...others], ({ peers }) => alive(peers) === 5, "all are alive")) {
    expect(sayings.filter((saying) => saying.startsWith("dead"))).toEqual([]);
  }
});

describe("a peer", () => {
  async function start(options: PeerOptions): Promise<StartedPeer & { readonly said: string[] }> {
    const one = await startPeer({ ...options, listen: { host: "127.0.0.1", ...(options.listen as object) } });
    atEnd(() => one.crash());
    const said: string[] = [];
    for (const type of ["join", "update", "alive", "dead", "leave"] as const) {
      one.peer.on(type, ({ peer: { id, address, epoch } }) => {
        // Of itself a peer speaks as well.
        if (id !== one.peer.id) said.push(`${type} ${id} ${address} ${epoch}`);
      });
    }
    await one.join();
    return { ...one, said };
  }

  function statusOf(peer: Peer, id: string): PeerStatus | undefined {
    return peer.peers().find((one) => one.id === id)?.status;
  }

  test("a peer is ready only once enough peers have joined", async () => {
    const first = await start({});
    const peers = [first.peer.address];
    let isReady = false;
    const ready = first.peer.ready({ atLeast: 4 }).finally(() => {
      isReady = true;
    });
    await start({ peers });
    await start({ peers });
    await first.peer.ready({ atLeast: 3 });
    expect(isReady).toBe(false);
    const last = await start({ peers });
    expect((await ready).map(({ status }) => status)).toEqual(["alive", "alive", "alive", "alive"]);
    expect(await last.peer.ready({ atLeast: 4 })).toHaveLength(4);
    const impatient = first.peer.ready({ atLeast: 5, signal: AbortSignal.timeout(50) });
    await expect(impatient).rejects.toMatchObject({ code: "aborted" });
  });

  test("tags and their changes reach both existing and new peers", async () => {
    const first = await start({ tags: { role: "web", zone: "eu" } });
    const second = await start({ peers: [first.peer.address] });
    const third = await start({ peers: [second.peer.address], tags: { role: "worker" } });
    const tagsAt = (peer: Peer, of: Peer) => peer.peers().find(({ id }) => id === of.id)?.tags;
    await until(
      () => [second, third].every(({ peer }) => tagsAt(peer, first.peer)?.zone === "eu"),
      "the others have them",
    );
    await until(() => tagsAt(first.peer, third.peer)?.role === "worker", "and the other way round");
    first.peer.setTags({ role: "api" });
    await until(
      () => [second, third].every(({ peer }) => tagsAt(peer, first.peer)?.role === "api"),
      "the others have the new ones",
    );
    expect(tagsAt(third.peer, first.peer)).toEqual({ role: "api" });
    for (const { said } of [second, third]) {
      expect(said.filter((text) => text.startsWith("update"))).toEqual([
        expect.stringContaining(`update ${first.peer.id}`),
      ]);
    }
    expect(second.peer.peers({ where: { tags: { role: "worker" } } }).map(({ id }) => id)).toEqual([third.peer.id]);
  });

  test.each(["at the same port", "at another port"])(
    "that was killed and comes back with its identity, %s, is the same peer with a new epoch",
    async (where) => {
      const identity = join(tempFolder(), "peer.pem");
      const first = await start({});
      const peers = [first.peer.address];
      const second = await start({ peers });
      const before = await start({ peers, identity, listen: { port: await freePort() } });
      const { id, address } = before.peer;
      await Promise.all([first, second].map(({ peer }) => peer.ready({ atLeast: 3 })));
      const epochAt = (peer: Peer) => peer.peers().find((one) => one.id === id)?.epoch ?? 0;
      const epoch = epochAt(first.peer);
      before.crash();
      const port = where === "at the same port" ? splitAddress(address).port : 0;
      const after = await start({ peers, identity, listen: { port } });
      expect(after.peer.id).toBe(id);
      const knows = ({ peer }: StartedPeer) => statusOf(peer, id) === "alive" && epochAt(peer) > epoch;
      await until(() => knows(first) && knows(second), "both know its new life", patienceMs);
      await after.peer.ready({ atLeast: 3 });
      expect(after.peer.address === address).toBe(where === "at the same port");
      // There are three peers as before, not four.
      for (const { peer } of [first, second, after]) {
        expect(peer.peers().map((one) => one.address)).toContain(after.peer.address);
        expect(peer.peers()).toHaveLength(3);
      }
    },
  );

  test("a bridge that is killed is reported to the seeds of both dialects, and the seed takes it off its list", async () => {
    const seed = await startSeed();
    const classic = await listenAsSeed([]);
    const seeds = [seed.address, classic.address];
    const first = await start({ seeds, classic: true });
    const second = await start({ seeds, classic: true });
    const victim = await start({ seeds, classic: true });
    await Promise.all([first, second, victim].map(({ peer }) => peer.ready({ atLeast: 3 })));
    await until(() => seed.seed.size === 3, "all are registered", patienceMs);
    const { address } = victim.peer;
    victim.crash();
    await until(() => !seed.seed.peers().includes(address), "the seed has dropped it", patienceMs);
    expect(seed.events).toContainEqual(expect.objectContaining({ type: "removed", peer: address }));
    expect(seed.lines.some((line) => line.startsWith(`Dead Node:${address}:`))).toBe(true);
    await classic.hears(`Dead Node:${address}:`);
    expect(seed.seed.peers().sort()).toEqual([first.peer.address, second.peer.address].sort());
    await until(() => statusOf(first.peer, victim.peer.id) === "dead", "it is dead to the others", patienceMs);
  });
});

type Said = Awaited<ReturnType<Played["sayings"]>>;

function alive(peers: Said["peers"]): number {
  return peers.filter(({ status }) => status === "alive").length;
}
