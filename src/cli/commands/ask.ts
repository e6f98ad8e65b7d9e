/** `hearsay ask`: joins the network for a moment, asks all peers, prints their answers, and leaves. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Answer } from "../../api/requests.js";
import { printable, textOf } from "../../observe/words.js";
import { exitFine, exitInterrupted, exitTimeout } from "../exit-codes.js";
import { Failure } from "../failure.js";
import { type ContactOptions, readSomeContacts } from "../options/contacts.js";
import { Departure } from "../terminal/departure.js";
import { Output, type OutputOptions } from "../terminal/output.js";
import { withProgress } from "../terminal/progress.js";
import { Visit, type VisitOptions } from "./visit.js";

/** The options of `hearsay ask`. */
export interface AskCommandOptions extends OutputOptions, ContactOptions, VisitOptions {}

/** Time in which all peers hear of this one. A peer of release 0.2 does not answer before that. */
const settleMs = 500;

/** Asks a question. Resolves with the exit code when all peers have answered, died or left. */
export async function runAsk(topic: string, text: string | undefined, options: AskCommandOptions): Promise<number> {
  const departure = new Departure();
  const output = new Output(options, () => departure.requestOnce());
  const visit = await Visit.begin(await readSomeContacts(options), options);
  const { peer } = visit;
  const work = async () => {
    await visit.join(output);
    await sleep(settleMs);
    const asking = peer.ask(topic, text, { timeoutMs: options.timeout });
    const { answers, missing } = await withProgress(output, "waiting for answers", asking);
    for (const answer of answers) {
      output.line(`${answer.peer.address}: ${printable(shownOf(answer))}`);
      output.jsonLine({ peer: answer.peer.address, id: answer.peer.id, ...fieldsOf(answer) });
    }
    for (const { peer: silent, reason, message } of missing) {
      output.warning(`No answer from ${silent.address}: ${printable(message)}`);
      output.jsonLine({ peer: silent.address, id: silent.id, missing: reason, message });
    }
    return missing.length === 0 ? exitFine : exitTimeout;
  };
  const code = await Promise.race([work(), departure.requested.then(() => undefined)]);
  await peer.close();
  await output.flush();
  if (code !== undefined) return code;
  throw new Failure("stopped before all peers had answered", exitInterrupted);
}

function fieldsOf(answer: Answer): object {
  const text = textOf(answer);
  return text === undefined ? { base64: Buffer.from(answer.payload).toString("base64") } : { text };
}

function shownOf(answer: Answer): string {
  return textOf(answer) ?? Buffer.from(answer.payload).toString("base64");
}
