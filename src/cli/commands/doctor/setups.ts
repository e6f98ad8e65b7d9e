/** Finds the queues that run in neither of the two supported setups: one data directory, or three of their own service. */
import type { Peer } from "../../../api/peer.js";
import type { QueueStatus } from "../../../queue/index.js";
import { memberOf, queuePrefix, replicasOf } from "../../../queue/internal.js";
import type { Findings } from "./findings.js";

/** Points to the manual's section on the other setups. They work, so this is only a warning, and one for all queues. */
export function reportOtherSetups(peer: Peer, statuses: readonly QueueStatus[], findings: Findings): void {
  const [first, ...others] = statuses.filter((status) => hasOtherSetup(peer, status));
  if (first === undefined) return;
  const which = `the queue ${JSON.stringify(first.name)} ${others.length === 0 ? "is" : `and ${others.length} more are`}`;
  findings.warning("queues", {
    cause: "other-setup",
    text: `${which} stored in several data directories, of which fewer than three can vote. That works, but replacing, rolling back or losing a machine can then need an operator`,
    remedy:
      "run one data directory in a network of its own, or at least three of the queue's own service. See docs/operate/queues.md#other-setups",
  });
}

function hasOtherSetup(peer: Peer, { name, copies, voting }: QueueStatus): boolean {
  // A queue that needs a majority has had three directories, and a missing one has its own finding.
  if (voting === undefined || voting.needsMajority) return false;
  const entries = peer.presence(queuePrefix + name).list();
  const replicas = replicasOf(entries.flatMap((entry) => memberOf(entry) ?? [])).map(({ replica }) => replica);
  const directories = replicas.filter(({ kind, isDraining }) => kind === "directory" && !isDraining);
  const files = replicas.filter(({ kind, standing }) => kind === "file" && standing === "opened");
  // With `copies: 1`, any number of directories has one voter, as the application has asked.
  return files.length < 3 && (copies === 1 ? directories.length === 2 : directories.length >= 2);
}
