/** For Aedes, and whatever else takes an `mqemitter`: MQTT brokers in several processes act as one, without Redis. */
import { randomUUID } from "node:crypto";
import localEmitter from "mqemitter";
import type { Peer } from "../../index.ts";
import { nearestName } from "../../peer/api/options/nearest-name.ts";
import { checkNames } from "../../peer/api/options/option-names.ts";
import { withBuffers } from "./bytes-in-json.ts";
import { Messenger } from "./messenger.ts";
import { ListenerHolds } from "./mqemitter/listener-holds.ts";

type LocalOptions = NonNullable<Parameters<typeof localEmitter>[0]>;

/** The options of `mqemitter` itself, plus the peer and topic that carry the messages. */
export interface MQEmitterOptions extends LocalOptions {
  /** Carries the messages. It stays open when the emitter is closed. */
  readonly peer: Peer;
  /** Emitters with the same topic hear each other. 1 to 255 bytes of UTF-8. Default: `mqemitter`. */
  readonly topic?: string;
}

/** An emitter of the package `mqemitter`. */
export interface MQEmitter extends localEmitter.MQEmitter {
  /** Whether `close` has been called. */
  readonly closed: boolean;
  /** Closes the emitter, and calls `done` when its queued messages are sent. The peer stays open. */
  close(done?: () => void): void;
}

const ownOptions = { peer: true, topic: true };

/** More levels than this are an error to `mqemitter`. */
const levelsMax = 100;

/**
 * Makes an emitter whose messages reach the listeners of all processes.
 *
 * The callback of `emit` is called when the local listeners have finished and the message is queued. Unless `qos` is 0,
 * it also waits up to 100 ms for another peer to acknowledge the message. If sending fails by then, the callback gets
 * the error, although the local listeners have received the message.
 */
export function mqemitter({ peer, topic = "mqemitter", ...options }: MQEmitterOptions): MQEmitter {
  // The other options are mqemitter's, and depend on its version. So only a name that resembles one of ours is refused.
  const similar = Object.entries(options).filter(([name]) => nearestName(name, Object.keys(ownOptions)));
  checkNames(Object.fromEntries(similar), ownOptions);
  const emitter = localEmitter(options) as MQEmitter;
  const { on, removeListener, emit, close } = emitter;
  const id = randomUUID();
  const separator = options.separator ?? "/";
  let isClosed = false;

  const messenger = new Messenger(peer);
  const publish = async (message: localEmitter.Message) => {
    await messenger[message.qos === 0 ? "send" : "publish"](topic, written(id, message));
  };
  emitter.emit = (message, done = (error) => error && messenger.warn(error)) => {
    if (emitter.closed) return emit.call(emitter, message, done);
    const failure = publish(message).catch((error: Error) => error);
    emit.call(emitter, message, async () => done((await failure) ?? undefined));
  };

  const holds = new ListenerHolds(peer);
  emitter.on = (pattern, listener, done) => {
    on.call(emitter, pattern, holds.wrap(listener), done);
    return emitter;
  };
  emitter.removeListener = (pattern, listener, done) =>
    removeListener.call(emitter, pattern, holds.wrap(listener), done);

  /**
   * Messages that arrived before `close` must still reach listeners. A closed emitter refuses them, so reopen it
   * briefly.
   */
  const deliver = (message: localEmitter.Message): void => {
    Object.assign(emitter, { closed: false });
    try {
      emit.call(emitter, message, holds.receive(message));
    } finally {
      Object.assign(emitter, { closed: isClosed });
    }
  };
  messenger.listen(topic, (content) => {
    const { from, message } = read(content);
    if (message.topic.split(separator).length > levelsMax) throw new TypeError("its topic has too many levels");
    // Local listeners have already received this emitter's own messages from `emit`.
    return () => from !== id && deliver(message);
  });
  emitter.close = (done = () => {}) => {
    isClosed = true;
    const flushed = messenger.close();
    close.call(emitter, () => void flushed.then(() => done()));
  };
  return emitter;
}

/**
 * Encodes a message as JSON. A binary `payload` would be four times as large in JSON, so it follows unchanged after a
 * line break.
 */
function written(from: string, message: localEmitter.Message): string | Uint8Array {
  const { payload, ...others } = message;
  if (!(payload instanceof Uint8Array)) return JSON.stringify({ from, message });
  return Buffer.concat([Buffer.from(`${JSON.stringify({ from, message: others })}\n`), payload]);
}

function read(content: Buffer): { readonly from: string; readonly message: localEmitter.Message } {
  const end = content.indexOf("\n");
  const { from, message } = JSON.parse(content.toString("utf8", 0, end < 0 ? content.length : end), withBuffers);
  if (typeof message.topic !== "string") throw new TypeError("it has no topic");
  if (end >= 0) message.payload = content.subarray(end + 1);
  return { from, message };
}
