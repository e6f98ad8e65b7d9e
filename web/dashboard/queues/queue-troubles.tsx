import { printableText } from "../escapes.ts";
import { counted } from "../format.ts";
import { queueLink, storeLink } from "../place.ts";
import type { NamedTrouble } from "./surveyed.ts";

const byUrgency = [
  "damaged-file",
  "missing-copies",
  "no-answer",
  "missing-voter",
  "nearly-full",
  "no-worker",
  "paused",
];

/** The causes that concern the replicas, and so all queues and stores of a deployment. */
const replicationCauses: ReadonlySet<string> = new Set(["missing-copies", "missing-voter", "damaged-file"]);

interface TroublesProps {
  /** The troubles of queues, of stores, or of both. */
  readonly among: readonly NamedTrouble[];
  /** The queue or store whose page this is. Only its troubles are shown. */
  readonly of?: string;
  /** Further troubles are left to the Incidents page. */
  readonly shownMax?: number;
}

/** The queues or stores that need an operator now, each with its remedy, the most urgent first. */
export function Troubles({ among, of, shownMax = Number.POSITIVE_INFINITY }: TroublesProps) {
  const troubles = among
    .filter(({ name }) => name === (of ?? name))
    .sort((one, other) => byUrgency.indexOf(one.cause) - byUrgency.indexOf(other.cause));
  if (troubles.length === 0) return null;
  const groups = [...Map.groupBy(troubles, groupOf)];
  const label = troubles.every(({ kind }) => kind === "store") ? "Stores in trouble" : "Queues in trouble";
  return (
    <ul class="queue-troubles" aria-label={label}>
      {groups.slice(0, shownMax).map(([key, group]) => (
        <li key={key} data-cause={group[0]!.cause}>
          <strong>
            <Subject group={group} hasLink={of === undefined} /> {printableText(group[0]!.text)}
          </strong>{" "}
          <span class="still">ongoing</span>
          <p>Do: {printableText(group[0]!.remedy)}</p>
        </li>
      ))}
      {groups.length > shownMax ? (
        <li>
          <a href="#/incidents">{groups.length - shownMax} more under Incidents</a>
        </li>
      ) : null}
    </ul>
  );
}

/** The troubles with the same key are shown once. */
function groupOf({ deployment, cause, text, kind, name }: NamedTrouble): string {
  const isCommon = deployment !== undefined && replicationCauses.has(cause);
  return JSON.stringify(isCommon ? [deployment, cause, text] : [cause, kind, name]);
}

function Subject({ group, hasLink }: { readonly group: readonly NamedTrouble[]; readonly hasLink: boolean }) {
  if (group.length > 1) {
    const byKind = Map.groupBy(group, ({ kind }) => kind);
    return <>The deployment of {Array.from(byKind, ([kind, { length }]) => counted(length, kind)).join(" and ")}</>;
  }
  const { kind, name } = group[0]!;
  const href = kind === "queue" ? queueLink({ queue: name }) : storeLink({ store: name });
  return (
    <>
      The {kind} “{hasLink ? <a href={href}>{printableText(name)}</a> : printableText(name)}”
    </>
  );
}
