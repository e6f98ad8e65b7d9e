/** The flags of `hearsay peer` for Redis clients. */
import { type Command, InvalidArgumentError, Option } from "commander";
import { readListenPlace } from "../../../runtime/environment.ts";
import { countValue } from "./values.ts";

/** The value of `--redis`: a port, by default on loopback, or a Unix socket. `lastPort` only causes a warning. */
export type RedisAddress =
  { readonly host?: string; readonly port: number; readonly lastPort?: number } | { readonly path: string };

/**
 * The options for Redis clients. The password has no flag, because every user of the machine can read command lines.
 */
export interface RedisFlags {
  readonly redis?: RedisAddress;
  readonly redisPasswordFile?: string;
  readonly redisTlsCert?: string;
  readonly redisTlsKey?: string;
  readonly redisInsecure?: boolean;
  readonly redisMaxClients?: number;
  readonly redisPublishCount?: "local" | "network";
}

/** Adds `--redis`, and the flags that have an effect only together with it. */
export function withRedisFlags(command: Command): Command {
  return command
    .addOption(
      new Option(
        "--redis <[ip:]port|path>",
        "serve Redis pub/sub clients on this port, by default on loopback, which needs a password, or on a Unix socket such as ./redis.sock, which needs none; --history then defaults to none (default: no Redis port)",
      )
        .argParser(redisValue)
        // Redis clients never get retained messages, and a replay of those would only delay the first new ones.
        .implies({ history: "none" }),
    )
    .option(
      "--redis-password-file <file>",
      "file with the password of Redis clients (default: the variable HEARSAY_REDIS_PASSWORD_FILE, or the password in HEARSAY_REDIS_PASSWORD, else none)",
    )
    .option("--redis-tls-cert <file>", "certificate of the Redis port, which then requires TLS (default: no TLS)")
    .option("--redis-tls-key <file>", "private key of that certificate (default: none)")
    .option("--redis-insecure", "allow Redis clients without a password, and remote ones without TLS")
    .option(
      "--redis-max-clients <count>",
      "maximum number of Redis connections (default: 10000)",
      countValue(1, 1_000_000),
    )
    .addOption(
      new Option(
        "--redis-publish-count <scope>",
        "which subscribers the reply to PUBLISH counts (default: local)",
      ).choices(["local", "network"]),
    );
}

function redisValue(text: string): RedisAddress {
  if (/[/\\]/.test(text) && !text.includes("://")) return { path: text };
  const { host, port, lastPort } = readListenPlace(text) ?? {};
  if (port === undefined) {
    throw new InvalidArgumentError("Expected a port, ip:port, or the path of a Unix socket, such as ./redis.sock.");
  }
  const address = host === undefined ? { port } : { host, port };
  return lastPort === undefined ? address : { ...address, lastPort };
}
