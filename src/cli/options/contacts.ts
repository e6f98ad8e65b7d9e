/** Reads the seeds and peers that a command joins through, from options, variables and `config.txt`. */
import { existsSync } from "node:fs";
import type { Address } from "../../core/model/address.js";
import { environment } from "../../runtime/environment.js";
import { usageFailure } from "../failure.js";

/** Options that name seeds and peers. */
export interface ContactOptions {
  /** File with a list of seeds. Default: `config.txt`, if it exists and no seed or peer is named. */
  readonly config?: string;
  readonly seed?: readonly Address[];
  readonly peer?: readonly Address[];
}

/** Addresses to join through. */
export interface Contacts {
  readonly seeds: readonly Address[];
  readonly peers: readonly Address[];
}

const usualConfig = "config.txt";

/**
 * Reads the options, and the environment variables for options that are not given.
 *
 * @throws {@link SeedsFileError} if the list of seeds can't be used; HearsayError `bad-option` if a variable is invalid
 */
export async function readContacts(options: ContactOptions): Promise<Contacts> {
  const { config, seed, peer } = options;
  const seeds = seed ?? (config === undefined ? environment.seeds : undefined);
  const peers = peer ?? environment.peers;
  const path = config ?? impliedConfig(options);
  // Imported lazily: `--help` loads this file, and whatever it shares with the library is bundled into `hearsay/sim`.
  const { readSeedsFile } = await import("../../storage/seeds-file.js");
  const listed = path === undefined ? [] : await readSeedsFile(path);
  return { seeds: [...new Set([...listed, ...(seeds ?? [])])], peers: peers ?? [] };
}

/** `config.txt`, if it exists and no option or variable names a seed, a peer or another file. */
export function impliedConfig({ config, seed, peer }: ContactOptions): string | undefined {
  const named = config ?? seed ?? peer ?? environment.seeds ?? environment.peers;
  return named === undefined && existsSync(usualConfig) ? usualConfig : undefined;
}

/** Like {@link readContacts}, but throws a {@link Failure} if no seed or peer is named. */
export async function readSomeContacts(options: ContactOptions): Promise<Contacts> {
  const contacts = await readContacts(options);
  if (contacts.seeds.length + contacts.peers.length > 0) return contacts;
  throw usageFailure(
    `no seed or peer is given, and there is no ${usualConfig} here: use --seed ip:port, --peer ip:port, --config, or the variable HEARSAY_SEEDS`,
  );
}

/** The first three addresses, and the number of the others. */
export function contactsText({ seeds, peers }: Contacts): string {
  const all = [...seeds, ...peers];
  const shown = all.slice(0, 3).join(", ");
  return all.length > 3 ? `${shown} and ${all.length - 3} more` : shown;
}
