/** Merges the two versions of a job on which two copies disagree. */
import { Attributes, logPrefix } from "../model/attributes.ts";
import type { Relation } from "../model/history.ts";
import type { StoredJob } from "../model/job-index.ts";
import type { AttributeRecord, QueueRecord, RemovalRecord, StateRecord } from "../model/records.ts";
import { isRetriedSince, versionOf, workerOf } from "../model/transitions.ts";

/** What one copy says of a job. */
export interface JobSummary {
  readonly state: StateRecord | undefined;
  /** The named attributes first, and then the log. */
  readonly attributes: readonly AttributeRecord[];
  readonly removal: RemovalRecord | undefined;
}

const noAttributes: readonly AttributeRecord[] = [];

const isLine = ({ name }: AttributeRecord): boolean => name.startsWith(logPrefix);

/** The summary of a job in this replica's copy. */
export function summaryOf({ state, attributes, removal }: StoredJob): JobSummary {
  return { state, attributes: attributes?.records() ?? noAttributes, removal };
}

/**
 * Whether two copies agree on a job. Equal versions are not enough: two files of release 0.6 can give different
 * states one version.
 */
export function areSame(one: JobSummary, other: JobSummary): boolean {
  const [a, b] = [one.state, other.state];
  const isSameState =
    a?.version === b?.version &&
    a?.phase === b?.phase &&
    a?.at === b?.at &&
    a?.attempts === b?.attempts &&
    a?.detail === b?.detail;
  if (!isSameState || !one.removal !== !other.removal || one.attributes.length !== other.attributes.length)
    return false;
  return one.attributes.every((attribute, index) => {
    const same = isLine(attribute)
      ? other.attributes[index]
      : other.attributes.find(({ name }) => name === attribute.name);
    return same?.name === attribute.name && same.version === attribute.version && same.value === attribute.value;
  });
}

/**
 * Whether a job's outcome is kept although its copy has lost the merge. The attempt has really happened, and discarding
 * its outcome would run the job again. The exception is a later call that has asked for another run, by a retry, a
 * delay or a new payload.
 */
function stands(finished: JobSummary, winner: JobSummary): boolean {
  const endedVersion = winner.state?.extension?.endedVersion ?? 0;
  return (
    !isRetriedSince(winner, finished.state?.retriedVersion ?? 0) &&
    (endedVersion === 0 || versionOf(finished) > endedVersion)
  );
}

/**
 * Whether a job stays doubtful although another state has won the merge. Outdated copies may return with any state of a
 * doubtful job, so only a retry that came after the job was set aside lets the job run.
 */
function staysDoubtful({ state }: JobSummary, winner: JobSummary): boolean {
  if (state?.phase !== "doubtful" || winner.state?.phase === "completed" || winner.state?.phase === "doubtful")
    return false;
  return !(isRetriedSince(winner, state.version) && winner.state!.at >= state.at);
}

/**
 * Merges two copies of a job. The copy that supersedes the other wins. Between diverged copies, each record wins by its
 * version. Versions also decide for a running job, because its worker reports to whichever replica it reaches, even to
 * one without enough copies.
 */
export function mergedJob(own: JobSummary, other: JobSummary, relation: Relation): JobSummary {
  const isOtherLater = versionOf(other) > versionOf(own);
  const first = relation === "ahead" ? other : own;
  const isByVersion = relation === "diverged" || workerOf(first) !== undefined;
  const winner = isByVersion && versionOf(other) !== versionOf(own) ? (isOtherLater ? other : own) : first;
  const loser = winner === own ? other : own;
  const isSuccess = loser.state?.phase === "completed" && winner.state?.phase !== "completed" && stands(loser, winner);
  const second = first === own ? other : own;
  const isGone = relation === "diverged" || (second.removal?.isOutcome === true && stands(second, first));
  const removal = first.removal ?? (isGone ? second.removal : undefined);
  const state =
    isSuccess || (relation === "diverged" && staysDoubtful(loser, winner))
      ? { ...loser.state!, version: Math.max(versionOf(loser), versionOf(winner) + 1) }
      : winner.state;
  const attributes = new Attributes();
  for (const attribute of winner.attributes) attributes.apply(attribute);
  // Log lines are compared by name, because a line that was resent has the same name but another version.
  const names = new Set(winner.attributes.map(({ name }) => name));
  for (const attribute of loser.attributes) {
    const { name, version } = attribute;
    // If one call has changed both this payload and the losing state, the payload is discarded together with that
    // state.
    const isTied = name === "payload" && version === loser.state?.payloadVersion;
    if (isTied && (version !== state?.payloadVersion || names.has(name))) continue;
    if (isLine(attribute) ? !names.has(name) : isByVersion || (isSuccess && name === "result"))
      attributes.apply(attribute);
  }
  return { state, attributes: attributes.records(), removal };
}

/**
 * What remains of a *late* job, which only a superseded copy has. The calls that have changed or removed the job were
 * not confirmed either, and their callers have resent them to the next leader. Their effects are dropped here, or they
 * would apply twice. A parked state stays, because it is part of the `add`.
 */
export function lateJob(summary: JobSummary): JobSummary {
  const state = summary.state?.extension?.dedupeRole === "parked" ? summary.state : undefined;
  return mergedJob({ state, attributes: noAttributes, removal: undefined }, summary, "behind");
}

/** The records that give a job this summary. */
export function recordsOfSummary({ state, attributes, removal }: JobSummary): QueueRecord[] {
  return [state, ...attributes, removal].filter((record) => record !== undefined);
}
