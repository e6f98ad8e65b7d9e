import type { ReplicationAnswer } from "../../../src/operate/http/schemas.ts";
import { printableText } from "../escapes.ts";
import { counted } from "../format.ts";
import { PeerLink } from "./peer-link.tsx";

type Voting = NonNullable<ReplicationAnswer["voting"]>;

/** The number of missing voters, for a queue that needs a majority. */
export function missingVoterCount({ voting }: ReplicationAnswer): number {
  if (!voting?.needsMajority) return 0;
  return voting.voters.filter(({ isPresent, error }) => !isPresent || error !== undefined).length;
}

/** Whether a replica has set damaged files aside. */
export function hasDamage({ replicas }: ReplicationAnswer): boolean {
  return replicas.some(({ damagedFiles = [] }) => damagedFiles.length > 0);
}

/** The services of a replica or voter, as the end of its line. */
export function servicesSuffix(services: readonly string[] = []): string {
  if (services.length === 0) return "";
  return ` (${services.length === 1 ? "service" : "services"} ${services.map((name) => printableText(name)).join(", ")})`;
}

/** Who votes, who is missing, and how many more failures the queue survives. A missing voter has only an address. */
export function QueueVoters({ voting, status }: { readonly voting: Voting; readonly status: ReplicationAnswer }) {
  const nameAt = (address: string, isPresent: boolean) => {
    const replica = isPresent ? status.replicas.find(({ peer }) => peer.address === address) : undefined;
    return replica === undefined ? printableText(address) : <PeerLink peer={replica.peer} />;
  };
  return (
    <div class="replicas">
      <ul aria-label="Voters">
        <li>
          {counted(voting.voters.length, "voter")}, {marginOf(voting, status)}:
        </li>
        {voting.voters.map(({ id, address, isPresent, error, services }) => (
          <li key={id} class={isPresent && error === undefined ? undefined : "bad"}>
            {nameAt(address, isPresent)} {isPresent ? "present" : "missing"}
            {servicesSuffix(services)}
            {error === undefined ? "" : `, but failing: ${printableText(error)}`}
          </li>
        ))}
      </ul>
    </div>
  );
}

/** The same words as in `hearsay queue status`. */
function marginOf(voting: Voting, { copies, replicas }: ReplicationAnswer): string {
  const { voters, needsMajority, hasMajority, failuresTolerated } = voting;
  if (needsMajority && !hasMajority) return "no majority";
  const isOnOneDisk = copies === 1 && voters.length === 1 && replicas.every(({ hasFile }) => hasFile);
  if (isOnOneDisk) return "survives crashes, but not the loss of its disk";
  return `survives ${failuresTolerated === 0 ? "no further failure" : counted(failuresTolerated, "more failure")}`;
}
