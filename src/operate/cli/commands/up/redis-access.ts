/** The password of the ports of `hearsay up --redis`. */
import { randomBytes } from "node:crypto";
import { usageFailure } from "../../failure.ts";
import { isSharedFile } from "../../terminal/shared-file.ts";

/** The flags of `hearsay up` for Redis clients. */
export interface UpRedisFlags {
  /** The first port for Redis clients. 0: any free ports. */
  readonly redis?: number;
  readonly redisInsecure?: boolean;
}

/** What Redis clients must give to `AUTH`. */
export interface RedisAccess {
  /** Undefined with `--redis-insecure`, unless the environment has one. */
  readonly password: string | undefined;
  /** Only a generated password is printed. */
  readonly isGenerated: boolean;
}

/** Takes the password of the environment, or generates one. Undefined without `--redis`. Throws a `Failure`. */
export async function redisAccessOf({ redis, redisInsecure }: UpRedisFlags): Promise<RedisAccess | undefined> {
  if (redis === undefined) {
    if (redisInsecure) throw usageFailure("--redis-insecure has no effect without --redis");
    return undefined;
  }
  const { passwordOfEnvironment } = await import("../../../../integrations/redis/settings.ts");
  const password = await passwordOfEnvironment();
  if (password !== undefined || redisInsecure) return { password, isGenerated: false };
  if (isSharedFile(process.stdout)) {
    throw usageFailure(
      "other users can read this output, so a generated Redis password can't be printed: set HEARSAY_REDIS_PASSWORD, or give --redis-insecure",
    );
  }
  return { password: randomBytes(16).toString("hex"), isGenerated: true };
}
