/**
 * Handoffs in the workload `peers`: each process sends its state to every member that joins, as a sharded service does.
 * The newcomer listens only some time after its start, or never.
 */
import type { Peer } from "../../../src/api/peer.js";
import { areAtLeast } from "./checks/conditions.js";
import { type Violation, violation } from "./checks/violation.js";
import { Dice } from "./dice.js";
import type { History, LineOf } from "./history.js";
import type { Host } from "./host.js";
import type { Plan, Slot } from "./plan.js";

/** Handoffs add traffic, which would change the runs of the lower seeds that planted bugs and tests name. */
const seedMin = 100_000;
const topic = "handoff";

/** Gives about a third of the plans handoffs. They have dice of their own, so the rest of a plan stays the same. */
export function withDrawnHandoffs(plan: Plan): Plan {
  const dice = new Dice(plan.randomSeed * 811 + 5);
  if (plan.randomSeed < seedMin || !dice.oneIn(3)) return plan;
  const draw = (slot: Slot): Slot => ({
    ...slot,
    handoff: { messages: dice.pick([1, 1, 5]), ...(!dice.oneIn(8) && { listenMs: dice.pick([0, 0, 300, 10_000]) }) },
  });
  return { ...plan, slots: plan.slots.map(draw) };
}

/** Sends and receives the handoffs of one process. */
export function startHandoffs(peer: Peer, host: Host, { messages, listenMs }: NonNullable<Slot["handoff"]>): void {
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
  onNewEvent(() =>
    peer.on("unclaimed", ({ topic: dropped, count }) => {
      if (dropped === topic) host.record({ event: "handoff", step: "reported", receiver: peer.id, count });
    }),
  );
  const listen = (): void => {
    if (peer.isDraining) return;
    host.record({ event: "handoff", step: "listening", receiver: peer.id });
    peer.listen(topic, (one) => host.record({ event: "handoff", step: "got", receiver: peer.id, message: one.text() }));
  };
  if (listenMs === 0) listen();
  else if (listenMs !== undefined) void host.sleep(listenMs).then(listen);
}

/** Adds a listener for an event that the code under test may not have yet, as with `--release`. */
export function onNewEvent(addListener: () => void): void {
  try {
    addListener();
  } catch (error) {
    if ((error as { code?: string }).code !== "bad-option") throw error;
  }
}

/**
 * A confirmed handoff reaches its listener once. If its receiver never listens, that process reports it instead. A
 * message is addressed to an id, so the processes that share one are judged together.
 */
export function* handoffsArrive({ lines, processes }: History): Iterable<Violation> {
  const byReceiver = new Map<string, LineOf<"handoff">[]>();
  for (const line of lines) {
    if (line.event === "handoff") byReceiver.set(line.receiver, [...(byReceiver.get(line.receiver) ?? []), line]);
  }
  for (const [id, its] of byReceiver) {
    const first = processes.find(({ started }) => started?.name.startsWith(id.slice(0, 8)));
    const receivers = processes.filter((one) => one === first || (one.slot === first?.slot && one.slot.keepsIdentity));
    if (first === undefined || receivers.some(({ killed }) => killed) || !areAtLeast("1.0", ...receivers)) continue;
    const got = its.filter(({ step }) => step === "got");
    const repeat = got.find((one) => got.some((other) => other.message === one.message && other.index < one.index));
    if (repeat) yield violation("once, in order", `handoff ${repeat.message} arrived twice`, got[0]!, repeat);
    const lost = its.filter((one) => one.step === "confirmed" && !got.some(({ message }) => message === one.message));
    const haveListened = its.filter(({ step }) => step === "listening").length === receivers.length;
    const reported = its.reduce((sum, { count = 0 }) => sum + count, 0);
    if (lost.length <= (haveListened ? 0 : reported)) continue;
    const fate = haveListened ? "never reached the listener of" : "was neither taken nor reported by";
    const text = `handoff ${lost[0]!.message} was confirmed, but ${fate} peer ${first.number}`;
    yield violation("acknowledged means delivered", text, lost[0]!, first.started!);
  }
}
