/**
 * Many peers under test: all in the test's own process, or each in a process of its own. A scenario is written once, for
 * {@link Actors}, and played with both.
 */
import { type ChildProcess, execFileSync, fork, type StdioOptions, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { atEnd, atFileEnd, expectNoCrash } from "../../support/cleanup.ts";
import { freePort } from "../../support/ports.ts";
import {
  Actor,
  type ActorCommand,
  type ActorStart,
  type Phase,
  type Report,
  type Sayings,
  type Stream,
  type Streamed,
} from "./actor.ts";
import { Crossing, type Crossings } from "./crossings.ts";

/** Where the peers run. */
export type Kind = "in one process" | "as processes";

/** One peer under test, in this process or another. */
export interface Played {
  readonly id: string;
  /** The advertised address, which is that of its proxy if it has one. */
  readonly address: string;
  join(): Promise<void>;
  stream(stream: Stream): Promise<Streamed>;
  /** Ends the stream early. */
  endStream(): Promise<void>;
  beginPhase(): Promise<void>;
  phase(): Promise<Phase>;
  report(): Promise<Report>;
  /** The peer's membership events and member list. */
  sayings(): Promise<Sayings>;
  /** Blocks the event loop for this long. */
  block(ms: number): Promise<void>;
  /** Leaves gracefully. */
  close(): Promise<void>;
  /** The process's memory use after garbage collection. */
  usedBytes(): Promise<number>;
  /** The number of messages that a new subscription replays. It assumes a single origin. */
  readAgain(): Promise<number>;
  /** Ends the peer abruptly. A separate process gets SIGKILL. */
  kill(): Promise<void>;
  /** SIGSTOP and SIGCONT; only for processes. */
  signal(signal: "SIGSTOP" | "SIGCONT"): void;
}

type Tell = <Value>(command: ActorCommand, argument?: unknown) => Promise<Value>;

/** The actor, bundled with some version of the library. */
export interface ActorBuild {
  readonly Actor: typeof Actor;
  /** The path of the bundled `actor-process.ts`. */
  readonly program: string;
}

/** Starts peers, which end with the test. */
export class Actors {
  readonly #kind: Kind;
  readonly #build: ActorBuild | undefined;

  /** @param build - default: the current sources */
  constructor(kind: Kind, build?: ActorBuild) {
    this.#build = build;
    this.#kind = kind;
  }

  /**
   * Starts a peer that joins through the given addresses. `crossings` puts it behind a proxy, `namespace` runs its
   * process in that network namespace, and `clockAheadMs` shifts its process's wall clock.
   */
  async start(
    peers: readonly string[],
    options: Partial<ActorStart> & {
      readonly crossings?: Crossings;
      readonly namespace?: string;
      readonly clockAheadMs?: number;
    } = {},
  ): Promise<Played> {
    const { crossings, namespace, clockAheadMs = 0, ...rest } = options;
    const port = crossings === undefined ? (rest.port ?? 0) : await freePort();
    const crossing = crossings === undefined ? undefined : await Crossing.open(crossings, port);
    const { tell, kill, signal } =
      this.#kind === "as processes" ? this.#process(namespace, clockAheadMs) : this.#here();
    // A crossing reads the dialer's hello, so the links can't be encrypted.
    const proxied = crossing === undefined ? {} : { advertise: crossing.address, insecure: true };
    const start: ActorStart = {
      ...rest,
      port,
      peer: { peers, ...rest.peer, ...proxied },
    };
    const { id, address } = await tell<{ id: string; address: string }>("start", start);
    return {
      id,
      address,
      join: () => tell("join"),
      stream: (stream) => tell("stream", stream),
      endStream: () => tell("endStream"),
      beginPhase: () => tell("beginPhase"),
      phase: () => tell("phase"),
      report: () => tell("report"),
      sayings: () => tell("sayings"),
      block: (ms) => tell("block", ms),
      close: () => tell("close"),
      usedBytes: () => tell("usedBytes"),
      readAgain: () => tell("readAgain"),
      kill,
      signal,
    };
  }

  #here(): { tell: Tell } & Pick<Played, "kill" | "signal"> {
    const actor = new (this.#build?.Actor ?? Actor)();
    let isOver = false;
    const kill = async () => {
      if (!isOver) await actor.crash();
      isOver = true;
    };
    atEnd(kill);
    return {
      tell: (command, argument) => (actor[command] as (argument: unknown) => Promise<never>).call(actor, argument),
      kill,
      signal: () => {
        throw new Error("signals are for processes");
      },
    };
  }

  #process(namespace: string | undefined, clockAheadMs: number): { tell: Tell } & Pick<Played, "kill" | "signal"> {
    const stdio: StdioOptions = ["ignore", "inherit", "inherit", "ipc"];
    const file = this.#build?.program ?? actorProgram();
    const inside = ["netns", "exec", namespace ?? "", process.execPath, file];
    const execArgv = clockAheadMs === 0 ? [] : ["--import", movedClock(clockAheadMs)];
    const child = namespace === undefined ? fork(file, { stdio, execArgv }) : spawn("ip", inside, { stdio });
    const exited = once(child, "exit");
    const kill = async () => {
      child.kill("SIGKILL");
      // Wait for the exit, so that the port is free.
      await exited;
    };
    atEnd(kill);
    expectNoCrash(child, () => false);
    return { tell: tellerOf(child), kill, signal: (signal) => void child.kill(signal) };
  }
}

/** A module that sets a process's wall clock, before anything else runs in it. */
function movedClock(aheadMs: number): string {
  const code = `const { now } = Date; Date.now = () => now() + ${aheadMs};`;
  return `data:text/javascript,${encodeURIComponent(code)}`;
}

interface Answer {
  readonly call: number;
  readonly value?: unknown;
  readonly error?: string;
}

function tellerOf(child: ChildProcess): Tell {
  const open = new Map<number, { resolve(value: unknown): void; reject(error: Error): void }>();
  let calls = 0;
  child.on("message", ({ call, value, error }: Answer) => {
    const waiting = open.get(call);
    open.delete(call);
    if (error === undefined) waiting?.resolve(value);
    else waiting?.reject(new Error(error));
  });
  child.on("exit", () => {
    for (const { reject } of open.values()) reject(new Error("the process has ended"));
  });
  return <Value>(command: ActorCommand, argument?: unknown) =>
    new Promise<Value>((resolve, reject) => {
      const call = ++calls;
      open.set(call, { resolve: resolve as (value: unknown) => void, reject });
      child.send({ call, command, argument }, (error) => {
        if (error !== null) reject(error);
      });
    });
}

let program: string | undefined;

/** Bundles the actor with its imports, so that processes start faster and a concurrent build can't affect them. */
function actorProgram(): string {
  if (program !== undefined) return program;
  const folder = mkdtempSync(join(tmpdir(), "hearsay-actor-"));
  atFileEnd(() => {
    program = undefined;
    rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
  });
  const source = fileURLToPath(new URL("actor-process.ts", import.meta.url));
  const options = ["--platform", "node", "--dir", folder, "--entryFileNames", "actor.mjs"];
  execFileSync(process.execPath, ["node_modules/rolldown/bin/cli.mjs", source, ...options]);
  program = join(folder, "actor.mjs");
  return program;
}
