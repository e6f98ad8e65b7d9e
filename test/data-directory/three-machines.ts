/** Three data directories in this process, which are the voters of a queue with ten jobs. */
import { randomUUID } from "node:crypto";
import { expect } from "vitest";
import { openQueue, type Queue } from "../../src/durable/queue/index.ts";
import { createPeer, type Peer } from "../../src/index.ts";
import { closedAtEnd, tempFolder } from "../support/cleanup.ts";

export async function threeMachines() {
  const access = { network: randomUUID(), secret: randomUUID(), listen: { host: "127.0.0.1" } };
  const machines: { dataDir: string; peer: Peer; queue: Queue }[] = [];
  for (const dataDir of [tempFolder(), tempFolder(), tempFolder()]) {
    const peer = closedAtEnd(await createPeer({ ...access, dataDir, peers: machines.map(({ peer }) => peer.address) }));
    machines.push({ dataDir, peer, queue: await openQueue(peer, "mail", { copies: 2 }) });
  }
  const { queue } = machines[0]!;
  const voting = async () => (await queue.status()).voting;
  await expect.poll(voting).toMatchObject({ needsMajority: true, failuresTolerated: 1 });
  for (let job = 0; job < 10; job++) await queue.add(`job ${job}`, { delayMs: 3_600_000 });
  /** Stops the second or third machine, and waits until the first one misses it. */
  async function stop(index: 1 | 2): Promise<void> {
    const { peer } = machines[index]!;
    await peer.drain();
    await expect
      .poll(async () => (await voting())?.voters)
      .toContainEqual(expect.objectContaining({ address: peer.address, isPresent: false }));
  }
  return { access, machines, stop };
}
