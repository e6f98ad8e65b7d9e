/** Command lines that are refused, without a process for each: to start one takes far longer than to say no. */
import type { EventEmitter } from "node:events";
import { refusalOf } from "../../src/cli/failure.js";
import { makeProgram } from "../../src/cli/program.js";

/** What a refusal leaves behind. */
export interface Refusal {
  readonly code: number;
  readonly stderr: string;
}

/** What `hearsay` would answer to these words in this folder. Throws when it takes them. */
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

/** A command listens to its process until that ends. Returns what takes away the listeners that were added since. */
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
