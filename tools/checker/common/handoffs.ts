/**
 * Handoffs in the workload `peers`: each process sends its state to every member that joins, as a sharded service does.
 * The newcomer listens only some time after its start, or never. It may have had an earlier listener, and the handoffs
 * that arrive between the two are then late.
 */
import type { Peer } from "../../../src/peer/api/peer.ts";
import { type Violation, violation } from "./checks/violation.ts";
import { Dice } from "./dice.ts";
import type { History, LineOf } from "./history.ts";
import type { Host } from "./host.ts";
import type { Plan, Slot } from "./plan.ts";

/** Handoffs add traffic, which would change the runs of the lower seeds that planted bugs and tests name. */
const seedMin = 100_000;
const topic = "handoff";

/** Gives about a third of the plans handoffs. They have dice of their own, so the rest of a plan stays the same. */
export function withDrawnHandoffs(plan: Plan): Plan {
  const dice = new Dice(plan.randomSeed * 811 + 5);
  if (plan.randomSeed < seedMin || !dice.oneIn(3)) return plan;
  const draw = (slot: Slot): Slot => {
    const handoff = {
      messages: dice.pick([1, 1, 5]),
      ...(!dice.oneIn(8) && { listenMs: dice.pick([0, 0, 300, 10_000]) }),
    };
    const hadListener = plan.randomSeed % 7 < 3 && handoff.listenMs !== 0;
    return { ...slot, handoff: hadListener ? { ...handoff, hadListener } : handoff };
  };
  return { ...plan, slots: plan.slots.map(draw) };
}

/** Sends and receives the handoffs of one process. */
export function startHandoffs(peer: Peer, host: Host, handoff: NonNullable<Slot["handoff"]>): void {
  const { messages, listenMs, hadListener } = handoff;
  let sent = 0;
  peer.on("join", ({ peer: { id: to } }) => {
    for (let count = 0; count < messages; count++) {
      const message = `${host.number}.${++sent}`;
      peer.send(to, topic, message).then(
        () => host.record({ event: "handoff", step: "confirmed", receiver: to!, message }),
        // A newcomer may be gone or cut off. Only a confirmation promises anything.
        () => {},
      );
    }
  });
  peer.on("unclaimed", ({ topic: dropped, count }) => {
    if (dropped === topic) host.record({ event: "handoff", step: "reported", receiver: peer.id, count });
  });
  const listen = (): void => {
    if (peer.isDraining) return;
    host.record({ event: "handoff", step: "listening", receiver: peer.id });
    peer.listen(topic, (one) => host.record({ event: "handoff", step: "got", receiver: peer.id, message: one.text() }));
  };
  if (hadListener) peer.listen(topic, () => {})();
  if (listenMs === 0) listen();
  else if (listenMs !== undefined) void host.sleep(listenMs).then(listen);
}

/**
 * A confirmed handoff reaches its listener once. If it is late, or its receiver never listens, that process reports it
 * instead. A message is addressed to an id, so the processes that share one are judged together.
 */
export function* handoffsArrive({ lines, processes }: History): Iterable<Violation> {
  const byReceiver = new Map<string, LineOf<"handoff">[]>();
  for (const line of lines) {
    if (line.event === "handoff") byReceiver.set(line.receiver, [...(byReceiver.get(line.receiver) ?? []), line]);
  }
  for (const [id, its] of byReceiver) {
    const first = processes.find(({ started }) => started?.name.startsWith(id.slice(0, 8)));
    const receivers = processes.filter((one) => one === first || (one.slot === first?.slot && one.slot.keepsIdentity));
    if (first === undefined || receivers.some(({ killed }) => killed)) continue;
    const got = its.filter(({ step }) => step === "got");
    const repeat = got.find((one) => got.some((other) => other.message === one.message && other.index < one.index));
    if (repeat) yield violation("once, in order", `handoff ${repeat.message} arrived twice`, got[0]!, repeat);
    const hadListener = first.slot.handoff?.hadListener === true;
    if (hadListener) yield* lateHandoffsAreDropped(its);
    const lost = its.filter((one) => one.step === "confirmed" && !got.some(({ message }) => message === one.message));
    const haveListened = !hadListener && its.filter(({ step }) => step === "listening").length === receivers.length;
    const reported = its.reduce((sum, { count = 0 }) => sum + count, 0);
    if (lost.length <= (haveListened ? 0 : reported)) continue;
    const fate = haveListened ? "never reached the listener of" : "was neither taken nor reported by";
    const text = `handoff ${lost[0]!.message} was confirmed, but ${fate} peer ${first.number}`;
    yield violation("acknowledged means delivered", text, lost[0]!, first.started!);
  }
}

/** A handoff that was confirmed before a process's second listener began was meant for its first one. */
function* lateHandoffsAreDropped(lines: readonly LineOf<"handoff">[]): Iterable<Violation> {
  for (const got of lines.filter(({ step }) => step === "got")) {
    const confirmed = lines.find(({ step, message }) => step === "confirmed" && message === got.message);
    const listening = lines.find(({ step, peer }) => step === "listening" && peer === got.peer)!;
    if (confirmed !== undefined && confirmed.index < listening.index)
      yield violation("no late delivery", `handoff ${got.message} has waited for a later listener`, confirmed, got);
  }
}
