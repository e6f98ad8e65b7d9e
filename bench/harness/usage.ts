/** What a process has used, read from outside, so that brokers and peers are measured alike. Linux only. */
import { readdirSync, readFileSync } from "node:fs";

export interface Usage {
  /** The CPU time of all threads since the process started. */
  readonly cpuMs: number;
  /** Calls of `write` and `writev` since its start. Most go to sockets; some wake another thread. */
  readonly writes: number;
  readonly residentBytes: number;
}

export function usageOf(pid: number): Usage {
  const read = (name: string) => readFileSync(`/proc/${pid}/${name}`, "utf8");
  // `stat` counts in steps of 10 ms, which is more than an idle peer uses.
  const threadsNs = readdirSync(`/proc/${pid}/task`).map((thread) =>
    Number.parseInt(read(`task/${thread}/schedstat`), 10),
  );
  return {
    cpuMs: threadsNs.reduce((sum, ns) => sum + ns / 1e6, 0),
    writes: Number(/^syscw: (\d+)/m.exec(read("io"))?.[1]),
    residentBytes: 1_024 * Number(/^VmRSS:\s+(\d+)/m.exec(read("status"))?.[1]),
  };
}
