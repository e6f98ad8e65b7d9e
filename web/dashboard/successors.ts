/**
 * Finds the dead peers that a new process has replaced. They stay in the member list, but are no reason for alarm.
 *
 * A restarted process usually has a new id, and often a new port. So it counts as a successor if it has started after
 * the other was lost, and has the same identity as far as one is known: its address, its stable name, its `name` tag,
 * or else its machine and its tags. Several processes can share most of these, so each replaces only one peer.
 */
import type { DirectoryEntryAnswer, OverviewAnswer } from "../../src/operate/http/schemas.ts";
import { shortIdOf } from "./incidents.ts";

type Entry = Pick<
  DirectoryEntryAnswer,
  "id" | "name" | "address" | "status" | "epoch" | "since" | "tags" | "isObserver" | "stableName"
>;

/** A crashed process can be running again before it is declared dead, so its suspicion counts if it is this recent. */
const suspicionMaxMs = 30_000;

/** The successor of each dead peer that has one, by the dead peer's id. A successor may have ended in turn. */
export function successorsOf<One extends Entry>(
  entries: readonly One[],
  overview?: Pick<OverviewAnswer, "peers" | "changes">,
): ReadonlyMap<string, One> {
  const successors = new Map<string, One>();
  // The peers of a local network are never restarted.
  const members = entries.filter(({ id, name, isObserver }) => id !== null && name === null && !isObserver);
  const dead = members.filter(({ status }) => status === "dead").sort((a, b) => b.since - a.since);
  if (dead.length === 0) return successors;
  members.sort((a, b) => a.epoch - b.epoch);
  const taken = new Set<One>();
  const match = (lost: readonly One[], keyOf: (one: One) => string, earliestOf: (one: One) => number) => {
    const alike = Map.groupBy(members, keyOf);
    for (const one of lost) {
      const earliest = Math.max(one.epoch + 1, earliestOf(one));
      const next = alike.get(keyOf(one))!.find((other) => other.epoch >= earliest && !taken.has(other));
      if (next === undefined) continue;
      successors.set(one.id!, next);
      taken.add(next);
    }
  };
  // Two processes can't listen at one address at the same time.
  match(
    dead,
    ({ address }) => address,
    () => 0,
  );
  // A process whose port is open is only frozen, and a new one runs beside it.
  const frozen = new Set(overview?.peers.flatMap(({ id, port }) => (port === "open" ? id : [])));
  const suspicions = overview?.changes.filter(({ type }) => type === "suspect") ?? [];
  const suspectedAt = new Map(suspicions.map(({ peer, at }) => [peer, at]));
  const lostAt = ({ id, since }: One) => {
    const at = suspectedAt.get(shortIdOf(id!)) ?? since;
    return since - at < suspicionMaxMs ? Math.min(at, since) : since;
  };
  match(
    dead.filter(({ id }) => !successors.has(id!) && !frozen.has(id!)),
    identityOf,
    lostAt,
  );
  return successors;
}

function identityOf({ address, stableName, tags }: Entry): string {
  if (stableName !== undefined) return JSON.stringify({ stableName });
  if (Object.hasOwn(tags, "name")) return JSON.stringify({ name: tags.name });
  return JSON.stringify([address.slice(0, address.lastIndexOf(":")), Object.entries(tags).sort()]);
}
