/** Checks the durable queues of the network for `hearsay doctor`. */
import { setTimeout as sleep } from "node:timers/promises";
import { HearsayError } from "../../../api/errors.js";
import type { Peer } from "../../../api/peer.js";
import { counted } from "../../../observe/format.js";
import { confirmationMs, knownQueues, surveyedTroubles, surveyQueue } from "../../../observe/queue-survey.js";
import type { Findings } from "./findings.js";

/** Reports the queues that need an operator. A network without queues gets no finding. */
export async function checkQueues(peer: Peer, timeoutMs: number, findings: Findings): Promise<void> {
  const sample = async () => {
    const listings = await knownQueues(peer, timeoutMs);
    const queues = await Promise.all(listings.map((listing) => surveyQueue(peer, listing, timeoutMs)));
    return new Map(queues.map((queue) => [queue.name, surveyedTroubles(peer, queue)]));
  };
  try {
    const first = await sample();
    const isHealthy = [...first.values()].every((troubles) => troubles.length === 0);
    const second = isHealthy ? first : await sleep(confirmationMs, undefined, { ref: false }).then(sample);
    let healthy = 0;
    for (const [name, troubles] of second) {
      const lasting = troubles.filter(({ cause }) => first.get(name)?.some((earlier) => earlier.cause === cause));
      if (lasting.length === 0) healthy++;
      for (const { cause, text, remedy } of lasting) {
        const status = cause === "paused" || cause === "nearly-full" ? "warning" : "problem";
        findings[status]("queues", { cause, text: `the queue ${JSON.stringify(name)} ${text}`, remedy });
      }
    }
    if (healthy > 0) findings.ok("queues", `${healthy} of ${counted(second.size, "queue")} can accept and run jobs`);
  } catch (error) {
    if (!(error instanceof HearsayError) || error.code === "closed") throw error;
    findings.skipped("queues", error.message);
  }
}
