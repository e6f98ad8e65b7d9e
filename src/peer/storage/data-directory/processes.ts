/** The list of the processes that use a data directory, and the decision which of them still run. */
import { readdirSync, statSync } from "node:fs";
import { uptime } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { PipeTaker, ProcessListener } from "../../api/data-directory.ts";
import { isolated } from "../../net/platform/async-context.ts";
import { machineId } from "../../net/platform/machine.ts";
import { realPathOf } from "../real-path.ts";
import { entryFileOf, listProcesses, type ProcessEntry, readEntry } from "./entries.ts";
import { heartbeatFileOf, heartbeatIntervalMs, lastHeartbeatOf, silenceMsOf } from "./heartbeat.ts";
import { layoutOf, removeIfPossible } from "./layout.ts";
import { pipeOver } from "./socket-pipe.ts";
import { connectTo, type SocketEnd, socketNameOf } from "./sockets.ts";

/** A process creates its socket just before its entry, so a socket this old without an entry is an orphan. */
const orphanedMs = 60_000;
/** The system refuses a connection at once. Only the pipe of a stalled process takes longer: 30 s on Windows. */
const refusalMaxMs = 1_000;
const reconnectMs = 500;
/** How long a new process waits for a heartbeat from another machine. */
const watchMs = 5 * heartbeatIntervalMs;
const watchStepMs = 100;

/** What the end of a connection says about a process. `elsewhere`: it has recently run on another machine. */
type Verdict = "running" | "stalled" | "elsewhere" | "ended";

function filesOf(name: string): string[] {
  return [entryFileOf(name), socketNameOf(name), heartbeatFileOf(name)];
}

/** The processes of one directory. */
export class ProcessList {
  /** The directory's real path. It is resolved only once, because a deployment may remove a link that leads to it. */
  readonly directory: string;
  readonly folder: string;

  constructor(dataDir: string) {
    this.directory = realPathOf(dataDir);
    this.folder = layoutOf(this.directory).processes;
  }

  /** @throws the errors of Node.js */
  names(): string[] {
    return listProcesses(this.folder);
  }

  /** All entries, including those of processes that have ended. @throws the errors of Node.js */
  entries(): ProcessEntry[] {
    return this.names().flatMap((name) => this.entryOf(name) ?? []);
  }

  entryOf(name: string): ProcessEntry | undefined {
    return readEntry(this.folder, name);
  }

  /** How much longer a process may stay silent before it has exceeded its `maxPauseMs`. */
  remainingPauseMsOf({ name, maxPauseMs }: ProcessEntry): number {
    return maxPauseMs + heartbeatIntervalMs - (silenceMsOf(this.folder, name) ?? 0);
  }

  /** Removes the files of a process. If that fails, the next process that finds it ended tries again. */
  remove(name: string): void {
    for (const file of filesOf(name)) removeIfPossible(join(this.folder, file));
  }

  /**
   * The entries of the named processes that run on this machine, without placeholders. Entries of ended processes are
   * removed.
   */
  async running(names: readonly string[] = this.names()): Promise<ProcessEntry[]> {
    const entries = await Promise.all(
      names.map(async (name) => {
        const verdict = await this.#probe(name);
        if (verdict === "ended") this.remove(name);
        return verdict === "ended" || verdict === "elsewhere" ? undefined : this.entryOf(name);
      }),
    );
    return entries.filter((entry): entry is ProcessEntry => entry !== undefined && !entry.isPlaceholder);
  }

  /**
   * Checks that no other machine uses the directory. After a reboot, or on a volume that has moved, stale entries also
   * look like those of another machine. Only a new heartbeat tells the two cases apart, so this waits for one if the
   * last heartbeat is recent. If none comes, the entry is removed.
   *
   * This misses a machine whose processes all stall for 10 s, or whose runtime hides /proc, as Deno does.
   *
   * @throws Error as a rejection, if another machine uses the directory; the errors of Node.js
   */
  async refuseOtherMachines(signal?: AbortSignal): Promise<void> {
    const watch = async ({ name, pid }: ProcessEntry): Promise<void> => {
      const before = lastHeartbeatOf(this.folder, name);
      if ((await this.#probe(name)) !== "elsewhere") return;
      for (let waitedMs = 0; waitedMs < watchMs; waitedMs += watchStepMs) {
        await sleep(watchStepMs, undefined, { signal });
        const last = lastHeartbeatOf(this.folder, name);
        if (last === undefined) break;
        if (last !== before) throw otherMachineError(pid);
      }
      this.remove(name);
    };
    await Promise.all(this.entries().filter(isOfOtherMachine).map(watch));
  }

  /** Removes the files of processes that were killed before they were listed. @throws the errors of Node.js */
  removeOrphans(): void {
    const used = new Set(this.names().flatMap(filesOf));
    for (const file of readdirSync(this.folder)) {
      if (!/\.(?:sock|draft|alive)$/.test(file) || used.has(file)) continue;
      // With `bigint`, Node.js stores the result in a separate buffer, which avoids the bug described in
      // `removeIfPossible`.
      const stats = statSync(join(this.folder, file), { bigint: true, throwIfNoEntry: false });
      const changedAt = stats === undefined ? Date.now() : Math.min(Number(stats.mtimeMs), Number(stats.ctimeMs));
      if (Date.now() - changedAt > orphanedMs) removeIfPossible(join(this.folder, file));
    }
  }

  /**
   * Connects to a process. Connections pile up at a stalled one until the system takes no more. The listener must not
   * mistake that for an answer or an exit, so such a connection is tried again.
   *
   * @param asker - the name with which to ask for the lock
   * @returns a function that ends the connection
   */
  connect(name: string, listener: ProcessListener, asker?: string): () => void {
    let timer: NodeJS.Timeout | undefined;
    let disconnect: () => void;
    const attempt = (): void => {
      disconnect = connectTo(this.folder, name, {
        asker,
        onAnswer: () => listener.onAnswer?.(),
        onClose: (end) => {
          const verdict = this.#verdictOn(name, end);
          if (verdict !== "stalled") return listener.onClose(verdict === "ended");
          timer = setTimeout(attempt, reconnectMs);
          timer.unref?.();
        },
      });
    };
    attempt();
    return () => {
      clearTimeout(timer);
      disconnect();
    };
  }

  /** See `DataDirectory.openPipe`. The pipe begins after the byte with which the process accepts the connection. */
  openPipe(name: string, take: PipeTaker): void {
    isolated(() => connectTo(this.folder, name, { onAnswer: (socket) => pipeOver(socket, take), onClose() {} }));
  }

  #probe(name: string): Promise<Verdict> {
    return new Promise((resolve) => {
      const finish = (verdict: Verdict): void => {
        clearTimeout(timer);
        disconnect();
        resolve(verdict);
      };
      // If this process was stalled itself, a refusal may be waiting to be read. So it waits a little longer before it
      // decides.
      let timer = setTimeout(() => {
        timer = setTimeout(() => finish("stalled"), watchStepMs);
      }, refusalMaxMs);
      const disconnect = connectTo(this.folder, name, {
        onConnect: () => finish("running"),
        onClose: (end) => finish(this.#verdictOn(name, end)),
      });
    });
  }

  #verdictOn(name: string, end: SocketEnd): Verdict {
    if (end === "closed") return "running";
    if (end === "full") return "stalled";
    const entry = this.entryOf(name);
    if (entry === undefined) return "ended";
    const silenceMs = (): number => silenceMsOf(this.folder, name) ?? Number.POSITIVE_INFINITY;
    if (isOfOtherMachine(entry)) return silenceMs() < Math.max(watchMs, entry.maxPauseMs) ? "elsewhere" : "ended";
    // macOS and the BSDs also refuse a connection when the backlog is full.
    const isAmbiguous = end === "refused" && process.platform !== "linux" && process.platform !== "win32";
    return isAmbiguous && exists(entry.pid, silenceMs()) ? "stalled" : "ended";
  }
}

function isOfOtherMachine({ machine = "" }: ProcessEntry): boolean {
  return machine !== "" && machineId() !== "" && machine !== machineId();
}

function otherMachineError(pid: number): Error {
  return new Error(
    `process ${pid} on another machine uses it: give each machine its own directory on a local disk, and connect them with HEARSAY_PEERS. A host and the containers of its Docker Desktop are two machines`,
  );
}

/**
 * Whether a process ID is in use. An ID from before the last boot doesn't count, because it belongs to another process.
 * Neither does this process's own ID, which can't show whether a thread still runs.
 */
function exists(pid: number, silenceMs: number): boolean {
  try {
    // Signal 0 only checks that the process exists.
    return pid !== process.pid && silenceMs < uptime() * 1_000 && process.kill(pid, 0);
  } catch {
    return false;
  }
}
