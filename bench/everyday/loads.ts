/** The kinds of traffic, as a role for each process. */

/** What one process does. */
export interface Role {
  /** The topic that it subscribes to. */
  readonly reads?: string;
  /** The topic that it publishes on. */
  readonly writes?: string;
  /** Messages a second, at random moments; or each after the last is acknowledged; or as many as readers take. */
  readonly pace?: number | "awaited" | "full";
  readonly bytes?: number;
  /** How long it blocks its event loop, about once a second. */
  readonly blocksMs?: number;
}

const reader = { reads: "all" };
const both = { reads: "all", writes: "all" };

const loads = {
  idle: () => reader,
  calm: (_place, peers) => ({ ...both, pace: 40 / peers }),
  // Deliveries a second stay about the same in a network of any size.
  chat: (_place, peers) => ({ ...both, pace: 3_200 / peers ** 2 }),
  pairs: (place, peers) => ({ reads: `t${place}`, writes: `t${(place + 1) % peers}`, pace: 800 / peers }),
  bystander: (place) => [{ writes: "big", pace: 500, bytes: 8_192 }, { reads: "big" }][place] ?? {},
  busy: (place, peers) => (place % 4 === 1 ? { blocksMs: 200 } : { ...both, pace: 80 / peers }),
  awaited: (place) => (place === 0 ? { writes: "all", pace: "awaited" } : reader),
  "full-one": (place) => (place === 0 ? { writes: "all", pace: "full" } : reader),
  "full-all": () => ({ ...both, pace: "full" }),
} satisfies Record<string, (place: number, peers: number) => Role>;

export type LoadName = keyof typeof loads;
export const loadNames = Object.keys(loads) as LoadName[];

/** Changes to all loads. */
export interface Variation {
  /** Replaces the size of payloads. */
  readonly bytes?: number | undefined;
  /** Scales the rates that loads have. */
  readonly ratePercent: number;
}

/** The role of each process, with the places of the others that read what it writes. */
export function rolesOf(load: LoadName, peers: number, { bytes, ratePercent }: Variation) {
  const roles = Array.from({ length: peers }, (_role, place): Role => loads[load](place, peers));
  return roles.map((role, place) => ({
    ...role,
    bytes: bytes ?? role.bytes ?? 256,
    pace: typeof role.pace === "number" ? (role.pace * ratePercent) / 100 : role.pace,
    readers: roles.flatMap(({ reads }, other) =>
      other !== place && reads !== undefined && reads === role.writes ? [other] : [],
    ),
  }));
}
