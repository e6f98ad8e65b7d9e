/** Checks that a replica that stalls within its declared pause neither stops the queue nor loses its running jobs. */
import { computedMs, gossipMs, hadEnding } from "../common/checks/conditions.ts";
import { isDeclaredPause } from "../common/checks/outages.ts";
import { type Violation, violation } from "../common/checks/violation.ts";
import type { History, LineOf } from "../common/history.ts";
import { noJobRepeated } from "./attempts.ts";
import { copiesOf, replicasOf, steadyReplicas, transitMs, wasDisturbed } from "./conditions.ts";
import { callsOf } from "./jobs.ts";
import { withoutOutages } from "./outages.ts";

/**
 * The time to replace a stalled replica: a call waits 1 s until the replicas are pinged, the ping waits 2 s, and the
 * rest is for the election.
 */
const replacementMs = 3_800;

/** The declared pauses of replicas, apart from those that come close to an outage of another slot. */
function lonePausesOf(history: History): LineOf<"outage">[] {
  const endOf = ({ at, outage }: LineOf<"outage">): number => at + outage.forMs + gossipMs;
  return history.outages.filter(
    (line) =>
      history.plan.slots[line.outage.slot]!.store !== undefined &&
      isDeclaredPause(history, line) &&
      !history.outages.some(
        (other) => other.outage.slot !== line.outage.slot && other.at < endOf(line) && line.at < endOf(other),
      ),
  );
}

/** A stall is not a crash, so it repeats no job. A claim has a lease of its own, which a stall may outlast. */
export function* pauseRepeatsNoJob(history: History): Iterable<Violation> {
  const pauses = lonePausesOf(history);
  if (pauses.length === 0 || history.plan.features?.claims) return;
  yield* noJobRepeated(withoutOutages(history, (line) => pauses.includes(line)));
}

/** While one replica stalls and `copies` others run, `add` waits no longer than it takes to replace that one. */
export function* stalledReplicaIsReplaced(history: History): Iterable<Violation> {
  const pauses = lonePausesOf(history);
  const copies = copiesOf(history);
  if (pauses.length === 0 || copies.min === 1) return;
  const strict = withoutOutages(history, (line) => pauses.includes(line));
  const syncMs = Math.max(...replicasOf(history).map(({ slot }) => slot.syncMs ?? 0));
  for (const { name, called, settled, caller } of callsOf(history, "add")) {
    const boundMs = replacementMs + transitMs(history) + 10 * syncMs;
    const toMs = called.at + boundMs + computedMs(history.processes, called.at, called.at + boundMs);
    if (settled === undefined || settled.at <= toMs) continue;
    const during = pauses.filter(({ at, outage }) => at <= toMs && at + outage.forMs >= called.at);
    // The bound holds for one stall that has begun before the call, and only for a caller that runs.
    const pause = during[0];
    if (pause === undefined || during.some(({ at }) => at > called.at) || pause.outage.slot === caller.spawned.slot)
      continue;
    const others = steadyReplicas(history, pause.at - gossipMs, toMs).filter(
      ({ spawned }) => spawned.slot !== pause.outage.slot,
    );
    const isCalm = !wasDisturbed(strict, pause.at, toMs) && !hadEnding(history, pause.at, toMs, () => true);
    if (isCalm && others.length >= copies.max && (caller.ready?.at ?? toMs) <= called.at)
      yield violation("a stall is not a crash", `${name} waits for a stalled replica`, called, settled);
  }
}
