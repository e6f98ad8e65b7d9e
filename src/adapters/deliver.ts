/** Receives messages for the adapters: each message on a topic becomes a function call. */
import { AsyncResource } from "node:async_hooks";
import type { Peer, ReceivedMessage, Subscription } from "../index.js";

/** An async context of no request. The request that happens to subscribe first must not be seen by all listeners. */
const outside = new AsyncResource("hearsay");

/**
 * Subscribes to a topic. `read` turns each message into a function, which is called but not awaited. Its errors are the
 * application's, and become unhandled rejections. If `read` itself throws, the message is ignored, with a warning.
 *
 * @param isWanted - filters messages by topic. Default: only exactly `topic`. A client may have chosen that name, and
 *   to a peer a `*` at the end stands for any text
 */
export function deliver(
  peer: Peer,
  topic: string,
  read: (message: ReceivedMessage) => () => unknown,
  history: "none" | "retained" = "none",
  isWanted = (name: string) => name === topic,
): Subscription {
  // Messages wait only until the event loop's turn ends. With a limit, a peer that publishes many messages in a loop
  // would end the subscription.
  const unlimited = { bufferMax: Number.POSITIVE_INFINITY, bufferMaxBytes: Number.POSITIVE_INFINITY };
  const messages = peer.subscribe(topic, { ...unlimited, history });
  void outside.runInAsyncScope(() => readAll(messages, isWanted, read));
  return messages;
}

async function readAll(
  messages: Subscription,
  isWanted: (topic: string) => boolean,
  read: (message: ReceivedMessage) => () => unknown,
): Promise<void> {
  for await (const message of messages) {
    if (!isWanted(message.topic)) continue;
    let call: () => unknown;
    try {
      call = read(message);
    } catch (error) {
      process.emitWarning(
        `message ${message.id} on "${message.topic}" can't be read: ${String(error)}`,
        "HearsayWarning",
      );
      continue;
    }
    void new AsyncResource("hearsay").runInAsyncScope(async () => call());
  }
}
