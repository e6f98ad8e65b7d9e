/** What the checker's application needs from its process, which is virtual or real. */
import type { AnswerError } from "../../../src/peer/api/errors.ts";
import type { Entry, ProcessName } from "./lines.ts";
import { decode, type Label, type Labelled } from "./payloads.ts";
import type { Stages } from "./plan.ts";

/** The process in which one application runs. */
export interface Host {
  /** The number of the process, from 1 in the order of their start. */
  readonly number: number;
  /** The class `AnswerError` of the release that this process runs. */
  readonly AnswerError: typeof AnswerError;
  /** Appends to the history. The line survives a kill. */
  record(entry: Entry): void;
  sleep(forMs: number): Promise<void>;
  /** Blocks the event loop. */
  compute(forMs: number): void;
  /** Counts the peer's resources that the public API does not show. */
  inUse(): Record<string, number>;
  kill(): void;
  /** Lets the process end once nothing keeps it running. */
  exit(): void;
}

/** What the checker tells an application to do. */
export type Command = { readonly do: "calls"; readonly stages: Stages } | { readonly do: "drain" | "close" | "report" };

/** The program of a process. */
export interface Application {
  execute(command: Command): void;
}

/** The name of a process in a history. */
export function nameOf({ id, epoch }: { readonly id: string | undefined; readonly epoch: number }): ProcessName {
  return `${id?.slice(0, 8)}@${epoch}`;
}

/** Reads the label of a payload. Records `damage` if the payload differs from what was sent. */
export function labelOf(host: Host, received: Labelled): Label {
  const label = decode(received);
  if (label === undefined)
    host.record({ event: "damage", text: `a payload of ${received.payload.length} bytes is damaged` });
  return label ?? { id: "damaged" };
}

/** The `code` and `text` with which a history records a rejected call. */
export function rejectionOf(error: unknown): { code: string; text: string } {
  const { code, message, stack } = error as Error & { readonly code?: string };
  return code === undefined ? { code: "unknown", text: `${stack ?? error}` } : { code, text: message };
}
