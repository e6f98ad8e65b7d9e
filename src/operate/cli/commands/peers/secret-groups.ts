/** Counts which secrets the peers of a member list have. It shows the progress while a network changes its secret. */
import type { Address } from "../../../../protocol/core/model/address.ts";
import type { DirectoryEntry } from "../../../../protocol/core/model/message.ts";

/** Peers that accept the same secrets, in the same order. */
export interface SecretGroup {
  /** Fingerprints from the peers' records, with the secret in use first. Empty without a secret. */
  readonly secrets: readonly string[];
  /** Number of peers with these secrets. */
  readonly peers: number;
  /** Number of running native peers in all groups together. */
  readonly of: number;
  /** The addresses of the first few peers in this group. Empty for the largest group. */
  readonly addresses: readonly Address[];
}

/** Maximum number of groups to print. A network that is changing its secret has two or three. */
const listsMax = 8;
const addressesMax = 5;

/** The groups, largest first. Empty if no peer has a secret. */
export function secretGroups(entries: readonly DirectoryEntry[]): SecretGroup[] {
  const present = entries.filter(
    ({ dialect, status }) => dialect === "native" && (status === "alive" || status === "suspect"),
  );
  if (present.every(({ secrets }) => secrets.length === 0)) return [];
  const holders = new Map<string, DirectoryEntry[]>();
  for (const entry of present) {
    const key = entry.secrets.join();
    holders.getOrInsertComputed(key, () => []).push(entry);
  }
  return [...holders.values()]
    .sort((a, b) => b.length - a.length)
    .slice(0, listsMax)
    .map((same, place) => ({
      secrets: same[0]!.secrets,
      peers: same.length,
      of: present.length,
      addresses: place === 0 ? [] : same.slice(0, addressesMax).map(({ address }) => address),
    }));
}

/** The text of a group, such as `fingerprints: 3f9c1a2b, 77aa01ff at 38 of 40 peers`. */
export function secretsLine({ secrets, peers, of, addresses }: SecretGroup): string {
  const where = peers < of ? `${peers} of ${of} peers` : of === 1 ? "the only peer" : `all ${of} peers`;
  const more = peers > addresses.length ? ` and ${peers - addresses.length} more` : "";
  const names = addresses.length === 0 ? "" : `: ${addresses.join(", ")}${more}`;
  return `fingerprints: ${secrets.join(", ") || "none"} at ${where}${names}`;
}
