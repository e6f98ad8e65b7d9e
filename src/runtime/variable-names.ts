/** The names of the environment variables that Hearsay reads, and of those that resemble them. */
import { distance } from "fastest-levenshtein";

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

/** Maximum edit distance for a suggestion. At three, the short names would match each other. */
const distanceMax = 2;
/** A setting with up to this many letters is within {@link distanceMax} of many ordinary words, as ZONE is of ROLE. */
const shortSettingMax = 2 * distanceMax;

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

/** Whether a name differs from a known one only in its case and a letter or two. */
export function isMistyped(name: string, known: string): boolean {
  const upper = name.toUpperCase();
  if (distance(upper, known) > distanceMax) return false;
  const setting = known.slice(variablePrefix.length);
  return setting.length > shortSettingMax || endsWithSlipOf(upper, setting);
}

/**
 * Whether a name ends with this word, apart from one wrong letter or two swapped ones. The word's initial must be there,
 * because another one usually makes another word, such as DONE.
 */
function endsWithSlipOf(name: string, word: string): boolean {
  const letters = (text: string): string => [...text].sort().join("");
  const endings = [-1, 0, 1].map((more) => name.slice(-(word.length + more)));
  return endings.some((one) => one.includes(word[0]!) && (distance(one, word) <= 1 || letters(one) === letters(word)));
}

/** The known variable that a name resembles. */
export function closestVariable(given: string): string | undefined {
  const name = given.toUpperCase();
  // Each start checks all variables, which may be thousands. Two typos leave one of these three parts intact.
  if (!/HEA|RSA|Y_/.test(name.slice(0, variablePrefix.length + distanceMax))) return undefined;
  const [nearest] = knownVariables
    .filter((one) => isMistyped(name, one))
    .sort((one, other) => distance(name, one) - distance(name, other));
  if (nearest !== undefined || !name.startsWith(variablePrefix)) return nearest;
  const rest = name.slice(variablePrefix.length);
  if (rest === "PORT" || rest === "HOST") return "HEARSAY_LISTEN";
  if (/^DATA(?:_PATH|_FOLDER|_DIRECTORY)?$/.test(rest)) return "HEARSAY_DATA_DIR";
  return knownVariables.find((one) => name.startsWith(`${one}_`) || one.endsWith(`_${rest}`));
}
