import type { QueueStatusAnswer, StoreStatusAnswer } from "../../../src/operate/http/schemas.ts";
import { printableText } from "../escapes.ts";
import { counted } from "../format.ts";
import { missingVoterCount } from "./queue-voters.tsx";
import { deploymentOf, type Surveyed } from "./surveyed.ts";

/** As in the alert HearsayQueueAlmostFull. */
const almostFull = 0.8;

/** What is wrong with a queue or store at this moment, in a few words each. */
export function QueueWarnings({
  queue: { status, error },
  isInTable = false,
}: {
  readonly queue: Surveyed<QueueStatusAnswer | StoreStatusAnswer>;
  readonly isInTable?: boolean;
}) {
  const warnings = status === null ? [`Unavailable: ${printableText(error ?? "")}`] : warningsOf(status, isInTable);
  return (
    <>
      {warnings.map((warning) => (
        <span class="warning" key={warning}>
          {warning}
        </span>
      ))}
    </>
  );
}

function warningsOf(status: QueueStatusAnswer | StoreStatusAnswer, isInTable: boolean): string[] {
  const { missingCopies, usage, voting } = status;
  const { isPaused, workers, doubtfulJobs }: Partial<QueueStatusAnswer> = status;
  // Above a table, the voters of a deployment are shown once for all its queues.
  const missingVoters = isInTable && deploymentOf(status) !== undefined ? 0 : missingVoterCount(status);
  const warnings: string[] = [];
  if (voting?.needsMajority && !voting.hasMajority) warnings.push("Unavailable: no majority");
  else if (missingCopies > 0) warnings.push(`Unavailable: needs ${counted(missingCopies, "more replica")}`);
  if (missingVoters > 0) warnings.push(`${counted(missingVoters, "voter")} missing`);
  if (doubtfulJobs) warnings.push(counted(doubtfulJobs, "doubtful job"));
  if (isPaused) warnings.push("Paused");
  if (workers === 0) warnings.push("No workers");
  if (usage > almostFull) warnings.push(`${Math.floor(100 * usage)}% full`);
  return warnings;
}
