/** Formats a queue's voters for the command line and the admin endpoint. */

import { extensionKey } from "../../peer/api/extension.ts";
import type { Peer } from "../../peer/api/peer.ts";
import { counted } from "../../peer/observe/format.ts";
import type { QueueStatus, VoterStatus, VotingStatus } from "../queue/index.ts";
import {
  describeFirstStartWait,
  describeShortage,
  ownServicesOf,
  runningReplicasIn,
  type Trouble,
  titleOf,
  voterShortageOf,
} from "../queue/internal.ts";

/** The voters that are absent, or can't store the queue. */
export function missingVoters({ voters }: VotingStatus): VoterStatus[] {
  return voters.filter(({ isPresent, error }) => !isPresent || error !== undefined);
}

/**
 * The addresses at which voters run, or were last seen. They are sorted, so that the same voters always give the same
 * text.
 */
export function addressesOf(voters: readonly Pick<VoterStatus, "address">[]): string {
  return voters
    .map(({ address }) => address)
    .sort()
    .join(", ");
}

/** Names services, as in `services "api", "worker"`. Undefined if there are none. */
export function servicesText(services: readonly string[] = []): string | undefined {
  if (services.length === 0) return undefined;
  return `${services.length === 1 ? "service" : "services"} ${services.map((name) => JSON.stringify(name)).join(", ")}`;
}

/** How many more failures a queue tolerates, as text that completes "the queue survives …". */
export function toleranceText({ failuresTolerated }: VotingStatus): string {
  return failuresTolerated === 0 ? "no further failure" : counted(failuresTolerated, "more failure");
}

/** Says that a queue waits for its voters or for a first start, and what this peer's operator can do. Undefined if it does not wait. */
export function lostMajorityOf(status: QueueStatus, peer: Peer): Trouble<"missing-copies"> | undefined {
  const { name, voting, founding } = status;
  const shortage = voterShortageOf(voting);
  const own = ownServicesOf(Reflect.get(peer, extensionKey));
  const wait = founding
    ? describeFirstStartWait(name, founding)
    : shortage && describeShortage(name, shortage, runningReplicasIn(status), own);
  return wait && { cause: "missing-copies", ...wait };
}

/** Like {@link lostMajorityOf}, as one sentence. */
export function lostMajorityText(status: QueueStatus, peer: Peer): string | undefined {
  const wait = lostMajorityOf(status, peer);
  return wait && `${titleOf(status.name)} ${wait.text}: ${wait.remedy}`;
}

/**
 * Reports a queue that has a majority, but has lost a voter. Queues that need no majority are never reported:
 * their replicas may have been scaled down on purpose, and the report would then never clear.
 */
export function missingVoterOf({ voting }: QueueStatus): Trouble<"missing-voter"> | undefined {
  if (!voting?.needsMajority || !voting.hasMajority) return undefined;
  const missing = missingVoters(voting);
  if (missing.length === 0) return undefined;
  return {
    cause: "missing-voter",
    text: `runs without ${missing.length} of its ${voting.voters.length} voters (last seen at ${addressesOf(missing)}), and survives ${toleranceText(voting)}`,
    remedy: missing.some(({ isPresent }) => isPresent)
      ? "look for full disks in the voters' logs, and start any machine that is down"
      : "start each missing machine again, or start a new one with an empty data directory, which takes its place",
  };
}
