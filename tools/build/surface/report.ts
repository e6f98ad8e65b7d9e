/**
 * The public surface as a graph of names, and its report as text. Each line has a path, a colon, and the names there:
 * `hearsay PeerOptions listen: host port`.
 */

/** A type, command or schema: the names in it, and where each leads. A union may have one name several times. */
export type Surface = (readonly [name: string, inner: Surface])[];

/** Names that are reachable through public types, but are used only internally. */
const internal = [
  /^hearsay \w+Options wires ./,
  // Events between the core and the API, which `peer.on` does not have.
  /^hearsay PeerEvent type="(answered|direct|entry|publish-failed|published|send-failed|sent|state-known|unanswered)"$/,
  // The protocol's messages have vectors of their own.
  /^hearsay\/sim RunOptions (recheck \(1?\)|\w+ \(1\) message) ./,
];

/** The report of the names that `isListed` selects. A surface with several paths is listed once, under the shortest. */
export function reportOf(root: Surface, isListed: (name: string) => boolean = () => true): string {
  const paths = new Map(root.map(([name, inner]) => [inner, name]));
  const lines = new Set<string>();
  for (const [surface, path] of paths) {
    const sorted = surface
      .filter(([name]) => !internal.some((pattern) => pattern.test(`${path} ${name}`)))
      .toSorted(([a], [b]) => Number(a > b) - Number(a < b));
    const listed = [...new Set(sorted.map(([name]) => name))].filter(isListed);
    if (listed.length > 0) lines.add(`${path}: ${listed.join(" ")}\n`);
    for (const [name, inner] of sorted) if (!paths.has(inner)) paths.set(inner, `${path} ${name}`);
  }
  return [...lines].sort().join("");
}

/** The listed names of a report that the surface lacks, as paths. The members of a missing type are left out. */
export function missingFrom(root: Surface, report: string): string[] {
  const missing = new Set<string>();
  for (const line of report.trim().split(/\r?\n/)) {
    const [path, names] = line.split(": ") as [string, string];
    for (const last of names.split(" ")) {
      const steps = [...path.split(" "), last];
      let reached = [root];
      const end = steps.findIndex((step) => {
        reached = reached.flat().flatMap(([name, inner]) => (name === step ? [inner] : []));
        return reached.length === 0;
      });
      if (end === steps.length - 1) missing.add(steps.join(" "));
    }
  }
  return [...missing];
}

/** Turns a literal value into a name. It has no spaces, because those separate names in the report. */
export function literal(value: unknown): string {
  return JSON.stringify(value).replaceAll(" ", "%20");
}
