/** The checks of a deployment that has no more work. */
import { announcementOf, copiesAreEqual, copyOf } from "../common/databases.ts";
import { hooksOf } from "../directories/cluster.ts";
import type { Deployment } from "./deployment.ts";

/** Longer than the pause between two checks of a directory, and than any timeout of Raft. */
const silenceMs = 8_000;

/** Records the database of each voter, so that it is compared with all others that have ever been at the same entry. */
export function recordDatabases({ cluster }: Deployment): void {
  for (const { process } of cluster.machines.filter(({ isUp }) => isUp)) {
    const copy = process!.host.virtual.process.frozen ? undefined : copyOf(process!.host.virtual.peer);
    if (copy !== undefined) cluster.record(process!.host.number, copy);
  }
}

/**
 * Waits for some seconds in which no process makes an internal call or changes its replica's announcement. Only the
 * failure detector may send anything then. Keys expire and schedules run until shortly before, so that takes a while.
 */
export async function expectQuiet(deployment: Deployment): Promise<void> {
  const { cluster } = deployment;
  const peers = cluster.machines.filter(({ isUp }) => isUp).map(({ process }) => process!.host.virtual.peer);
  let last = { atMs: cluster.now, what: "" };
  for (const peer of peers) {
    const hooks = hooksOf(peer);
    const ask = hooks.ask.bind(hooks);
    hooks.ask = (to, topic, ...rest) => {
      last = { atMs: cluster.now, what: `${peer.address} still calls ${JSON.stringify(topic)}` };
      return ask(to, topic, ...rest);
    };
  }
  const announced = new Map(peers.map((peer) => [peer, announcementOf(peer)]));
  await deployment.expect("idle is silent", () => {
    for (const peer of peers.filter((one) => announcementOf(one) !== announced.get(one))) {
      announced.set(peer, announcementOf(peer));
      last = { atMs: cluster.now, what: `${peer.address} still changes its announcement` };
    }
    return cluster.now < last.atMs + silenceMs && (last.what || "it is too early");
  });
}

/** Waits until the voters of each deployment have applied the same entries, and have the same rows. */
export function expectEqualCopies(deployment: Deployment): Promise<void> {
  const { cluster } = deployment;
  const { history } = cluster;
  const fromMs = cluster.now;
  return deployment.expect("copies are equal", () => {
    for (const { number } of history.survivors) cluster.sendCommand(number, { do: "report" });
    const isMissing = history.survivors.some(({ state }) => state === undefined || state.at < fromMs);
    return isMissing ? "no report comes" : [...copiesAreEqual(history)][0]?.message;
  });
}
