/** Starts a seed or a classic peer like the original programs, which ask for their port. */
import { ListenError } from "../../../peer/net/errors.ts";
import { failureOf } from "../failure.ts";
import { type PortOwner, typedPort } from "../options/port-argument.ts";
import { type Output, type OutputOptions, printFailure } from "./output.ts";
import type { ShutdownSignal } from "./shutdown-signal.ts";
import { askPort, type StandardInput } from "./standard-input.ts";

/** Who asks for a port, and where. */
export interface PortPrompt {
  readonly owner: PortOwner;
  /** The first answer, if the command line has it. */
  readonly argument: string | undefined;
  readonly options: OutputOptions;
  readonly input: StandardInput;
  readonly output: Output;
  readonly shutdown: ShutdownSignal;
}

/**
 * Calls `start` with the port that the user types. At a terminal, a wrong port is reported and asked for again. From a
 * pipe it is an error, because the next line was not written as a correction.
 *
 * @returns undefined if the user ends the command at the prompt
 */
export async function startOnTypedPort<Started>(
  { owner, argument, options, input, output, shutdown }: PortPrompt,
  start: (port: number) => Promise<Started>,
): Promise<Started | undefined> {
  const ask = () => Promise.race([askPort(input, owner, output), shutdown.requested.then(() => undefined)]);
  for (let answer = argument ?? (await ask()); answer !== undefined; answer = await ask()) {
    let port: number | undefined;
    try {
      port = typedPort(owner, answer);
      return await start(port);
    } catch (error) {
      const isPortWrong = port === undefined || isPortUnavailable(error);
      if (!isPortWrong || !process.stdin.isTTY) throw error;
      printFailure(failureOf(error).message, options);
    }
  }
  return undefined;
}

/**
 * The folder for the log, or undefined for no log. A program whose port was typed logs to the current folder, like the
 * original programs. Others need `--log-dir`, because the current folder may be read-only in a container.
 */
export function logFolder({ logDir }: { readonly logDir?: string }, isPortTyped: boolean): string | undefined {
  return logDir ?? (isPortTyped ? "." : undefined);
}

function isPortUnavailable(error: unknown): boolean {
  return error instanceof ListenError && (error.code === "port-taken" || error.code === "port-forbidden");
}
