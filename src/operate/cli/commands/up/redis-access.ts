/** The password of the ports of `hearsay up --redis`. */
import { randomBytes } from "node:crypto";
import { usageFailure } from "../../failure.ts";
import { mayPrintCredential, saveCredential } from "../../terminal/credential-print.ts";
import type { OutputOptions } from "../../terminal/output.ts";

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
  /** Undefined unless the password was generated. */
  readonly printable?: PrintablePassword;
}

/** A generated password, or the private file that has it if other users may read the output. */
export interface PrintablePassword {
  readonly password?: string;
  readonly file?: string;
}

/** Takes the password of the environment, or generates one. Undefined without `--redis`. Throws a `Failure`. */
export async function redisAccessOf({
  redis,
  redisInsecure,
  json = false,
}: UpRedisFlags & OutputOptions): Promise<RedisAccess | undefined> {
  if (redis === undefined) {
    if (redisInsecure) throw usageFailure("--redis-insecure has no effect without --redis");
    return undefined;
  }
  const { passwordOfEnvironment } = await import("../../../../integrations/redis/settings.ts");
  const given = await passwordOfEnvironment();
  if (given !== undefined || redisInsecure) return { password: given };
  const password = randomBytes(16).toString("hex");
  if (mayPrintCredential(process.stdout, json)) return { password, printable: { password } };
  try {
    return { password, printable: { file: saveCredential("redis-password", password) } };
  } catch (error) {
    throw usageFailure(
      `other users may read this output, and a generated Redis password can't be saved: ${(error as Error).message}. Set HEARSAY_REDIS_PASSWORD, or give --redis-insecure`,
    );
  }
}
