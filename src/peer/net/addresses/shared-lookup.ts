/**
 * Resolves names, with at most one pending lookup for each name.
 *
 * A lookup can't be canceled, and occupies one of the process's few resolver threads. While DNS does not answer, each
 * repeated dial would queue another lookup ahead of the application's own lookups.
 */
import { type LookupAddress, type LookupOptions, lookup } from "node:dns";
import type { LookupFunction } from "node:net";
import { netDenial } from "../platform/permissions.ts";
import { inLane } from "./lookup-lanes.ts";

/** Pending lookups, shared by all peers in the process. Results are not cached, so the next dial resolves again. */
const underWay = new Map<string, Promise<readonly LookupAddress[]>>();

/** All addresses of a name. Rejects with the resolver's error. */
export function lookupAll(
  name: string,
  { family = 0, hints = 0 }: LookupOptions = {},
): Promise<readonly LookupAddress[]> {
  const key = `${name.toLowerCase()} ${family} ${hints}`;
  let answer = underWay.get(key);
  if (answer === undefined) {
    const lookUp = (): Promise<LookupAddress[]> =>
      new Promise((resolve, reject) => {
        lookup(name, { family, hints, all: true }, (error, all) => (error ? reject(error) : resolve(all)));
      });
    answer = inLane(name.toLowerCase(), lookUp).finally(() => underWay.delete(key));
    underWay.set(key, answer);
  }
  return answer;
}

/**
 * A `lookup` for `socket.connect` that uses {@link lookupAll}.
 *
 * @param port - the port that the socket dials
 * @param choose - picks the addresses to dial, in their order. It returns at least one, or throws
 */
export function sharedLookup(
  port: number,
  choose: (all: readonly LookupAddress[], name: string) => LookupAddress[] = (all) => [...all],
): LookupFunction {
  return (name, options, callback) => {
    lookupAll(name, options)
      .then((all) => permitted(choose(all, name), port))
      .then(
        (chosen) => (options.all ? callback(null, chosen) : callback(null, chosen[0]!.address, chosen[0]!.family)),
        (error: NodeJS.ErrnoException) => callback(error, ""),
      );
  };
}

/** The addresses that the runtime lets this process dial. Throws if there is none. */
function permitted(all: readonly LookupAddress[], port: number): LookupAddress[] {
  const denials = all.map(({ address }) => netDenial(address, port, "required"));
  if (denials.length > 0 && !denials.includes(undefined)) throw denials[0];
  return all.filter((_, index) => denials[index] === undefined);
}
