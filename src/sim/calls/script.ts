/** What a handler does with one request or job, and a dumb model of how that ends. */

/** The behavior of a handler for one call. */
export interface Script {
  readonly takesMs: number;
  /** How often the call may be begun. */
  readonly attempts: number;
  /** How often it throws before it succeeds. */
  readonly throws: number;
  /** Whether it ends with an `AnswerError` in place of a result. */
  readonly isRefused: boolean;
}

/** What one queue without a network would make of a call. */
export function modelOf({ attempts, throws, isRefused }: Script): { outcome: string; runs: number } {
  if (throws >= attempts) return { outcome: "failed", runs: attempts };
  return { outcome: isRefused ? "failed" : "resolved", runs: throws + 1 };
}
