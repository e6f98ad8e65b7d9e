/** Runs the built command line as people do: as a process of its own, in a folder of its own. */
import { type ChildProcessWithoutNullStreams, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { atEnd, expectNoCrash, tempFolder } from "../../support/cleanup.ts";
import { type Ended, zeroUnlessRead } from "../../support/exit-codes.ts";
import { inTime, until as untilTrue } from "../../support/patience.ts";

const commandLine = fileURLToPath(new URL("../../../lib/cli/main.js", import.meta.url));

/** Whether `script` of util-linux is there to give a command a terminal. CI must have it. */
export function hasScript(): boolean {
  return process.env.CI === "true" || /util-linux/.test(String(spawnSync("script", ["--version"]).stdout ?? ""));
}

/** One running command. */
export interface Running {
  readonly child: ChildProcessWithoutNullStreams;
  stdout(): string;
  stderr(): string;
  /** The parsed lines of `--json`. */
  events(): Record<string, unknown>[];
  /**
   * Resolves with the exit code, or with null if the test has killed the command. Rejects after any other signal, and if
   * the command takes too long. Without a call of this, a command that fails also fails the test.
   */
  exit(): Promise<number | null>;
  /** Like `exit`, with the output. The exit code must be 0 unless the test reads it. */
  result(): Promise<Ended>;
}

/** A folder and the commands running in it. */
export class Workshop {
  readonly folder = tempFolder();
  readonly #children: ChildProcessWithoutNullStreams[] = [];
  readonly #user: { readonly uid?: number; readonly gid?: number };
  readonly #entry: string;

  /**
   * @param uid - the user who runs the commands, which only root may choose. Default: this user
   * @param entry - the built file to run. Default: `hearsay`
   */
  constructor(uid?: number, entry = commandLine) {
    this.#user = uid === undefined ? {} : { uid, gid: uid };
    this.#entry = entry;
    atEnd(() => this.close());
  }

  /**
   * Runs the program with these arguments; `input` is written to its standard input, which then ends.
   *
   * @param through - a command that starts the program, such as `ip netns exec name`
   */
  run(args: readonly string[], input?: string, env: NodeJS.ProcessEnv = {}, through: readonly string[] = []): Running {
    const options = { cwd: this.folder, env: { ...process.env, ...env }, ...this.#user };
    const [program, ...words] = [...through, process.execPath, this.#entry, ...args];
    const child = spawn(program!, words, options);
    this.#children.push(child);
    child.stdin.on("error", () => {});
    if (input !== undefined) child.stdin.end(input);
    let stdout = "";
    let stderr = "";
    child.stdout.setEncoding("utf8").on("data", (text: string) => {
      stdout += text;
    });
    child.stderr.setEncoding("utf8").on("data", (text: string) => {
      stderr += text;
    });
    const closed = once(child, "close");
    const command = args.join(" ");
    let isAwaited = false;
    expectNoCrash(
      child,
      () => isAwaited,
      () => stderr,
    );
    const exit = async () => {
      isAwaited = true;
      await inTime(closed, `the end of ${command}`).catch((error: Error) => {
        child.kill("SIGKILL");
        throw new Error(`${error.message}\n${stderr}`);
      });
      if (child.signalCode !== null && !child.killed)
        throw new Error(`${command} has ended with ${child.signalCode}:\n${stderr}`);
      return child.exitCode;
    };
    return {
      child,
      stdout: () => stdout,
      stderr: () => stderr,
      events: () =>
        stdout
          .split("\n")
          .slice(0, -1)
          .map((line) => JSON.parse(line) as Record<string, unknown>),
      exit,
      result: async () => zeroUnlessRead({ code: await exit(), stdout, stderr }, command, stderr),
    };
  }

  /** Runs a seed or peer and waits until it listens. */
  async listening(args: readonly string[], input?: string): Promise<Running & { readonly port: number }> {
    const running = this.run(args, input);
    // Native peers keep stdout for messages.
    const port = () => /is listening on port (\d+)/.exec(running.stdout() + running.stderr())?.[1];
    await until(() => port() !== undefined, `${args.join(" ")} listens`, running);
    return { ...running, port: Number(port()) };
  }

  /** The text of a file in the folder. */
  read(name: string): string {
    return readFileSync(join(this.folder, name), "utf8");
  }

  /** Ends all commands, and removes the folder. That also happens when the test or the file that made the workshop ends. */
  close(): void {
    for (const child of this.#children) child.kill("SIGKILL");
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 3 });
  }
}

/** Waits until the condition is true. The timeout error shows the output of the command. */
export function until(condition: () => boolean, what: string, running?: Running): Promise<void> {
  return untilTrue(condition, () => `${what}\n${running?.stdout() ?? ""}\n${running?.stderr() ?? ""}`);
}

/** The link of the dashboard of `hearsay up`, from the private file that it names because its output is a pipe. */
export function dashboardLink(up: Running): string {
  return readFileSync(/the link with the token in (.+)/.exec(up.stdout())![1]!, "utf8").trim();
}
