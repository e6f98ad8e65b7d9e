/**
 * Members that advertise one address, in the workload `peers`. They can't reach each other, which would violate most
 * guarantees. So these plans have no calls, and check only that the mistake is reported.
 */
import type { Peer } from "../../../src/peer/api/peer.ts";
import { type Address, joinAddress } from "../../../src/protocol/core/model/address.ts";
import { type Violation, violation } from "./checks/violation.ts";
import { Dice } from "./dice.ts";
import { type History, isBefore, type ProcessRecord } from "./history.ts";
import type { Host } from "./host.ts";
import type { Plan, Slot, Step } from "./plan.ts";

/** The lower seeds keep their plans, because planted bugs and tests name them. */
const seedMin = 100_000;
/** What the first container of each Docker host has. */
const containerAddress = joinAddress("172.17.0.2", 7_946)!;

/**
 * Replaces one plan in twenty by one with a shared address:
 * - `containers`: all slots advertise one private address, and join through a published port.
 * - `copied`: a slot advertises the address of another.
 * - `nat`: several slots behind NATs have one private address. That is correct, and must not be reported.
 */
export function withDrawnSharedAddress(plan: Plan): Plan {
  const { randomSeed, latencyMaxMs } = plan;
  const dice = new Dice(randomSeed * 613 + 29);
  if (randomSeed < seedMin || !dice.oneIn(20)) return plan;
  const kind = dice.pick(["containers", "copied", "nat"]);
  const count = kind === "containers" ? dice.between(2, 4) : dice.pick([3, 3, 4, 5, 16]);
  const sharingOf = (slot: number): Partial<Slot> => {
    if (kind === "containers") return { advertises: "private" };
    if (kind === "copied") return slot === 2 ? { advertises: 1 } : {};
    return slot === 1 || slot === 2 ? { advertises: "private", isBehindNat: true } : {};
  };
  const slots = Array.from(
    { length: count },
    (_none, slot): Slot => ({
      concurrency: 0,
      startMs: slot === 0 ? 0 : dice.between(100, 15_000),
      ...sharingOf(slot),
    }),
  );
  // The contact keeps running, because the others could never find each other without it.
  const restart = (index: number): Step => ({
    atMs: 16_000 + index * dice.pick([500, 5_000]),
    slot: dice.between(1, count - 1),
    do: dice.pick(["crash", "drain"]),
    downMs: dice.pick([0, 1_000]),
  });
  return { randomSeed, latencyMaxMs, seeds: 0, contacts: 1, slots, steps: dice.repeat(0, 4, restart) };
}

/** Whether a plan has slots that advertise another address than their own. */
export function hasSharedAddress({ slots }: Plan): boolean {
  return slots.some(({ advertises }) => advertises !== undefined);
}

/** The address that a slot advertises instead of its own, if any. */
export function advertisedBy({ advertises }: Slot, addressOf: (slot: number) => Address): Address | undefined {
  return advertises === "private" ? containerAddress : advertises === undefined ? undefined : addressOf(advertises);
}

/** Records the peer's `duplicate-address` events. */
export function watchAddresses(peer: Peer, host: Host): void {
  peer.on("duplicate-address", ({ ids }) => host.record({ event: "duplicate-address", ids }));
}

/** Each survivor that shares its address with another one is named in a report. */
export function* sharedAddressesAreNamed({ survivors, lines, last }: History): Iterable<Violation> {
  const named = lines.flatMap((line) => (line.event === "duplicate-address" ? line.ids : []));
  for (const one of survivors) {
    const rival = survivors.find((other) => areRivals(one, other));
    if (rival === undefined || named.some((id) => hasId(one, id))) continue;
    const text = `no report names peer ${one.number}, which has the address of peer ${rival.number}`;
    yield violation("shared addresses are named", text, one.started!, last);
  }
}

/** A report names only processes that have run at the same time with one address, unless all are behind NAT. */
export function* noFalseAddressReport({ processes, lines }: History): Iterable<Violation> {
  for (const line of lines) {
    if (line.event !== "duplicate-address") continue;
    const named = processes.filter((one) => line.ids.some((id) => hasId(one, id)));
    if (named.some((one) => named.some((other) => areRivals(one, other)))) continue;
    const text = `peer ${line.peer} reports a shared address for the peers ${named.map(({ number }) => number)}`;
    yield violation("shared addresses are named", text, named[0]?.spawned ?? line, line);
  }
}

function areRivals(one: ProcessRecord, other: ProcessRecord): boolean {
  if (one === other || one.started === undefined || one.started.address !== other.started?.address) return false;
  const overlap = isBefore(one.spawned, other.exited) && isBefore(other.spawned, one.exited);
  return overlap && !(one.slot.isBehindNat && other.slot.isBehindNat);
}

function hasId({ started }: ProcessRecord, id: string): boolean {
  return started?.name.startsWith(id.slice(0, 8)) === true;
}
