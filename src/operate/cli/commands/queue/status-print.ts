/** What `list` and `status` print alike for queues and stores. */

import type { QueueStatus, ReplicaStatus, VoterStatus, VotingStatus } from "../../../../durable/queue/index.ts";
import {
  Directory,
  damageOf,
  isStore,
  listQueuesAndStoresWithin,
  storeOfQueue,
  type Trouble,
  titleOf,
} from "../../../../durable/queue/internal.ts";
import { countedQueues, mergedTroubles } from "../../../../durable/queue-admin/deployments.ts";
import { surveyQueue, unopenedQueues } from "../../../../durable/queue-admin/survey.ts";
import { lostMajorityOf, missingVoterOf, servicesText, toleranceText } from "../../../../durable/queue-admin/voters.ts";
import { HearsayError } from "../../../../peer/api/errors.ts";
import type { Peer } from "../../../../peer/api/peer.ts";
import { printable } from "../../../../peer/observe/format.ts";
import { exitFine, exitTimeout } from "../../exit-codes.ts";
import type { ObserverOptions } from "../../observer.ts";
import { type Output, withProgress } from "../../terminal/output.ts";
import { tableLines } from "../../terminal/table.ts";
import { withQueueObserver } from "./queue-observer.ts";

/** How {@link printList} shows queues, or stores. */
export interface ListLayout {
  readonly kind: "queue" | "store";
  readonly columns: Readonly<Record<string, (status: QueueStatus) => number | string>>;
  /** The line with `--json`. */
  fieldsOf(status: QueueStatus): object;
}

/** Prints one row for each queue, or for each store. Resolves with the exit code. */
export function printList(options: ObserverOptions, { kind, columns, fieldsOf }: ListLayout): Promise<number> {
  const { timeout: waitMs } = options;
  const isShown = ({ name }: { readonly name: string }): boolean => isStore(name) === (kind === "store");
  const use = { access: "read", unfinished: `stopped before all ${kind}s had responded` } as const;
  return withQueueObserver(options, use, async (peer, output) => {
    const listing = listQueuesAndStoresWithin(peer, { waitMs });
    const survey = listing.then((all) => Promise.all(all.filter(isShown).map((one) => surveyQueue(peer, one, waitMs))));
    const listed = await withProgress(output, `waiting for the ${kind}s`, survey);
    const failure = Directory.of(peer)?.error;
    if (failure !== undefined && !(await listing).some(({ replicas }) => replicas > 0))
      throw new HearsayError("storage", failure);
    if (failure !== undefined) output.warning(failure);
    // A directory that can't be used has no replica. Only this list names all stores, so a backup script must not miss it.
    const unopened = [...(kind === "store" ? unopenedQueues(peer) : [])]
      .map(([name, { text }]) => ({ name, status: null, error: `it ${text}` }))
      .filter((one) => isShown(one) && !listed.some(({ name }) => name === one.name));
    const queues = [...listed, ...unopened];
    const rows = queues.map(({ name, status }) => [
      ...Object.values(columns).map((read) => (status === null ? "?" : String(read(status)))),
      printable(storeOfQueue(name) ?? name),
    ]);
    if (rows.length === 0)
      output.note(kind === "queue" ? "No peer stores or processes a queue" : "No peer has a store");
    else for (const line of tableLines([[...Object.keys(columns), kind], ...rows])) output.line(line);
    for (const { name: queue, status, error } of queues) {
      const name = storeOfQueue(queue) ?? queue;
      output.jsonLine(status === null ? { name, error } : fieldsOf(status));
      if (status === null) output.warning(`${name}: ${error}`);
    }
    const troubles = listed.flatMap(({ name, status }) =>
      (status === null ? [] : [damageOf(status), voterTroubleOf(status, peer)]).flatMap((trouble) =>
        trouble === undefined ? [] : { ...trouble, name, status },
      ),
    );
    for (const trouble of mergedTroubles<string>(troubles)) output.warning(warningOf(trouble));
    // Shards and elections create stores by themselves, so an operator may not know that there are any.
    const stores = kind === "queue" ? (await listing).map(({ name }) => name).filter(isStore) : [];
    if (stores.length > 0) output.note(`The network also has ${countedQueues(stores)}: see hearsay keys list`);
    return queues.every(({ status }) => status !== null) ? exitFine : exitTimeout;
  });
}

/** Prints the lines of a status about its replicas, their damaged files and its voters. */
export function printReplicas(status: QueueStatus, field: (label: string, value: string) => void): void {
  for (const replica of status.replicas) field("", replicaText(replica));
  for (const { address, damagedFiles = [] } of status.replicas)
    for (const path of damagedFiles) field("damaged", printable(`${path} at ${address}`));
  if (status.voting !== undefined) field("voters", votingText(status.voting, status));
  for (const voter of status.voting?.voters ?? []) field("", voterText(voter));
}

function replicaText(replica: ReplicaStatus): string {
  const { address, role, hasFile, isSynced, isDraining, isRetiring, awaitsSeat, services } = replica;
  const traits = [role, hasFile ? "file" : "memory"];
  if (!isSynced && role !== "standby") traits.push("not synced");
  if (isDraining) traits.push("draining");
  if (isRetiring) traits.push("retiring");
  if (awaitsSeat) traits.push("becoming a voter");
  return printable(`${address}  ${traits.join(", ")}${servicesSuffix(services)}`);
}

function servicesSuffix(services: readonly string[] | undefined): string {
  const text = servicesText(services);
  return text === undefined ? "" : `, ${text}`;
}

function votingText(voting: VotingStatus, status: QueueStatus): string {
  const { voters } = voting;
  return `${voters.filter(({ isPresent }) => isPresent).length} of ${voters.length} present, ${marginText(voting, status)}`;
}

/** A queue on one disk has no replica to spare, but that is its normal state, and a crash loses nothing. */
function marginText(voting: VotingStatus, { copies, replicas }: QueueStatus): string {
  if (voting.needsMajority && !voting.hasMajority) return "no majority";
  const isOnOneDisk = copies === 1 && voting.voters.length === 1 && replicas.every(({ hasFile }) => hasFile);
  return `survives ${isOnOneDisk ? "crashes, but not the loss of its disk" : toleranceText(voting)}`;
}

function voterText({ address, isPresent, error, services }: VoterStatus): string {
  const failure = error === undefined ? "" : `, but failing: ${error}`;
  return printable(`${address}  ${isPresent ? "present" : "missing"}${servicesSuffix(services)}${failure}`);
}

/** Warns of a missing voter, or of a lost majority. */
export function warnOfVoters(status: QueueStatus, peer: Peer, output: Output): void {
  const trouble = voterTroubleOf(status, peer);
  if (trouble !== undefined) output.warning(warningOf({ ...trouble, text: `${titleOf(status.name)} ${trouble.text}` }));
}

function voterTroubleOf(status: QueueStatus, peer: Peer): Trouble<string> | undefined {
  return missingVoterOf(status) ?? lostMajorityOf(status, peer);
}

/** Only a trouble that stops the calls is urgent enough for its remedy. `hearsay doctor` has the others. */
function warningOf({ cause, text, remedy }: Trouble<string>): string {
  return cause === "missing-copies" ? `${text}: ${remedy}` : text;
}
