/** Adapter for `crossws`, which Nitro and h3 use: messages of one server reach the WebSocket clients of all servers. */
import { createRequire } from "node:module";
import type { SyncAdapter, SyncMessage } from "crossws/sync";
import type { Peer } from "../../index.ts";
import { checkNames } from "../../peer/api/options/option-names.ts";
import { readJson, writeJson } from "./bytes-in-json.ts";
import { Messenger } from "./messenger.ts";

/** Options of {@link hearsay}. */
export interface HearsaySyncOptions {
  /** The peer that carries the messages. It stays open when the server closes. */
  readonly peer: Peer;
  /** A topic of 1 to 255 bytes of UTF-8. Servers with the same channel exchange messages. */
  readonly channel: string;
}

/**
 * Connects the servers of all processes. Pass the result to crossws as `sync`:
 *
 * ```ts
 * const ws = nodeAdapter({ hooks, sync: hearsay({ peer, channel: "my-app" }) });
 * ```
 */
export function hearsay(options: HearsaySyncOptions): SyncAdapter {
  checkNames(options, { peer: true, channel: true });
  const { peer, channel } = options;
  try {
    createRequire(import.meta.url).resolve("crossws/sync");
  } catch (error) {
    // An older version ignores `sync`. That is only a warning, because a framework may bring a newer one of its own.
    const isOld = (error as NodeJS.ErrnoException).code === "ERR_PACKAGE_PATH_NOT_EXPORTED";
    if (isOld) process.emitWarning("hearsay/crossws needs crossws 0.4.7 or newer", "HearsayWarning");
  }
  return ({ id }) => {
    const messenger = new Messenger(peer);
    return {
      subscribe(toClients) {
        messenger.listen(channel, (json) => {
          const { id: from, message } = readJson(json.toString()) as { id?: unknown; message: SyncMessage };
          if (typeof from !== "string" || !isSound(message)) throw new TypeError("not a message of crossws");
          // Several servers may share a peer, so skip only this server's messages, and not all messages of the peer.
          return from === id ? undefined : () => toClients(message);
        });
      },
      publish: async (message) => messenger.publish(channel, writeJson({ id, message })),
      close: () => messenger.close(),
    };
  };
}

function isSound({ topic, namespace, data }: SyncMessage): boolean {
  const hasData = typeof data === "string" || Buffer.isBuffer(data);
  return typeof topic === "string" && typeof namespace === "string" && hasData;
}
