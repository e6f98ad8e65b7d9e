/** Joins the network for a moment to use one queue. */
import { HearsayError } from "../../../api/errors.js";
import type { Peer } from "../../../api/peer.js";
import { withQueue } from "../../../observe/queue-survey.js";
import type { Queue } from "../../../queue/index.js";
import { checkName } from "../../../queue/options.js";
import { exitAlone } from "../../exit-codes.js";
import { Failure } from "../../failure.js";
import { type ObserverOptions, withObserver } from "../../observer.js";
import { type Output, withProgress } from "../../terminal/output.js";

/**
 * Resolves with the exit code of the work. With `--json`, an error of the queue is also printed as a result.
 *
 * @param longWork - names long work that prints its own progress
 */
export function withObserverQueue(
  name: string,
  options: ObserverOptions,
  work: (queue: Queue, output: Output, peer: Peer) => Promise<number>,
  longWork?: "export" | "import" | "purge",
): Promise<number> {
  checkName(name);
  const unfinished = longWork === undefined ? "the queue had responded" : `the ${longWork} was complete`;
  return withObserver(options, `stopped before ${unfinished}`, async (peer, output) => {
    try {
      const working = withQueue(peer, name, options.timeout, (queue) => work(queue, output, peer));
      return await (longWork === undefined ? withProgress(output, "waiting for the queue", working) : working);
    } catch (error) {
      if (!(error instanceof HearsayError) || error.code === "closed") throw error;
      output.jsonLine({ error: error.code, message: error.message });
      if (error.code !== "no-responder") throw error;
      throw new Failure(`${error.message}; see hearsay queue list`, exitAlone, error);
    }
  });
}
