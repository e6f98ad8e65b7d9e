/** Heartbeats on real sockets, beside a process of an earlier release, which neither sends nor reads them. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { expect, test, vi } from "vitest";
import { Keepalive } from "../../../src/core/links/keepalive.js";
import { createPeer, type Peer } from "../../../src/index.js";
import { buildRelease, hasRelease, type Release, releases } from "../../../tools/build/release.js";
import { atEnd, closedAtEnd, killedAtEnd, tempFolder } from "../../support/cleanup.js";

const listen = { host: "127.0.0.1" };
/** Peers become calm after two seconds, and a round of turns lasts one. */
const links = { probeIntervalMs: 200 };
const roundMs = 1_000;

/** Starts a released peer that takes only three neighbors, so that some peers have none of its kind. */
async function startReleased(release: Release) {
  const library = pathToFileURL(await buildRelease(release, tempFolder())).href;
  const options = { listen, config: { links, overlay: { activeViewMax: 3 } } };
  const program = `
    const { createPeer } = await import(${JSON.stringify(library)});
    const peer = await createPeer(${JSON.stringify(options)});
    process.on("message", () => process.send(peer.peers().map(({ status }) => status)));
    process.send({ id: peer.id, address: peer.address });`;
  const args = ["--no-warnings", "--input-type=module", "-e", program];
  const child = killedAtEnd(spawn(process.execPath, args, { stdio: ["ignore", "inherit", "inherit", "ipc"] }));
  const [{ id, address }] = (await once(child, "message")) as [Pick<Peer, "id" | "address">];
  const statuses = async (): Promise<string[]> => {
    child.send("statuses");
    return (await once(child, "message"))[0];
  };
  return { child, id, address, statuses };
}

test.runIf(hasRelease(releases["0.9"])).each([releases["1.0"], releases["0.9"]])(
  "only peers without a neighbor of $version send heartbeats, and all of them notice its freeze and its return",
  async (release) => {
    const old = await startReleased(release);
    const peers: Peer[] = [];
    for (let i = 0; i < 7; i++)
      peers.push(closedAtEnd(await createPeer({ listen, config: { links }, peers: [old.address] })));
    const received = vi.spyOn(Keepalive.prototype, "receive");
    atEnd(() => received.mockRestore());
    const isBesideOld = (peer: Peer): boolean => peer.neighbors().some(({ id }) => id === old.id);
    /** For the senders of one round's heartbeats: whether they are neighbors of the released peer. */
    const senders = async (): Promise<Set<boolean>> => {
      received.mockClear();
      await sleep(roundMs);
      const ids = received.mock.calls.flatMap(([, from, { type }]) => (type === "heartbeat" ? from.contact.id : []));
      return new Set(peers.filter(({ id }) => ids.includes(id)).map(isBesideOld));
    };
    const statusesOfOld = () => new Set(peers.map((peer) => peer.peers().find(({ id }) => id === old.id)?.status));
    await expect.poll(senders).toEqual(new Set([false]));
    expect(peers.some(isBesideOld)).toBe(true);
    await expect.poll(old.statuses).toEqual(Array(8).fill("alive"));

    old.child.kill("SIGSTOP");
    await expect.poll(statusesOfOld).toEqual(new Set(["dead"]));
    old.child.kill("SIGCONT");
    await expect.poll(statusesOfOld).toEqual(new Set(["alive"]));
    await expect.poll(old.statuses).toEqual(Array(8).fill("alive"));
    await expect.poll(senders).toEqual(new Set([false]));
  },
);
