/** Warns of retired and unknown tunables. The core accepts them, but can't print anything. */
import { type PeerConfig, type PeerTuning, peerConfig } from "../../core/config.js";
import { renamedTunables, retiredOfPeer } from "../../core/retired-tunables.js";
import { warnOnce } from "./process-warning.js";

/** Like {@link peerConfig}, but also emits one deprecation warning that lists the retired tunables in `tuning`. */
export function userConfig(tuning: PeerTuning = {}): PeerConfig {
  const config = peerConfig(tuning);
  // Spreading drops the non-enumerable retired sections of `peerDefaults`, so passing the defaults causes no warning.
  const given = { ...tuning };
  const retired = Object.entries(retiredOfPeer).flatMap(([part, names]) =>
    namesIn(given[part as keyof typeof retiredOfPeer])
      .filter((name) => Object.hasOwn(names, name))
      .map((name) => `${part}.${name}`),
  );
  warnOfRetired("peer", retired);
  return config;
}

/** Warns of settings that have no effect. Unknown names go to `onWarning`, or else become a process warning. */
export function warnOfTunables(
  program: "seed" | "classic peer",
  options: { readonly config?: object; readonly onWarning?: ((line: string) => void) | undefined },
  current: object,
  retired: object,
): void {
  const others = namesIn(options.config).filter((name) => !Object.hasOwn(current, name));
  warnOfRetired(
    program,
    others.filter((name) => Object.hasOwn(retired, name)),
  );
  const unknown = others.filter((name) => !Object.hasOwn(retired, name));
  if (unknown.length === 0) return;
  const line = `unknown tunables of a ${program} are ignored: ${listOf(unknown)}; there are ${Object.keys(current).join(", ")}`;
  if (options.onWarning === undefined) warnOnce(line, "HearsayWarning", "HEARSAY_UNKNOWN_TUNABLE");
  else options.onWarning(line);
}

function warnOfRetired(program: string, names: readonly string[]): void {
  if (names.length === 0) return;
  const successors = new Map(renamedTunables.map(({ from, to }) => [from.join("."), to.join(".")]));
  const steps = names
    .filter((name) => successors.has(name))
    .map((name) => `config.${name} is now config.${successors.get(name)}`);
  const ignored = names.filter((name) => !successors.has(name));
  if (ignored.length > 0) steps.push(`${listOf(ignored)} ${ignored.length === 1 ? "has" : "have"} no effect`);
  warnOnce(
    `deprecated tunables of a Hearsay ${program}: ${steps.join("; ")}`,
    "DeprecationWarning",
    "HEARSAY_RETIRED_TUNABLE",
  );
}

function namesIn(settings: object | undefined): string[] {
  return Object.entries(settings ?? {}).flatMap(([name, value]) => (value === undefined ? [] : [name]));
}

function listOf(names: readonly string[]): string {
  return names.map((name) => `config.${name}`).join(", ");
}
