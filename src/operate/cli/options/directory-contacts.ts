/** Finds the processes of a data directory for commands that only ask them, and don't join the directory. */

import { onSharedNetwork } from "../../../peer/net/addresses/shared-network.ts";
import { hasCredentials } from "../../../peer/net/security/options.ts";
import { areInsecure } from "../../../peer/storage/data-directory/entries.ts";
import { directoryError, layoutOf, networkOfDirectory } from "../../../peer/storage/data-directory/layout.ts";
import { ProcessList } from "../../../peer/storage/data-directory/processes.ts";
import { isLoopback, splitAddress } from "../../../protocol/core/model/address.ts";
import { type ContactOptions, mustBeDataDirectory } from "./contacts.ts";
import type { NativeOptions } from "./native-start.ts";
import { secretOf } from "./security.ts";

/** The options with which a command can reach the running processes of a directory. */
export type DirectoryContacts = Required<Pick<ContactOptions, "peer">> &
  Pick<NativeOptions, "network" | "secretFile" | "insecure" | "host">;

/**
 * Reads the addresses and the network of a directory's running processes, and adds its generated secret if they use it,
 * or `insecure` if they have none.
 *
 * @throws Failure if there is no such directory; HearsayError `storage` if it can't be read
 */
export async function directoryContacts(path: string, options: NativeOptions): Promise<DirectoryContacts> {
  mustBeDataDirectory(path);
  const { secret } = layoutOf(path);
  const hasSecret = hasCredentials(secretOf(options));
  try {
    const network = options.network ?? (await networkOfDirectory(path));
    const processes = new ProcessList(path);
    await processes.refuseOtherMachines();
    const running = await processes.running();
    const peer = running.map(({ address }) => onSharedNetwork(address, () => running));
    const usesGenerated = !hasSecret && running.some(({ hasGeneratedSecret }) => hasGeneratedSecret);
    const isOnLoopback = peer.every((address) => isLoopback(splitAddress(address).ip));
    const access = usesGenerated ? { secretFile: secret } : !hasSecret && areInsecure(running) && { insecure: true };
    return { peer, network, ...(access && { ...access, ...(isOnLoopback && { host: "127.0.0.1" }) }) };
  } catch (error) {
    throw directoryError(path, error);
  }
}
