/** Reads from an endpoint what `hearsay top` shows. */
import type {
  CountersAnswer,
  DirectoryAnswer,
  NeighborsAnswer,
  NetworkAnswer,
  RegistrationsAnswer,
  SelfAnswer,
} from "../../../http/schemas.ts";
import type { Remote } from "./remote.ts";

/** The state of an endpoint at one moment. Fields that its kind does not have are undefined. */
export interface Snapshot {
  readonly self: SelfAnswer;
  readonly counters: CountersAnswer;
  /** Increase of each counter per second since the last snapshot. Empty in the first one. */
  readonly rates: Readonly<Record<string, number>>;
  readonly directory?: DirectoryAnswer;
  readonly neighbors?: NeighborsAnswer;
  readonly registrations?: RegistrationsAnswer;
  readonly network?: NetworkAnswer;
}

/** The counters whose rates are computed. */
const paced = ["delivered", "published", "duplicates", "gaps", "happened", "registrations", "removals"] as const;

/** Reads the endpoint's state, and computes the rates since `before`. Throws like {@link Remote.get}. */
export async function takeSnapshot(remote: Remote, before: Snapshot | undefined): Promise<Snapshot> {
  const [self, counters] = await Promise.all([
    remote.get<SelfAnswer>("api/v1/self"),
    remote.get<CountersAnswer>("api/v1/counters"),
  ]);
  const rates = ratesOf(counters, before?.counters);
  const base = { self, counters, rates };
  switch (self.kind) {
    case "peer": {
      const [directory, neighbors] = await Promise.all([
        remote.get<DirectoryAnswer>("api/v1/directory?limit=200"),
        remote.get<NeighborsAnswer>("api/v1/neighbors"),
      ]);
      return { ...base, directory, neighbors };
    }
    case "seed":
      return { ...base, registrations: await remote.get<RegistrationsAnswer>("api/v1/registrations?limit=200") };
    case "network":
      return { ...base, network: await remote.get<NetworkAnswer>("api/v1/network?messages=0") };
  }
}

/** The increase of each counter per second. */
export function ratesOf(counters: CountersAnswer, before: CountersAnswer | undefined): Record<string, number> {
  const rates: Record<string, number> = {};
  if (before === undefined || counters.at <= before.at) return rates;
  const counts = counters as unknown as Readonly<Record<string, number | undefined>>;
  const earlier = before as unknown as Readonly<Record<string, number | undefined>>;
  for (const name of paced) {
    const [now, then] = [counts[name], earlier[name]];
    if (now !== undefined && then !== undefined)
      rates[name] = (1_000 * Math.max(0, now - then)) / (counters.at - before.at);
  }
  return rates;
}
