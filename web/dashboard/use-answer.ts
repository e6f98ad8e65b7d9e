import { useEffect, useMemo, useState } from "preact/hooks";
import type { Endpoint, Query } from "./endpoint.js";
import { Poller } from "./poller.js";

/** The leader sends whole payloads, so jobs are read rarely unless the queue's status shows a change. */
const pace = { soonMs: 0, restMs: 15_000 };

/** Keeps the response of a queue route up to date while a component is shown. */
export function useAnswer<Answer>(
  endpoint: Endpoint,
  path: string,
  query: Query,
): { answer: Answer | undefined; failure: string | undefined; poller: Poller } {
  const [answer, setAnswer] = useState<Answer>();
  const [failure, setFailure] = useState<string>();
  // Each render has a new object, which must not restart the reading.
  const queryJson = JSON.stringify(query);
  const [poller, abort] = useMemo(() => {
    const controller = new AbortController();
    const read = async (): Promise<void> => {
      if (document.visibilityState !== "visible") return;
      try {
        setAnswer(await endpoint.read<Answer>(path, JSON.parse(queryJson), controller.signal));
        setFailure(undefined);
      } catch (error) {
        if (!controller.signal.aborted) setFailure((error as Error).message);
      }
    };
    return [new Poller(read, pace), () => controller.abort()] as const;
  }, [endpoint, path, queryJson]);
  useEffect(() => {
    poller.start();
    return () => {
      poller.stop();
      abort();
    };
  }, [poller, abort]);
  return { answer, failure, poller };
}
