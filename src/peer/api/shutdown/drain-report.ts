/** Formats the work that a drain is waiting for, for log messages. */

import type { PeerServices } from "../peer-services.ts";
import type { DrainTask } from "../scheduling/drain-hooks.ts";

/** Thousands of tasks may be unfinished, so a log line names only this many. */
const namesMax = 5;

/** Lists the names of tasks, with a count for each name that occurs more than once. */
export function describeTasks(tasks: readonly DrainTask[]): string {
  const counts = new Map<string, number>();
  for (const { name } of tasks) counts.set(name, (counts.get(name) ?? 0) + 1);
  return listOf(Array.from(counts, ([name, count]) => (count === 1 ? name : `${name} (${count})`)));
}

function listOf(names: readonly string[]): string {
  const rest = names.length > namesMax ? ` and ${names.length - namesMax} more` : "";
  return names.slice(0, namesMax).join(", ") + rest;
}

/** Lists a peer's unfinished work. If there is none, the drain can only be waiting for acknowledgements. */
export function describeOpenWork({ server, caller, listeners, drainHooks, directBacklog }: PeerServices): string {
  const counts = {
    "responders and workers": server.running - server.runs.unawaited,
    "own requests and jobs": caller.open,
    "listener calls": listeners.running,
    "drain hooks": drainHooks.unfinished,
    "backlog items": drainHooks.backlog + directBacklog,
  };
  const parts = Object.entries(counts).flatMap(([what, count]) => (count > 0 ? `${what} (${count})` : []));
  const { holds, tasks, explanations } = drainHooks;
  if (holds.size > 0) parts.push(describeTasks([...holds]));
  if (explanations.length > 0) parts.push(listOf(explanations));
  if (tasks.length > 0) parts.push(describeTasks(tasks));
  return parts.join(", ") || "acknowledgements from other peers";
}
