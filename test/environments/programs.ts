/** Runs `program.mjs`, and reads its answers. */
import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import type { CreateSeedOptions, PeerOptions } from "../../src/index.ts";
import { Land } from "../peer/net/namespaces/land.ts";

const isRequired = process.env.CI === "true" || process.env.HEARSAY_REQUIRE_NAMESPACES === "1";
/** Whether tests with machines of their own are skipped here. */
export const hasNoMachines = !isRequired && Land.obstacle() !== undefined;

/** The program's file. */
export const program = fileURLToPath(new URL("./program.mjs", import.meta.url));

/** The program's role and options. */
export type Role =
  | { readonly seed: CreateSeedOptions }
  /** `greetings`: how many peers must greet it, including itself. `tellsRefusals`: whether it reports refusals. */
  | { readonly peer: PeerOptions; readonly greetings: number; readonly tellsRefusals?: boolean };

/** One line of its output. */
export interface Answer {
  readonly address?: string;
  readonly port?: number;
  /** The addresses of the peers whose greetings have arrived, in order. */
  readonly heard?: readonly string[];
  /** Why the program refused a connection. */
  readonly refused?: string;
  /** The code of the error that ended the program. */
  readonly code?: string;
}

/** Runs the program on a machine of its own: a network namespace. */
export function runOn(namespace: string, role: Role): ChildProcess {
  const inside = ["netns", "exec", namespace, process.execPath, program, JSON.stringify(role)];
  return spawn("ip", inside, { stdio: ["pipe", "pipe", "inherit"] });
}

/** Returns a function that reads the program's next line. Only the test's timeout limits the wait. */
export function answersOf(child: Pick<ChildProcess, "stdout">): () => Promise<Answer> {
  const lines = createInterface(child.stdout!)[Symbol.asyncIterator]();
  return async () => {
    const { value, done } = await lines.next();
    if (done) throw new Error("the program has ended");
    return JSON.parse(value) as Answer;
  };
}
