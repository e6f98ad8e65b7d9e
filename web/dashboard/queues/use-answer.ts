import { useEffect, useMemo, useState } from "preact/hooks";
import type { Endpoint, Query, RequestError } from "../endpoint.ts";
import { Poller } from "../poller.ts";
import { changeCount } from "./queue-state.ts";

/** The latest response of a route. Its strings are exact, so show them with `printableText`. */
export interface Reading<Answer> {
  readonly answer: Answer | undefined;
  /** Why the latest request has failed. */
  readonly failure: RequestError | undefined;
  readonly poller: Poller;
}

/**
 * Keeps the response of a route of queues or stores up to date while a component is shown, and reads it again after each action.
 *
 * @param restMs - the leader sends whole payloads, so lists are read rarely unless the queue's status shows a change
 */
export function useAnswer<Answer>(endpoint: Endpoint, path: string, query: Query, restMs = 15_000): Reading<Answer> {
  const [answer, setAnswer] = useState<Answer>();
  const [failure, setFailure] = useState<RequestError>();
  // Each render passes a new object, which must not restart the polling.
  const queryJson = JSON.stringify(query);
  const [poller, abort] = useMemo(() => {
    const controller = new AbortController();
    const read = async (): Promise<void> => {
      if (document.visibilityState !== "visible") return;
      try {
        setAnswer(await endpoint.readExact<Answer>(path, JSON.parse(queryJson), controller.signal));
        setFailure(undefined);
      } catch (error) {
        if (!controller.signal.aborted) setFailure(error as RequestError);
      }
    };
    return [new Poller(read, { soonMs: 0, restMs }), () => controller.abort()] as const;
  }, [endpoint, path, queryJson, restMs]);
  useEffect(() => {
    poller.start();
    const stopFollowing = changeCount.subscribe(() => poller.soon());
    // A link that was opened in the background has read nothing yet.
    const onVisible = (): void => poller.soon();
    document.addEventListener("visibilitychange", onVisible);
    return () => {
      document.removeEventListener("visibilitychange", onVisible);
      stopFollowing();
      poller.stop();
      abort();
    };
  }, [poller, abort]);
  return { answer, failure, poller };
}
