import type { QueueStatusAnswer } from "../../../src/http/schemas.js";
import { printableText } from "../escapes.js";
import { counted } from "../format.js";

type Voting = NonNullable<QueueStatusAnswer["voting"]>;

/** The number of missing voters, for a queue that needs a majority. */
export function missingVoterCount({ voting }: QueueStatusAnswer): number {
  if (!voting?.needsMajority) return 0;
  return voting.voters.filter(({ isPresent, error }) => !isPresent || error !== undefined).length;
}

/** The services of a replica or voter, as the end of its line. */
export function servicesSuffix(services: readonly string[] = []): string {
  if (services.length === 0) return "";
  return ` (${services.length === 1 ? "service" : "services"} ${services.map((name) => printableText(name)).join(", ")})`;
}

/** Who votes, who is missing, and how many more failures the queue survives. */
export function QueueVoters({ voting }: { readonly voting: Voting }) {
  return (
    <div class="replicas">
      <ul aria-label="Voters">
        <li>
          {counted(voting.voters.length, "voter")}, {marginOf(voting)}:
        </li>
        {voting.voters.map(({ id, address, isPresent, error, services }) => (
          <li key={id} class={isPresent && error === undefined ? undefined : "bad"}>
            {printableText(address)} {isPresent ? "present" : "missing"}
            {servicesSuffix(services)}
            {error === undefined ? "" : `, but failing: ${printableText(error)}`}
          </li>
        ))}
      </ul>
    </div>
  );
}

function marginOf({ needsMajority, hasMajority, failuresTolerated }: Voting): string {
  if (needsMajority && !hasMajority) return "no majority";
  return `survives ${failuresTolerated === 0 ? "no further failure" : counted(failuresTolerated, "more failure")}`;
}
