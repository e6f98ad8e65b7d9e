/** Notes which rate limits a run exhausts. Code behind a limit that no run exhausts has not been checked. */
import type { Throttle, TokenBucket } from "../../src/protocol/core/timing/rate-limits.ts";

/** The limits that have refused or delayed something since the set was cleared. */
export const exhausted = new Set<string>();

/** Makes a rate limit report to {@link exhausted}. `bundle.ts` inserts the calls. */
export function watchLimit(name: string, limit: TokenBucket | Throttle): TokenBucket | Throttle {
  if ("take" in limit) {
    const take = limit.take.bind(limit);
    limit.take = (now, cost) => {
      const isAllowed = take(now, cost);
      if (!isAllowed) exhausted.add(name);
      return isAllowed;
    };
  } else {
    const nextAt = limit.nextAt.bind(limit);
    limit.nextAt = (now, burst) => {
      const at = nextAt(now, burst);
      if (at > now) exhausted.add(name);
      return at;
    };
  }
  return limit;
}
