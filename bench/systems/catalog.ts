/**
 * The systems that can be measured, and which of them give the same guarantee.
 *
 * The brokers have TLS, and one client per process. `jetstream` is one server with a 64 MiB stream in memory, and an
 * ordered consumer per subscriber. `mesh` is a TLS connection from each publisher to each subscriber, without retention
 * or repair. With `unretained`, as with `nats`, a publisher does not receive its own messages.
 *
 * To add a system, implement `adapter.ts`, and list it here and in `setup.ts`. Adapters that need packages are in
 * `bench/rivals/`.
 */

/** An adapter with its settings. */
export interface System {
  readonly adapter: "hearsay" | "jetstream" | "nats" | "redis" | "mesh";
  /** Hearsay: runs without a secret. */
  readonly isPlain?: boolean;
  /** Hearsay: the folder of another build. */
  readonly build?: string;
  /** Hearsay: builds the last release from Git's history. */
  readonly isRelease?: boolean;
  /** Hearsay: further options of `createPeer`. */
  readonly peer?: object;
  /** Hearsay: the options of `publish`. */
  readonly publish?: { readonly retain: boolean };
  /** NATS: further options of `connect`. */
  readonly connection?: object;
}

/** Systems by the names that results show. */
export type Systems = Readonly<Record<string, System>>;

/** The systems that most benchmarks choose from. All but `plain` are encrypted. */
export const catalog = {
  hearsay: { adapter: "hearsay" },
  unretained: { adapter: "hearsay", publish: { retain: false } },
  trees: { adapter: "hearsay", peer: { config: { broadcast: { straightPeersMax: 0 } } } },
  straight: { adapter: "hearsay", peer: { config: { broadcast: { straightPeersMax: 10_000 } } } },
  release: { adapter: "hearsay", isRelease: true },
  plain: { adapter: "hearsay", isPlain: true },
  jetstream: { adapter: "jetstream" },
  nats: { adapter: "nats" },
  redis: { adapter: "redis" },
  mesh: { adapter: "mesh" },
} as const satisfies Systems;

/** The systems that pass a test, in their order. */
export function select(systems: Systems, isWanted: (name: string, system: System) => boolean): Systems {
  return Object.fromEntries(Object.entries(systems).filter(([name, system]) => isWanted(name, system)));
}

/** Whether this is a variant of the current checkout. */
export function isOwn({ adapter, build, isRelease }: System): boolean {
  return adapter === "hearsay" && build === undefined && !isRelease;
}

/** Whether the adapter needs the packages of `bench/rivals`. */
export function isThirdParty({ adapter }: System): boolean {
  return !["hearsay", "mesh"].includes(adapter);
}

/** Whether the adapter has `request`. */
export function hasRequests({ adapter }: System): boolean {
  return ["hearsay", "nats", "mesh"].includes(adapter);
}

/** The name under which the baseline runs a variant. */
export function baselineNameOf(name: string): string {
  return `${name}@baseline`;
}

/** Runs each variant of the current checkout from another build too. That build replaces the last release. */
export function withBaseline(systems: Systems, build: string): Systems {
  const all: Record<string, System> = {};
  for (const [name, system] of Object.entries(systems)) {
    if (system.isRelease) all[baselineNameOf("hearsay")] = { ...catalog.hearsay, build };
    else all[name] = system;
    if (isOwn(system)) all[baselineNameOf(name)] = { ...system, build };
  }
  return all;
}

/** The NATS client captures a stack trace for each request and JetStream publish, which would limit its throughput. */
export function withoutStackTraces(systems: Systems): Systems {
  const all = { ...systems };
  for (const [name, system] of Object.entries(systems)) {
    if (["nats", "jetstream"].includes(system.adapter)) all[name] = { ...system, connection: { noAsyncTraces: true } };
  }
  return all;
}

/** The name of the broker with the same guarantee and encryption as a variant of Hearsay, if it is among the systems. */
export function rivalOf(ours: System, isRequest: boolean, systems: Systems): string | undefined {
  if (ours.adapter !== "hearsay") return undefined;
  const wanted = isRequest || ours.publish?.retain === false ? "nats" : "jetstream";
  return Object.keys(
    select(systems, (_name, { adapter, isPlain }) => adapter === wanted && !isPlain === !ours.isPlain),
  )[0];
}
