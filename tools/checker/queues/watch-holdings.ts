/** Records which jobs a replica holds and how much it receives. The public API shows neither. */

import type { Endpoint } from "../../../src/durable/queue/endpoint/endpoint.ts";
import { registryOf } from "../../../src/durable/queue/local-queues.ts";
import { type ExtensionHooks, extensionKey } from "../../../src/peer/api/extension.ts";
import type { Peer } from "../../../src/peer/api/peer.ts";
import type { Host } from "../common/host.ts";

/** How often a replica records its jobs. */
export const pollMs = 100;

/**
 * Must be called before the queue is opened.
 *
 * @returns a function that starts to record, once the queue is open
 */
export function watchHoldings(peer: Peer, host: Host, queue: string): () => void {
  const receivedBytes = countReceivedBytes(Reflect.get(peer, extensionKey));
  const watch = async (): Promise<void> => {
    const { byName } = registryOf<Endpoint & { storedIds?(): string[] }>(peer);
    let held = new Set<string>();
    for (let endpoint = byName.get(queue); endpoint !== undefined; endpoint = byName.get(queue)) {
      const ids = new Set(endpoint.storedIds?.());
      const [stored, deleted] = [[...ids].filter((id) => !held.has(id)), [...held].filter((id) => !ids.has(id))];
      if (stored.length + deleted.length > 0 || receivedBytes.isWorthReporting)
        host.record({ event: "holds", stored, deleted, receivedBytes: receivedBytes.take() });
      held = ids;
      await host.sleep(pollMs);
    }
  };
  return () => void watch();
}

/** Without a change of its jobs, a replica records a line only after it has received this many bytes. */
const reportMinBytes = 50_000;

/** Wraps the hooks `answer` and `ask`, through which all of a queue's requests and replies pass. */
function countReceivedBytes(hooks: ExtensionHooks): { readonly isWorthReporting: boolean; take(): number } {
  const [answer, ask] = [hooks.answer.bind(hooks), hooks.ask.bind(hooks)];
  let [bytes, takenBytes] = [0, 0];
  hooks.answer = (topic, responder) =>
    answer(topic, (question) => {
      bytes += question.payload.length;
      return responder(question);
    });
  hooks.ask = (...given) => {
    const asking = ask(...given);
    void asking.then((reply) => {
      bytes += reply?.length ?? 0;
    });
    return asking;
  };
  return {
    get isWorthReporting(): boolean {
      return bytes - takenBytes >= reportMinBytes;
    },
    take(): number {
      takenBytes = bytes;
      return bytes;
    },
  };
}
