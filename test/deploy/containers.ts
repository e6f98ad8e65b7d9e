/**
 * Runs containers of our image without Docker: as user 1000, on a read-only root, and as process 1 of their own PID
 * namespace. Needs Linux and root.
 */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { resolve } from "node:path";
import { promisify } from "node:util";
import { atEnd, tempFolder } from "../support/cleanup.ts";
import { runToEnd } from "../support/exit-codes.ts";
import { patienceMs, until } from "../support/patience.ts";
import { type Steps, scriptOf } from "./dockerfile.ts";

const run = promisify(execFile);

/** A running container. It is killed at the end of the test. */
export class RunningContainer {
  /** Its standard output and standard error so far. */
  log = "";
  /** Resolves with the exit code. */
  readonly ended: Promise<number | null>;
  readonly #supervisor: ChildProcess;

  /** @param network - the name of its network namespace */
  constructor(network: string, steps: Omit<Steps, "context" | "ready">) {
    const ready = { build: resolve("lib") };
    const built = { context: process.cwd(), ready };
    // The build stage is replaced by `lib`, so it needs no sources.
    const dockerfile = readFileSync("Dockerfile", "utf8").replace("COPY . .\n", "");
    const script = scriptOf(dockerfile, { ...built, ...steps });
    const words = [`--net=/run/netns/${network}`, "unshare", "--mount", "--pid", "--kill-child", "bash", "-c", script];
    const env = { ...process.env, TMPDIR: tempFolder() };
    this.#supervisor = spawn("nsenter", words, { env, stdio: ["ignore", "pipe", "pipe"] });
    for (const stream of [this.#supervisor.stdout!, this.#supervisor.stderr!]) {
      stream.setEncoding("utf8").on("data", (text: string) => (this.log += text));
    }
    this.ended = once(this.#supervisor, "close").then(([code]) => code);
    // The output closes only when the program has ended too, so its ports are free afterwards.
    atEnd(() => this.#supervisor.kill("SIGKILL") && this.ended);
  }

  /** Waits until the log has this text. Rejects with the log if the container ends first. */
  async logged(text: string): Promise<void> {
    await until(
      () => this.log.includes(text) || this.#supervisor.exitCode !== null,
      () => `"${text}" in:\n${this.log}`,
    );
    if (!this.log.includes(text)) throw new Error(`the container has ended:\n${this.log}`);
  }

  /** Signals its main process. Resolves with the exit code. */
  stop(signal: "SIGTERM" | "SIGKILL"): Promise<number | null> {
    process.kill(this.#pid, signal);
    return this.ended;
  }

  /** Like `kubectl exec` and `docker exec`. Resolves with the output, and rejects with it if the command fails. */
  async exec(...command: string[]): Promise<string> {
    const pid = this.#pid;
    const variables = readFileSync(`/proc/${pid}/environ`, "utf8").split("\0").slice(0, -1);
    const inside = [`--target=${pid}`, "--mount", "--net", "--pid", "--root", "--wd", "--setuid=1000", "--setgid=1000"];
    const words = [...inside, "env", "-i", ...variables, ...command];
    const { stdout } = await run("nsenter", words, { timeout: patienceMs }).catch(({ stdout, stderr }) => {
      throw new Error(`${command.join(" ")} has failed:\n${stdout}${stderr}`);
    });
    return stdout;
  }

  /** The status of a request to a port of this container. 0 if nothing answers. */
  async status(method: "GET" | "POST", port: number, path: string, token?: string): Promise<number> {
    const header = token === undefined ? [] : ["-H", `Authorization: Bearer ${token}`];
    const flags = ["-s", "--noproxy", "*", "-o", "/dev/null", "-w", "%{http_code}", "-X", method, ...header];
    const words = [`--target=${this.#pid}`, "--net", "curl", ...flags, `http://127.0.0.1:${port}${path}`];
    const { code, stdout, stderr } = await runToEnd("nsenter", words, { timeout: patienceMs });
    // If nothing answers, curl fails and prints 000.
    if (!/^\d{3}$/.test(stdout)) throw new Error(`curl has ended with ${code}:\n${stderr}`);
    return Number(stdout);
  }

  get #pid(): number {
    const { pid } = this.#supervisor;
    const children = `/proc/${pid}/task/${pid}/children`;
    const child = existsSync(children) ? Number(readFileSync(children, "utf8")) : 0;
    if (!(child > 0)) throw new Error(`the container is not running:\n${this.log}`);
    return child;
  }
}
