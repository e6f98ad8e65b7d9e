/** Reads the seeds and peers that a command joins through, from options, variables and `config.txt`. */
import { existsSync, statSync } from "node:fs";
import { isVisibleFile } from "../../../peer/net/platform/permissions.ts";
import type { Address } from "../../../protocol/core/model/address.ts";
import { environment } from "../../../runtime/environment.ts";
import type { Placeholder } from "../../../runtime/placeholder.ts";
import { usageFailure } from "../failure.ts";

/** Options that name seeds and peers. */
export interface ContactOptions {
  /** File with a list of seeds. Default: `config.txt`, if it exists and no seed or peer is named. */
  readonly config?: string;
  readonly seed?: readonly Address[];
  readonly peer?: readonly Address[];
  readonly dataDir?: string;
}

/** Addresses to join through. */
export interface Contacts {
  readonly seeds: readonly Address[];
  readonly peers: readonly Address[];
  /** The processes of this data directory are contacts too. */
  readonly dataDir?: string;
}

/** Where a visitor joins. */
export interface VisitorContacts extends Contacts {
  /** The network that the queue files in a folder name, unless the user has named one. */
  readonly network?: string | undefined;
  /** Keeps the directory's first processes waiting until the visitor has joined them. */
  readonly placeholder?: Placeholder | undefined;
}

/** What a command does in a data directory. `add` and `import` also work in an empty folder. */
export type DirectoryUse = "read" | "change" | "add" | "import";

const usualConfig = "config.txt";

/**
 * Reads the options, and the environment variables for options that are not given.
 *
 * @throws {@link SeedsFileError} if the list of seeds can't be used; HearsayError `bad-option` if a variable is invalid
 */
export async function readContacts(options: ContactOptions): Promise<Contacts> {
  const { dataDir = environment.dataDir } = options;
  return { ...(await addressesOf(options, impliedConfig(options))), ...(dataDir !== undefined && { dataDir }) };
}

/** Whether there is a seed or a peer. */
export function hasAddresses({ seeds, peers }: Contacts): boolean {
  return seeds.length + peers.length > 0;
}

async function addressesOf({ config, seed, peer }: ContactOptions, implied: string | undefined): Promise<Contacts> {
  const seeds = seed ?? (config === undefined ? environment.seeds : undefined);
  const peers = peer ?? environment.peers;
  const path = config ?? implied;
  // Imported lazily: `--help` loads this file, and whatever it shares with the library is bundled into `hearsay/sim`.
  const { readSeedsFile } = await import("../../../peer/storage/seeds-file.ts");
  const listed = path === undefined ? [] : await readSeedsFile(path);
  return {
    seeds: [...new Set([...listed, ...(seeds ?? [])])],
    peers: peers ?? [],
  };
}

/** `config.txt`, if it exists and no option or variable names a seed, a peer, a data directory or another file. */
export function impliedConfig(options: ContactOptions): string | undefined {
  return (options.dataDir ?? environment.dataDir) === undefined ? defaultConfig(options) : undefined;
}

/** Like {@link impliedConfig}, whether or not there is a data directory. */
export function defaultConfig({ config, seed, peer }: ContactOptions): string | undefined {
  const named = config ?? seed ?? peer ?? environment.seeds ?? environment.peers;
  return named === undefined && isVisibleFile(usualConfig) ? usualConfig : undefined;
}

/** `config.txt`, if it exists and a classic peer would read it. Such a peer has no data directory and no `peers`. */
export function classicConfig(): string | undefined {
  return environment.seeds === undefined && isVisibleFile(usualConfig) ? usualConfig : undefined;
}

/**
 * Like {@link readContacts}, but throws a {@link Failure} if no seed, peer or data directory is named.
 *
 * @param use - only an import may name a missing data directory. For other commands, that is probably a typo
 */
export async function readSomeContacts(options: ContactOptions, use?: DirectoryUse): Promise<Contacts> {
  const contacts = await readContacts(options);
  if (contacts.dataDir !== undefined && use !== "import") mustBeDataDirectory(contacts.dataDir, use);
  if (contacts.dataDir !== undefined || hasAddresses(contacts)) return contacts;
  throw usageFailure(
    `no seed or peer is given, and there is no ${usualConfig} here: use --data-dir, --seed ip:port, --peer ip:port, --config, or the variable HEARSAY_SEEDS`,
  );
}

/** @throws Failure if there is no folder at this path */
export function mustBeDataDirectory(path: string, use?: DirectoryUse): void {
  if (existsSync(path) && statSync(path).isDirectory()) return;
  const step = use === "add" ? ": check the path, or create the directory with mkdir -m 700" : "";
  throw usageFailure(`there is no data directory ${path}${step}`);
}

/** Names the first three contacts, and counts the others. */
export function contactsText({ seeds, peers, dataDir }: Contacts): string {
  const all = [...(dataDir === undefined ? [] : [dataDir]), ...seeds, ...peers];
  const shown = all.slice(0, 3).join(", ");
  return all.length > 3 ? `${shown} and ${all.length - 3} more` : shown;
}
