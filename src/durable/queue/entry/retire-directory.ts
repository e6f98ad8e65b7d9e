/** `retireDirectory`, with which an operator says that a machine is going away. */
import { closedError, HearsayError } from "../../../peer/api/errors.ts";
import { type ExtensionHooks, extensionKey } from "../../../peer/api/extension.ts";
import { checkNames } from "../../../peer/api/options/option-names.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import type { RetirementResult } from "../../deployment/status.ts";
import { Directory } from "../../engine/directory.ts";
import type { Retirement } from "../../engine/retirement.ts";
import { optionsOf, waitMsOf } from "../options.ts";
import type { QueueCallOptions } from "../types.ts";
import { storeDirectory } from "./file-storage.ts";

export type { RetirementResult };

/** Long enough to copy full queues to new machines. */
const retirementWaitMs = 300_000;

/**
 * Moves the vote of a peer's data directory, with its queues and stores, to another machine. Any process of the
 * directory may call it, before its drain. Once it resolves, the directory's processes may end in any way. Until then they keep
 * working, and the directory keeps its files.
 *
 * ```ts
 * await retireDirectory(peer);
 * await peer.drain();
 * ```
 *
 * The directory stays retiring across restarts, and takes no vote until {@link reinstateDirectory}.
 *
 * @param options - `waitMs` limits the whole call. Default: five minutes
 * @throws HearsayError as a rejection: `failed` if no machine could take its vote for 10 s, which leaves
 *   the directory as it was; `timeout`, `aborted` and `closed`, which leave it retiring; `storage`; `bad-option` if the
 *   peer has no data directory
 */
export async function retireDirectory(peer: Peer, options: QueueCallOptions = {}): Promise<RetirementResult> {
  checkNames(options, optionsOf.call);
  const { waitMs = retirementWaitMs, signal } = options;
  const call = { waitMs: waitMsOf({ waitMs, signal }), signal };
  return await retirementOf(peer, "retireDirectory").retire(call);
}

/**
 * Undoes {@link retireDirectory}, so that the directory can become a voter like any other.
 *
 * @returns false if the directory was not retiring
 * @throws HearsayError as a rejection: `storage`, `closed`; `bad-option` if the peer has no data directory
 */
export async function reinstateDirectory(peer: Peer): Promise<boolean> {
  return await retirementOf(peer, "reinstateDirectory").undo();
}

function retirementOf(peer: Peer, call: string): Retirement {
  const hooks: ExtensionHooks | undefined = Reflect.get(Object(peer), extensionKey);
  if (hooks?.dataDirectory === undefined)
    throw new HearsayError("bad-option", `${call} needs a peer from \`await createPeer()\` with a data directory`);
  if (hooks.schedule.isEnded) throw closedError();
  storeDirectory(peer);
  return Directory.of(peer)!.retirement;
}
