/**
 * The epoch of a peer that keeps its identity. Others tell the processes of one peer apart by their epochs, and treat
 * the highest one as the current process. So the last epoch is stored next to the identity, and each start gets a
 * higher one, even if the machine's clock was set back.
 */
import { readFile, rename } from "node:fs/promises";
import type { Address } from "../../protocol/core/model/address.ts";
import type { PeerId } from "../../protocol/core/model/identity.ts";
import { canBeOutdone } from "../../protocol/core/model/record.ts";
import { queryDirectory } from "../net/diagnostics/directory-query.ts";
import { now } from "../net/platform/clock.ts";
import { whenUnlocked } from "../net/platform/file-locks.ts";
import type { Security } from "../net/security/security.ts";
import { writeWhole } from "./whole-file.ts";

/** Timeout for each query. */
const askMs = 1_000;
/** How many of the peers that a seed names are asked too. */
const namedMax = 4;

/** Seeds and peers that may know the last epoch, if it can't be stored. */
export interface EpochWitnesses {
  readonly id: PeerId;
  readonly network: string;
  readonly addresses: readonly Address[];
  readonly signal?: AbortSignal | undefined;
  readonly security?: Security | undefined;
}

/**
 * The epoch for this start: the current time, or one more than the last epoch if that is higher. It is stored in
 * `<identity>.epoch`. If this file can't be read or written, the seeds and peers are asked for the
 * last epoch. They forget it ten minutes after the peer was last there.
 *
 * @param identity - path of the identity file
 */
export async function nextEpoch(identity: string, witnesses: EpochWitnesses): Promise<number> {
  const path = `${identity}.epoch`;
  const stored = await whenUnlocked(() => readFile(path, "utf8")).then(epochIn, ({ code }: NodeJS.ErrnoException) =>
    code === "ENOENT" ? 0 : undefined,
  );
  const witnessed = async (): Promise<number> =>
    Math.max(0, ...(await Promise.all(witnesses.addresses.map((address) => epochAt(address, witnesses)))));
  const epoch = Math.max(now(), (stored ?? (await witnessed())) + 1);
  try {
    await writeWhole(path, `${epoch}\n`, (draft) => rename(draft, path));
    return epoch;
  } catch {
    return stored === undefined ? epoch : Math.max(epoch, (await witnessed()) + 1);
  }
}

function epochIn(text: string): number {
  return /^\d{1,16}\n?$/.test(text) ? credible(Number(text)) : 0;
}

/** Replaces an epoch by 0 if it is so high that other peers would not accept the next one. */
function credible(epoch: number): number {
  return canBeOutdone(now(), epoch + 1) ? epoch : 0;
}

/**
 * This peer's epoch in the member list at an address; 0 if nobody answers there, or the member list does not have it.
 *
 * @param isNamed - whether a seed named this address. Then no further peers are asked
 */
async function epochAt(address: Address, witnesses: EpochWitnesses, isNamed = false): Promise<number> {
  const { id, network, signal, security } = witnesses;
  const pageAfter = (key: string) =>
    queryDirectory({ address, network, timeoutMs: askMs, signal, security, pageAfter: key });
  try {
    // Without its last digit, the id sorts just before the full id, so that page starts at this peer.
    const { entries, isSeed } = await pageAfter(id.slice(0, -1));
    const epoch = entries.find((entry) => entry.id === id)?.epoch ?? 0;
    if (epoch > 0 || !isSeed || isNamed) return credible(epoch);
    // A seed forgets a dead peer at once. The peers that it names remember it longer.
    const named = (await pageAfter("")).entries.filter(({ dialect }) => dialect === "native").slice(0, namedMax);
    return Math.max(0, ...(await Promise.all(named.map((other) => epochAt(other.address, witnesses, true)))));
  } catch {
    return 0;
  }
}
