// The types use `Symbol.asyncDispose`, which a user's `lib` setting may not include.
/// <reference lib="esnext.disposable" preserve="true" />
/** `hearsay/redis`: lets a peer speak Redis' pub/sub protocol, for clients in any language. */
import { resolve } from "node:path";
import { HearsayError, type Peer } from "../../index.ts";
import type { RedisOptions } from "./options.ts";
import { Server } from "./server.ts";
import { type Settings, settingsOf } from "./settings.ts";

export type { RedisOptions, RedisTlsOptions } from "./options.ts";

/** A running server. It ends with its peer, by {@link RedisServer.close}, or at the end of an `await using` block. */
export interface RedisServer extends AsyncDisposable {
  /** Where clients connect, without the password: `redis://127.0.0.1:6379`, `rediss://…` or `unix://…`. */
  readonly url: string;
  /** The port that it listens on. 0 for a Unix socket. */
  readonly port: number;
  /**
   * Delivers the messages that the peer has already received, disconnects the clients, and frees the port. Waits until
   * another peer has the messages that clients have published, and warns if none confirms them. The peer stays open.
   */
  close(): Promise<void>;
}

/**
 * Serves Redis clients. Their channels are the topics of the peer's network. There are no keys.
 *
 * ```ts
 * const redis = await serveRedis(peer, { port: 6379, password: process.env.REDIS_PASSWORD });
 * ```
 *
 * The supported commands reply like Redis 7.0, with these differences:
 *
 * - The limits are lower: see docs/redis.md#limits.
 * - The server identifies as Redis 7.2 and follows its behavior: a client's own message arrives after the reply to its
 *   `PUBLISH` or `EXEC`, `CLIENT SETINFO` and `NO-TOUCH` exist, and `HELLO` validates all options before applying any.
 * - Where Redis leaves the order undefined, names are listed oldest first. This applies to `UNSUBSCRIBE` without
 *   arguments, `PUBSUB CHANNELS` and matching patterns.
 * - `INFO`, `COMMAND`, `CONFIG GET`, `CLIENT INFO`, `CLIENT LIST` and `HELP` return fewer entries. Client IDs differ,
 *   and `CLIENT KILL` has no `LADDR` filter.
 * - An inline command may contain a null byte. Replies to commands that precede an HTTP line are still sent.
 *
 * @throws HearsayError as a rejection: `bad-option`, also for a port without a password, or one that other machines can
 *   reach without TLS; `closed`. ListenError if the port or the path is not available
 */
export async function serveRedis(peer: Peer, options: RedisOptions = {}): Promise<RedisServer> {
  if (typeof peer?.listen !== "function") {
    throw new HearsayError("bad-option", "serveRedis needs a peer: serveRedis(await createPeer(), { port })");
  }
  const settings = await settingsOf(options);
  const server = await Server.start(peer, settings);
  const close = () => server.close();
  return { url: urlOf(settings, server.port), port: server.port, close, [Symbol.asyncDispose]: close };
}

function urlOf({ place, tls }: Settings, port: number): string {
  if ("path" in place) return `unix://${resolve(place.path)}`;
  const host = place.host.includes(":") ? `[${place.host}]` : place.host;
  return `${tls === undefined ? "redis" : "rediss"}://${host}:${port}`;
}
