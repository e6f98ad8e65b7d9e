/** Heartbeats on real sockets, beside a process of the last release. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { expect, test, vi } from "vitest";
import { createPeer, type Peer } from "../../../../src/index.ts";
import { createSecret } from "../../../../src/peer/net/security/secret.ts";
import { Keepalive } from "../../../../src/protocol/core/links/keepalive.ts";
import { buildRelease, hasRelease, lastRelease } from "../../../../tools/build/release.ts";
import { atEnd, closedAtEnd, killedAtEnd, tempFolder } from "../../../support/cleanup.ts";

const access = { listen: { host: "127.0.0.1" }, secret: createSecret() };
/** Peers become calm after two seconds, and a round of turns lasts one. */
const links = { probeIntervalMs: 200 };
const roundMs = 1_000;

/** Starts a released peer, in a process that can be frozen. */
async function startReleased() {
  const library = pathToFileURL(await buildRelease(lastRelease, tempFolder())).href;
  const options = { ...access, config: { links } };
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

test.runIf(hasRelease(lastRelease))(
  `a peer of ${lastRelease.version} sends heartbeats, and all others notice its freeze and its return`,
  async () => {
    const old = await startReleased();
    const peers: Peer[] = [];
    for (let i = 0; i < 7; i++)
      peers.push(closedAtEnd(await createPeer({ ...access, config: { links }, peers: [old.address] })));
    const received = vi.spyOn(Keepalive.prototype, "receive");
    atEnd(() => received.mockRestore());
    const sendsHeartbeats = async (): Promise<boolean> => {
      received.mockClear();
      await sleep(roundMs);
      return received.mock.calls.some(([, from, { type }]) => type === "heartbeat" && from.contact.id === old.id);
    };
    const statusesOfOld = () => new Set(peers.map((peer) => peer.peers().find(({ id }) => id === old.id)?.status));
    await expect.poll(sendsHeartbeats).toBe(true);
    await expect.poll(old.statuses).toEqual(Array(8).fill("alive"));

    old.child.kill("SIGSTOP");
    await expect.poll(statusesOfOld).toEqual(new Set(["dead"]));
    old.child.kill("SIGCONT");
    await expect.poll(statusesOfOld).toEqual(new Set(["alive"]));
    await expect.poll(old.statuses).toEqual(Array(8).fill("alive"));
    await expect.poll(sendsHeartbeats).toBe(true);
  },
);
