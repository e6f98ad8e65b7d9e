/** Records how much a replica receives, which the public API does not show. */

import { type ExtensionHooks, extensionKey } from "../../../src/peer/api/extension.ts";
import type { Peer } from "../../../src/peer/api/peer.ts";
import type { Host } from "../common/host.ts";

/** A replica records a line whenever it has received this many more bytes. */
const reportMinBytes = 20_000;

/** Wraps the hooks `answer` and `ask`, through which all requests and replies pass. Call it before the queue is opened. */
export function watchTraffic(peer: Peer, host: Host): void {
  const hooks: ExtensionHooks = Reflect.get(peer, extensionKey);
  const [answer, ask] = [hooks.answer.bind(hooks), hooks.ask.bind(hooks)];
  let [totalBytes, recordedBytes] = [0, 0];
  const count = (payload: Uint8Array | undefined): void => {
    totalBytes += payload?.length ?? 0;
    if (totalBytes - recordedBytes < reportMinBytes) return;
    recordedBytes = totalBytes;
    host.record({ event: "traffic", totalBytes });
  };
  hooks.answer = (topic, responder) =>
    answer(topic, (question) => {
      count(question.payload);
      return responder(question);
    });
  hooks.ask = (...given) => {
    const asking = ask(...given);
    void asking.then(count);
    return asking;
  };
}
