/** `hearsay peer --redis`. The server's code is loaded only if the flag is given. */

import type { RedisOptions, RedisServer } from "../../../../integrations/redis/index.ts";
import { HearsayError } from "../../../../peer/api/errors.ts";
import type { Peer } from "../../../../peer/api/peer.ts";
import { hasCredentials } from "../../../../peer/net/security/options.ts";
import { usageFailure } from "../../failure.ts";
import { flagOf } from "../../options/flags.ts";
import type { RedisFlags } from "../../options/redis-flags.ts";
import { type SecretOptions, secretOf } from "../../options/security.ts";
import type { Output } from "../../terminal/output.ts";

/** Opens the port, and prints its address. Throws a {@link Failure}, or the errors of `serveRedis`. */
export type OpenRedis = (peer: Peer, output: Output, onWarning: (line: string) => void) => Promise<RedisServer>;

const localRemedies =
  "give --redis-password-file or HEARSAY_REDIS_PASSWORD, a Unix socket such as --redis ./redis.sock, or --redis-insecure";
const remedies =
  "give --redis-password-file or HEARSAY_REDIS_PASSWORD, with --redis-tls-cert and --redis-tls-key; or --redis-insecure";

/** Checks the flags before the peer starts. Undefined without `--redis`. Throws a {@link Failure}. */
export async function prepareRedis(flags: RedisFlags & SecretOptions): Promise<OpenRedis | undefined> {
  if (flags.redis === undefined) {
    const idle = Object.keys(flags).find((name) => name.startsWith("redis"));
    if (idle !== undefined) throw usageFailure(`${flagOf(idle)} has no effect without --redis`);
    return undefined;
  }
  const { lastPort, ...options } = optionsOf(flags);
  // Loaded now, because loading would block a peer that is already running.
  const { serveRedis } = await import("../../../../integrations/redis/index.ts");
  return async (peer, output, onWarning) => {
    if (lastPort !== undefined) output.warning(`--redis takes no range, so only port ${options.port} is used`);
    const server = await serveRedis(peer, { ...options, onWarning }).catch((error: unknown) => {
      const { danger, isLocal } = ((error instanceof HearsayError && error.cause) || {}) as {
        danger?: string;
        isLocal?: true;
      };
      throw danger === undefined ? error : usageFailure(`${danger}: ${isLocal ? localRemedies : remedies}`);
    });
    output.note(`Redis clients: ${server.url}`);
    output.event("redis", { url: server.url });
    return server;
  };
}

function optionsOf(flags: RedisFlags & SecretOptions): RedisOptions & { readonly lastPort?: number } {
  const { redisPasswordFile: file, redisTlsCert: cert, redisTlsKey: key } = flags;
  if ((cert === undefined) !== (key === undefined)) {
    throw usageFailure("--redis-tls-cert and --redis-tls-key must be given together");
  }
  // With a secret, --insecure only marks a migration to encryption. It must not also expose the Redis port.
  const isOpenAnyway = flags.insecure === true && !hasCredentials(secretOf(flags));
  return {
    ...flags.redis,
    password: file === undefined ? undefined : { file },
    tls: cert === undefined || key === undefined ? undefined : { cert, key },
    insecure: flags.redisInsecure === true || isOpenAnyway,
    maxClients: flags.redisMaxClients,
    publishCount: flags.redisPublishCount,
  };
}
