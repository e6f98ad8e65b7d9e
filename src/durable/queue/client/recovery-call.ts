/** Sends `recoverQueue` to the leader. It is not a command, because those need the majority that is missing. */
import { HearsayError } from "../../../peer/api/errors.ts";
import type { Group } from "../group/group.ts";
import { titleOf } from "../model/store-name.ts";
import type { RecoveryResult } from "../types.ts";

/**
 * Repeats the request until a leader answers it.
 *
 * @returns undefined if the caller has given up
 * @throws HearsayError as a rejection: `failed`
 */
export async function askForRecovery(
  group: Group,
  copies: number | undefined,
  isOpen: () => boolean,
): Promise<RecoveryResult | undefined> {
  const call = group.newSession();
  const needless = (reason: string): HearsayError =>
    new HearsayError("failed", `${titleOf(group.queue)} needs no recovery, because ${reason}`);
  for (let failures = 0; isOpen() && !group.changes.isEnded; failures++) {
    const { leader } = group;
    const reply = await group.call(leader, { op: "recover", call, copies });
    if (reply?.ok && reply.result === undefined) throw needless("a majority of its voters is in reach");
    if (reply?.ok) return reply.result;
    await group.backOff(leader, failures);
  }
  return undefined;
}
