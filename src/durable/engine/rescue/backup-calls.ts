/** The calls between a backup and the host of a replica. A request is JSON, and a reply begins with a byte for its outcome. */
import { HearsayError } from "../../../peer/api/errors.ts";
import type { ExtensionHooks } from "../../../peer/api/extension.ts";
import type { BackupRequest } from "../../deployment/rescue/requests.ts";

const topic = "\u0001hearsay/backup";
const outcomes = { done: 0, refused: 1 } as const;

/** The request with only the fields that a replica expects. @throws Error if it is no request of a backup */
function requestIn(payload: Buffer): BackupRequest {
  const { op, backup, isUnconfirmed, offset, maxBytes } = JSON.parse(payload.toString());
  const isRange = [offset, maxBytes].every((number) => Number.isSafeInteger(number) && number >= 0);
  if (typeof backup === "string" && op === "snapshot") return { op, backup, isUnconfirmed: isUnconfirmed === true };
  if (typeof backup === "string" && op === "chunk" && isRange) return { op, backup, offset, maxBytes };
  if (typeof backup === "string" && op === "release") return { op, backup };
  throw new Error("its replica does not know the request");
}

/** Passes the calls of backups to a replica. @returns a function that ends that */
export function answerBackups(hooks: ExtensionHooks, ask: (request: BackupRequest) => Promise<Uint8Array>): () => void {
  return hooks.answer(topic, async ({ payload }) => {
    try {
      const request = requestIn(payload);
      if (request.op === "chunk" && request.maxBytes > hooks.maxPayloadBytes) throw new Error("the chunk is too large");
      return Buffer.concat([Uint8Array.of(outcomes.done), await ask(request)]);
    } catch (error) {
      return Buffer.concat([Uint8Array.of(outcomes.refused), Buffer.from((error as Error).message)]);
    }
  });
}

/** @throws HearsayError as a rejection: `failed`, `timeout` */
export async function askForBackup(
  hooks: ExtensionHooks,
  peer: string,
  request: BackupRequest,
  waitMs: number,
): Promise<Uint8Array> {
  const reply = await hooks.ask(peer, topic, Buffer.from(JSON.stringify(request)), waitMs);
  if (reply === undefined) throw new HearsayError("timeout", "the backup has no answer from its replica: repeat it");
  if (reply[0] !== outcomes.done) throw new HearsayError("failed", `the backup has failed: ${reply.subarray(1)}`);
  return reply.subarray(1);
}
