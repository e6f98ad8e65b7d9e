/** The kinds of traffic, as a role for each process. */
import type { Topology } from "../systems/adapter.ts";

/** What one process does. */
export interface Role {
  /** The topic that it subscribes to. */
  readonly reads?: string;
  /** The topic that it publishes on. */
  readonly writes?: string;
  /**
   * A number means messages per second, at random times. `awaited` waits for each acknowledgement, and `full` sends as
   * fast as subscribers read.
   */
  readonly pace?: number | "awaited" | "full";
  /** Whether it makes requests instead of publishing. */
  readonly calls?: boolean;
  readonly responds?: boolean;
  readonly bytes?: number;
  /** How long it blocks its event loop, about once a second. */
  readonly blocksMs?: number;
}

const reader = { reads: "all" };
const both = { reads: "all", writes: "all" };

const loads = {
  // Warm this up for at least 25 s, because V8 compacts its heap once after startup.
  idle: () => reader,
  calm: (_place, peers) => ({ ...both, pace: 40 / peers }),
  // Deliveries a second stay about the same in a network of any size.
  chat: (_place, peers) => ({ ...both, pace: 3_200 / peers ** 2 }),
  pairs: (place, peers) => ({ reads: `t${place}`, writes: `t${(place + 1) % peers}`, pace: 800 / peers }),
  bystander: (place) => [{ writes: "big", pace: 500, bytes: 8_192 }, { reads: "big" }][place] ?? {},
  busy: (place, peers) => (place % 4 === 1 ? { blocksMs: 200 } : { ...both, pace: 80 / peers }),
  request: (place, peers) => (place % 2 === 1 ? { responds: true } : { calls: true, pace: 200 / Math.ceil(peers / 2) }),
  large: (place) => [{ writes: "all", pace: 50, bytes: 262_144 }, reader][place] ?? {},
  // With NATS, the publisher awaits a flush.
  awaited: (place) => (place === 0 ? { writes: "all", pace: "awaited" } : reader),
  "full-one": (place) => (place === 0 ? { writes: "all", pace: "full" } : reader),
  "full-all": () => ({ ...both, pace: "full" }),
} satisfies Record<string, (place: number, peers: number) => Role>;

/** The name of a kind of traffic. */
export type LoadName = keyof typeof loads;
/** All kinds of traffic. */
export const loadNames = Object.keys(loads) as LoadName[];

/** Changes to a load. */
export interface Variation {
  /** Replaces the size of payloads. */
  readonly bytes?: number;
  /** At full speed: how many messages a publisher may be ahead of its slowest subscriber. */
  readonly window?: number;
}

/** A role with all that its worker needs. */
export interface AssignedRole extends Omit<Role, "bytes">, Required<Variation> {
  /** The indexes of the other processes that subscribe to what this one publishes. */
  readonly readers: readonly number[];
}

/** The role of each process in a named load. */
export function rolesOf(load: LoadName, peers: number, variation: Variation = {}): AssignedRole[] {
  return assign(
    Array.from({ length: peers }, (_role, place): Role => loads[load](place, peers)),
    variation,
  );
}

/** Completes roles. All get the same payload size. */
function assign(roles: readonly Role[], variation: Variation = {}): AssignedRole[] {
  const { bytes = roles.find((role) => role.bytes)?.bytes ?? 256, window = 4_096 } = variation;
  return roles.map((role, place) => {
    const readers = roles.flatMap(({ reads }, other) =>
      other !== place && reads !== undefined && reads === role.writes ? [other] : [],
    );
    return { ...role, bytes, window, readers };
  });
}

/** Multiplies the rates of the roles that have one. */
export function atRate(roles: readonly AssignedRole[], factor: number): AssignedRole[] {
  return roles.map((role) => (typeof role.pace === "number" ? { ...role, pace: role.pace * factor } : role));
}

/** What an adapter must know about the roles. */
export function topologyOf(roles: readonly AssignedRole[]): Topology {
  return {
    reads: roles.map(({ reads }) => (reads === undefined ? [] : [reads])),
    responders: roles.flatMap(({ responds }, place) => (responds ? [place] : [])),
    payloadBytes: roles[0]!.bytes,
  };
}
