/** The commands of an import, on their way from the replica's thread to its host. */
import type { QueueRecord } from "../../queue/model/records.ts";
import { asBuffer } from "../../queue/protocol/codec.ts";
import type { ArgsOf } from "../../queue/protocol/commands.ts";
import { decodeMessage, encodeMessage } from "../../queue/protocol/messages.ts";

/** One page. A page without records brings no data, and is sent only to a name that exists. */
export interface ImportCommand<Name extends "import" | "importKeys" = "import" | "importKeys"> {
  readonly name: Name;
  readonly args: ArgsOf<Name>;
  readonly records: readonly QueueRecord[];
}

/** A value of `Rescuer.commandsOf`. */
export function encodeCommand<Name extends "import" | "importKeys">(command: ImportCommand<Name>): Uint8Array {
  return encodeMessage(command);
}

/** The reverse of {@link encodeCommand}. */
export function decodeCommand(bytes: Uint8Array): ImportCommand {
  return decodeMessage<ImportCommand>(asBuffer(bytes))!;
}
