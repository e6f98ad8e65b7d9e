/** Checks of BullMQ's flows. They compare what parents have seen with the jobs as they are in the end. */
import { type Violation, violation } from "../common/checks/violation.ts";
import type { History } from "../common/history.ts";
import { mustFail, nodesOf } from "./flow-plan.ts";
import { byKey, type Confirmed, type FlowView, isConfirmed, type Operation } from "./operations.ts";
import type { FlowNode } from "./plan.ts";

/** Each flow with its `add`, and the last read of its jobs. */
function* flowsOf(history: History): Iterable<[flow: FlowNode, add: Operation, audit: Confirmed]> {
  const reads = byKey(history, "readFlow");
  for (const [key, [add]] of byKey(history, "addFlow")) {
    const audit = reads.get(key)?.findLast(isConfirmed);
    if (audit !== undefined) yield [add!.flow!, add!, audit];
  }
}

/** The jobs that a flow has from the start, and that nothing deletes. */
function lastingNodesOf(node: FlowNode): FlowNode[] {
  return [
    ...(node.removeOnComplete ? [] : [node]),
    ...(node.addsChildren ? [] : node.children.flatMap(lastingNodesOf)),
  ];
}

/** A flow has all of its jobs or none, and all of them if its `add` was confirmed. Each ends as its script says. */
export function* flowsAreWhole(history: History): Iterable<Violation> {
  for (const [flow, add, { answer, settled }] of flowsOf(history)) {
    if (Object.keys(answer.jobs!).length === 0 && !isConfirmed(add)) continue;
    const stateOf = ({ id }: FlowNode): string => answer.jobs![id]?.state ?? "missing";
    const wrong = lastingNodesOf(flow).find((node) => stateOf(node) !== (mustFail(node) ? "failed" : "completed"));
    if (wrong)
      yield violation("flows hold together", `${wrong.id} is ${stateOf(wrong)} in the end`, add.called, settled);
  }
}

function whyWrong(parent: FlowNode, seen: FlowView, final: Readonly<Record<string, FlowView>>): string | undefined {
  for (const { id, fails } of parent.children) {
    if (fails === undefined ? !(id in seen.results) : !seen.failures.includes(id)) return `without the end of ${id}`;
    // The parent has the only copy of the result of a deleted child.
    const result = final[id]?.result ?? final[parent.id]?.results[id] ?? seen.results[id];
    if (fails === undefined && seen.results[id] !== result) return `with a result of ${id} that did not last`;
  }
  return undefined;
}

/** A parent runs only when it knows how each child has ended, and those ends are final. */
export function* parentsFollowChildren(history: History): Iterable<Violation> {
  const runs = byKey(history, "runParent");
  for (const [flow, , audit] of flowsOf(history))
    for (const parent of nodesOf(flow))
      for (const { answer, called, settled } of runs.get(parent.id)?.filter(isConfirmed) ?? []) {
        const reason = whyWrong(parent, answer.jobs![parent.id]!, audit.answer.jobs!);
        if (reason) yield violation("flows hold together", `${parent.id} has run ${reason}`, called, settled);
      }
}
