/** A message names at most this many jobs, because thousands may be affected. */
const namesMax = 5;

/** Lists the IDs or keys of jobs in a message. */
export function jobNamesText(names: readonly string[]): string {
  return names.slice(0, namesMax).join(", ") + (names.length > namesMax ? " and others" : "");
}
