/**
 * Looks for the voters that a recovery is about to give up. A command that has lost the application's variables, as under
 * `sudo`, sees none of them although they run. Its recovery would then replace all that they have confirmed.
 */
import { once } from "node:events";
import { connect } from "node:net";
import type { QueueStatus } from "../../../../durable/queue/index.ts";
import { type ExtensionHooks, extensionKey } from "../../../../peer/api/extension.ts";
import type { Peer } from "../../../../peer/api/peer.ts";
import { type Address, splitAddress } from "../../../../protocol/core/model/address.ts";

/** A machine that takes longer to accept a connection counts as gone. */
const dialTimeoutMs = 3_000;

async function accepts(address: Address): Promise<boolean> {
  const { ip, port } = splitAddress(address);
  const socket = connect({ host: ip, port, signal: AbortSignal.timeout(dialTimeoutMs) });
  return await once(socket, "connect")
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.destroy());
}

/**
 * The last addresses of the missing voters at which something answers, if those make a majority with the present ones. A
 * member of this network that runs there now is known to be another machine, and does not count.
 */
export async function answeringMajority(peer: Peer, { voting }: QueueStatus): Promise<string[] | undefined> {
  const hooks: ExtensionHooks = Reflect.get(peer, extensionKey);
  const { voters = [] } = voting ?? {};
  const missing = voters.flatMap(({ isPresent, address }) => (isPresent || address === "" ? [] : (address as Address)));
  const unknown = missing.filter((address) => address !== peer.address && hooks.peerAt(address) === undefined);
  const answers = await Promise.all(unknown.map(accepts));
  const answering = unknown.filter((_, at) => answers[at]);
  const present = voters.filter(({ isPresent, error }) => isPresent && error === undefined).length;
  return answering.length > 0 && 2 * (present + answering.length) > voters.length ? answering : undefined;
}
