/** The port that a user types for `hearsay seed` or `hearsay peer`, as an argument or at the prompt. */
import { quotedUnlessKey } from "../../../peer/net/security/key-text.ts";
import { usageFailure } from "../failure.ts";
import { readPort } from "./values.ts";

/** A command that takes its port as an argument. */
export type PortOwner = "seed" | "peer";

/** An error quotes at most this many characters of a wrong port. */
const shownMax = 40;

/**
 * The text that stands for the port on the command line, if `--port` does not. It is not checked yet, because a terminal
 * gets to correct it.
 *
 * @throws Failure if the port is given in both ways, which differ in their interfaces and logs
 */
export function portArgument(
  owner: PortOwner,
  argument: string | undefined,
  options: { readonly port?: number },
): string | undefined {
  if (options.port === undefined || argument === undefined) return argument;
  throw usageFailure(`give the port either as an argument or with --port, not both; see hearsay ${owner} --help`);
}

/** Reads a typed port. Throws a {@link Failure} for any other text. */
export function typedPort(owner: PortOwner, text: string): number {
  const answer = text.trim();
  const port = readPort(answer);
  if (port !== undefined) return port;
  throw usageFailure(`${quotedUnlessKey(answer, shownMax)} is not a port: ${adviceFor(owner, answer)}`);
}

/** An address is usually a line of `config.txt`. Its port is right for a seed, but a peer needs one of its own. */
function adviceFor(owner: PortOwner, answer: string): string {
  const port = readPort(/:(\d+)$/.exec(answer)?.[1] ?? "");
  if (port === undefined) return "expected a number from 0 (any free port) to 65535";
  if (owner === "seed") return `give only the number, ${port}`;
  return "give only the number that this peer listens on. The address of a seed belongs in config.txt or --seed";
}
