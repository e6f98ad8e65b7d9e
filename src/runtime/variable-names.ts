/** The names of the environment variables that Hearsay reads, and of those that resemble them. */
import { nearestName } from "../peer/api/options/nearest-name.ts";

/** The prefix of all of Hearsay's variables. */
export const variablePrefix = "HEARSAY_";

/** The variables that describe a service. */
export const settingVariables: readonly string[] = [
  ...["DATA_DIR", "SEEDS", "PEERS", "LISTEN", "ADVERTISE", "NETWORK", "SERVICE", "STABLE_NAME", "MAX_PAUSE_MS"],
  ...["ZONE", "TLS_CERT", "TLS_KEY", "TLS_CA"],
  ...["SECRET", "HTTP_TOKEN", "METRICS_TOKEN", "REDIS_PASSWORD"].flatMap((name) => [name, `${name}_FILE`]),
].map((name) => variablePrefix + name);

/** All variables that Hearsay reads. */
export const knownVariables: readonly string[] = [...settingVariables, "HEARSAY_DEBUG"];

/**
 * The environment variables that Hearsay does not read. Those that describe a service, such as its address or its name,
 * are left out. Kubernetes and applications name them after the service, so they may have our prefix.
 */
export function unknownVariables(): string[] {
  return Object.entries(process.env).flatMap(([name, value = ""]) => {
    const describesService = /^(?:tcp|udp):\/\//.test(value) || /_SERVICE_|_PORT_\d+_/.test(name);
    // Windows ignores the case of a name.
    const isKnown = knownVariables.includes(process.platform === "win32" ? name.toUpperCase() : name);
    return value === "" || describesService || isKnown ? [] : name;
  });
}

/**
 * Whether a name differs from a known one only in its case and a letter or two. A setting of four letters may differ in
 * one, because two edits turn ZONE into many ordinary words, such as ROLE.
 */
export function isMistyped(name: string, known: string): boolean {
  return nearestName(name, [known], known.length - variablePrefix.length > 4 ? 2 : 1) !== undefined;
}

/** The known variable that a name resembles. */
export function closestVariable(given: string): string | undefined {
  const name = given.toUpperCase();
  // Each start checks all variables, which may be thousands. Two typos leave one of these three parts intact.
  if (!/HEA|RSA|Y_/.test(name.slice(0, variablePrefix.length + 2))) return undefined;
  const nearest = nearestName(
    name,
    knownVariables.filter((one) => isMistyped(name, one)),
  );
  if (nearest !== undefined || !name.startsWith(variablePrefix)) return nearest;
  const rest = name.slice(variablePrefix.length);
  if (rest === "PORT" || rest === "HOST") return "HEARSAY_LISTEN";
  if (/^DATA(?:_PATH|_FOLDER|_DIRECTORY)?$/.test(rest)) return "HEARSAY_DATA_DIR";
  return knownVariables.find((one) => name.startsWith(`${one}_`) || one.endsWith(`_${rest}`));
}
