/** `hearsay request` and `hearsay dispatch`: join the network for a moment, call one peer, print its answer, and leave. */
import { Command, Option } from "commander";
import { HearsayError } from "../../../peer/api/errors.ts";
import type { Answer } from "../../../peer/api/outbound/unicast.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import { action } from "../action.ts";
import { exitAlone, exitFailed, exitFine } from "../exit-codes.ts";
import { Failure } from "../failure.ts";
import type { ObserverOptions } from "../observer.ts";
import { callTimeoutOption, contactOptions, day, joinDefaultMs, portOption, secondsOption } from "../options/flags.ts";
import { countValue, durationValue, topicValue } from "../options/values.ts";
import { payloadFields, payloadText } from "../terminal/message-print.ts";
import { type Output, withProgress } from "../terminal/output.ts";
import { wholeInput } from "../terminal/whole-input.ts";

interface RequestCommandOptions extends Partial<ObserverOptions> {
  readonly key?: string;
  readonly retry?: boolean;
}

interface DispatchCommandOptions extends ObserverOptions {
  readonly attempts?: number;
  /** In milliseconds. */
  readonly jobTimeout?: number;
}

/** Defines `hearsay request`, which exits with code 7 if the topic has no responder. */
export function requestCommand(): Command {
  return callCommand("request", "request")
    .summary("send a request to one responder, and print its answer")
    .description("Joins the network, asks one peer whose program calls peer.answer() for this topic, and leaves.")
    .option("--key <key>", "requests with the same key go to the same responder (default: any responder)")
    .option("--retry", "retry on another responder if the first one dies or leaves; the handler must be idempotent")
    .addOption(callTimeoutOption("the answer"))
    .addHelpText("after", requestHelp)
    .action(action(runRequest));
}

/** Defines `hearsay dispatch`. Its `--timeout` covers only the join, and `--job-timeout` the job. */
export function dispatchCommand(): Command {
  return callCommand("dispatch", "job")
    .summary("dispatch a job to a worker, and print its result")
    .description(
      "Joins the network, sends the job to one peer whose program calls peer.work() for this topic, and waits for the " +
        "result. The job exists only while this command runs.",
    )
    .option("--attempts <count>", "maximum number of attempts (default: 5)", countValue(1, 1_000_000))
    .addOption(
      new Option(
        "--job-timeout <time>",
        "timeout for the job, including its time in the queue (default: no limit)",
      ).argParser(durationValue(1, day)),
    )
    .addOption(secondsOption("--timeout <time>", "timeout for joining the network", 10))
    .addHelpText("after", dispatchHelp)
    .action(action(runDispatch));
}

function callCommand(name: string, what: string): Command {
  return contactOptions(new Command(name))
    .argument("<topic>", `topic of the ${what}, 1 to 255 bytes`, topicValue)
    .argument("[text]", `text of the ${what}, or - to read it from standard input (default: empty)`)
    .addOption(portOption());
}

function runRequest(topic: string, text: string | undefined, options: RequestCommandOptions): Promise<number> {
  const { key, retry, timeout: timeoutMs } = options;
  return call(text, { timeout: joinDefaultMs, ...options }, "the answer", (peer, payload) =>
    peer.request(topic, payload, { ...(key !== undefined && { key }), retry, timeoutMs }),
  );
}

function runDispatch(topic: string, text: string | undefined, options: DispatchCommandOptions): Promise<number> {
  const { attempts, jobTimeout: timeoutMs } = options;
  return call(text, options, "the result", (peer, payload, output) => {
    peer.on("no-worker", ({ message }) => output.warning(message));
    return peer.dispatch(topic, payload, { attempts, timeoutMs });
  });
}

async function call(
  text: string | undefined,
  options: ObserverOptions,
  awaited: string,
  begin: (peer: Peer, payload: Uint8Array | string, output: Output) => Promise<Answer>,
): Promise<number> {
  const { withObserver } = await import("../observer.ts");
  const payload = text === "-" ? await wholeInput() : (text ?? "");
  return withObserver(options, `stopped before ${awaited} came`, async (peer, output) => {
    try {
      const answer = await withProgress(output, `waiting for ${awaited}`, begin(peer, payload, output));
      output.text(payloadText(answer));
      output.jsonLine({ peer: answer.peer.address, id: answer.peer.id, ...payloadFields(answer) });
      return exitFine;
    } catch (error) {
      if (!(error instanceof HearsayError) || error.code === "closed") throw error;
      output.jsonLine({ error: error.code, message: error.message, detail: error.detail });
      // The worker's result is at fault, and not the command line.
      if (error.code === "bad-payload") throw new Failure(error.message, exitFailed, error);
      throw error.code === "no-responder" ? new Failure(error.message, exitAlone, error) : error;
    }
  });
}

const requestHelp = `
The exit code is 7 if the topic has no responder, and 1 if the handler failed or
its peer is gone.

Examples:
  hearsay request price '{"item":"tea"}' --seed 127.0.0.1:5001
  hearsay request render - --key ann < page.md`;

const dispatchHelp = `
Without a worker, the command warns and keeps waiting. The exit code is 1 if the
handler failed, its result can't be sent, or its peer is gone. For durable jobs,
see hearsay queue --help.

Examples:
  hearsay dispatch resize photo-17.jpg --seed 127.0.0.1:5001
  hearsay dispatch report - --job-timeout 10m < query.json`;
