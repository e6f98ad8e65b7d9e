/** Runs invalid command lines in this process, because starting a process takes far longer than the refusal itself. */
import type { EventEmitter } from "node:events";
import { refusalOf } from "../../../src/operate/cli/failure.ts";
import { makeProgram } from "../../../src/operate/cli/program.ts";

/** The exit code and the error line that a user would get. */
export interface Refusal {
  readonly code: number;
  readonly stderr: string;
}

/** Runs `hearsay` with these arguments in this folder, and returns its failure. Throws if the command succeeds. */
export async function refused(words: readonly string[], folder: string): Promise<Refusal> {
  const program = makeProgram();
  const forget = listenersKept();
  const home = process.cwd();
  process.chdir(folder);
  try {
    await program.parseAsync(words, { from: "user" });
  } catch (error) {
    const { exitCode, message } = refusalOf(error, program, words);
    return { code: exitCode, stderr: `error: ${message}\n` };
  } finally {
    process.chdir(home);
    forget();
  }
  throw new Error(`it is not refused: hearsay ${words.join(" ")}`);
}

/** Commands never remove their listeners from `process`. Returns a function that removes those added from now on. */
function listenersKept(): () => void {
  const places: readonly (readonly [EventEmitter, string])[] = [
    [process, "SIGINT"],
    [process, "SIGTERM"],
    [process, "SIGHUP"],
    [process.stdout, "error"],
    [process.stderr, "error"],
  ];
  const before = places.map(([emitter, event]) => emitter.listeners(event));
  return () => {
    for (const [index, [emitter, event]] of places.entries()) {
      for (const listener of emitter.listeners(event)) {
        if (!before[index]!.includes(listener)) emitter.off(event, listener as () => void);
      }
    }
  };
}
