/** Computes the size of a message on a link, as the real driver writes it. */
import type { ClassicMessage } from "../protocol/core/classic.ts";
import type { Message } from "../protocol/core/model/message.ts";
import { encodeClassic } from "../protocol/wire/classic.ts";
import { codecs } from "../protocol/wire/native/messages.ts";
import { FrameWriter } from "../protocol/wire/native.ts";
import type { AnyMessage } from "./virtual-peer.ts";

const writer = new FrameWriter();
/** Size at which the buffer is emptied. The written bytes are only counted. */
const keptMaxBytes = 32_768;

/** Size of a message: its native frame or classic text. A batch is encoded once for all links. */
export function messageBytes(message: AnyMessage): number {
  if (!isNative(message)) return encodeClassic(message as ClassicMessage).length;
  if (writer.bytes > keptMaxBytes) writer.take();
  const before = writer.bytes;
  writer.add(message);
  return writer.bytes - before;
}

/** Both dialects have a message type `gossip`. Only the native one has a batch. */
function isNative(message: AnyMessage): message is Message {
  return message.type in codecs && (message.type !== "gossip" || "batch" in message);
}
