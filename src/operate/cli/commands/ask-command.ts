/** `hearsay ask`: joins the network for a moment, asks all peers, prints their answers, and leaves. */

import { setTimeout as sleep } from "node:timers/promises";
import { Command } from "commander";
import { action } from "../action.ts";
import { exitFine, exitTimeout } from "../exit-codes.ts";
import type { ObserverOptions } from "../observer.ts";
import { callTimeoutOption, contactOptions, joinDefaultMs, portOption } from "../options/flags.ts";
import { topicValue } from "../options/values.ts";
import { onOneLine } from "../terminal/escapes.ts";
import { payloadFields, textOrBase64 } from "../terminal/message-print.ts";
import { withProgress } from "../terminal/output.ts";

/** Time for the member list to spread, so that this peer knows whom to ask, and is known to them. */
const settleMs = 500;

/** `hearsay ask` joins as an observer, sends one request to every peer, and prints the answers. */
export function askCommand(): Command {
  return contactOptions(
    new Command("ask")
      .summary("send a request to all peers, and print their answers")
      .description(
        "Joins the network, sends the request to all peers, prints their answers, and leaves. A peer answers if its program calls " +
          "peer.answer() for this topic.",
      ),
  )
    .argument("<topic>", "topic of the request, 1 to 255 bytes", topicValue)
    .argument("[text]", "payload of the request (default: empty)")
    .addOption(portOption())
    .addOption(callTimeoutOption("the answers"))
    .addHelpText("after", askHelp)
    .action(action(runAsk));
}

/** Sends the request. Resolves with the exit code when all peers have answered, died or left. */
async function runAsk(topic: string, text: string | undefined, options: Partial<ObserverOptions>): Promise<number> {
  const { withObserver } = await import("../observer.ts");
  return withObserver(
    { timeout: joinDefaultMs, ...options },
    "stopped before all peers had answered",
    async (peer, output) => {
      await sleep(settleMs);
      const asking = peer.ask(topic, text, { timeoutMs: options.timeout });
      const { answers, missing } = await withProgress(output, "waiting for answers", asking);
      for (const answer of answers) {
        output.line(`${answer.peer.address}: ${onOneLine(textOrBase64(answer))}`);
        output.jsonLine({ peer: answer.peer.address, id: answer.peer.id, ...payloadFields(answer) });
      }
      for (const { peer: silent, reason, message } of missing) {
        output.warning(`No answer from ${silent.address}: ${message}`);
        output.jsonLine({ peer: silent.address, id: silent.id, missing: reason, message });
      }
      return missing.length === 0 ? exitFine : exitTimeout;
    },
  );
}

const askHelp = `
If a peer does not answer in time, a warning gives the reason, and the exit code
is 8.

Examples:
  hearsay ask version --seed 127.0.0.1:5001
  hearsay ask load --json | jq .text    # reads the seeds from config.txt`;
