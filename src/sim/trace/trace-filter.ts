/** Selects lines of a trace, and formats them as text. */
import type { TraceLine } from "./trace-lines.ts";

/** Conditions for the lines. An undefined one accepts all lines. */
export interface TraceFilter {
  /** Numbers of peers. 0 means the network itself. */
  readonly peers?: readonly number[] | undefined;
  /** First time, in virtual milliseconds. */
  readonly fromMs?: number | undefined;
  /** Last time, in virtual milliseconds. */
  readonly toMs?: number | undefined;
  readonly kinds?: readonly string[] | undefined;
  /** Events of this message only. */
  readonly message?: MessageName | undefined;
}

/** Identifies a message by its publisher (a peer number or an id prefix) and its sequence number. */
export interface MessageName {
  readonly origin: string;
  readonly seq: number;
}

/** Maps ids and addresses to the numbers of peers. It needs all lines of the trace from the beginning. */
export class TraceNames {
  readonly #ids = new Map<string, number>();
  readonly #addresses = new Map<string, number>();

  /** Takes the next line of the trace. */
  note({ peer, event, id, address }: TraceLine): void {
    if (event !== "started") return;
    if (typeof id === "string") this.#ids.set(id, peer);
    if (typeof address === "string") this.#addresses.set(address, peer);
  }

  /** The number of the peer at this address. Undefined if none has started there. */
  numberAt(address: string): number | undefined {
    return this.#addresses.get(address);
  }

  /** Whether a message name means the peer with this id. Up to seven decimal digits are a number, not an id. */
  isOrigin(id: string, { origin }: MessageName): boolean {
    return /^\d{1,7}$/.test(origin) ? this.#ids.get(id) === Number(origin) : id.startsWith(origin);
  }

  /** The name of a peer: its number, or the first digits of its id. For classic peers, the address. */
  nameOf(id: unknown, address?: unknown): string {
    const number = typeof id === "string" ? this.#ids.get(id) : this.#addresses.get(String(address));
    if (number !== undefined) return `peer ${number}`;
    return typeof id === "string" ? id.slice(0, 8) : String(address);
  }
}

/** Whether a line meets all conditions. */
export function isWanted(line: TraceLine, wanted: TraceFilter, names: TraceNames): boolean {
  const { peers, fromMs = 0, toMs = Number.POSITIVE_INFINITY, kinds, message } = wanted;
  if (line.at < fromMs || line.at > toMs) return false;
  if (peers !== undefined && !peers.includes(line.peer)) return false;
  if (kinds !== undefined && !kinds.includes(line.event)) return false;
  return message === undefined || isAbout(line, message, names);
}

function isAbout(line: TraceLine, message: MessageName, names: TraceNames): boolean {
  const from = line.event === "published" ? line.id : line.origin;
  if (typeof from !== "string" || !names.isOrigin(from, message)) return false;
  const { seq } = message;
  if (line.event !== "gap") return line.seq === seq;
  return Number(line.first) <= seq && seq <= Number(line.last);
}

/** Formats a line: time, peer, event, details. */
export function lineText(line: TraceLine, names: TraceNames): string {
  const { at, peer, event, ...fields } = line;
  const time = `${(at / 1_000).toFixed(3).padStart(9)} s`;
  const who = peer === 0 ? "network" : `peer ${peer}`;
  return `${time}  ${who.padEnd(10)}${event.padEnd(12)}${describeEvent(line, fields, names)}`.trimEnd();
}

function describeEvent(line: TraceLine, fields: Readonly<Record<string, unknown>>, names: TraceNames): string {
  switch (line.event) {
    case "published":
      return `#${fields.seq}, ${fields.bytes} bytes`;
    case "arrived":
      return `#${fields.seq} of ${names.nameOf(fields.origin)}, hop ${fields.round}`;
    case "gap":
      return `#${fields.first} to #${fields.last} of ${names.nameOf(fields.origin)}`;
    case "given":
      return `#${fields.seq} of ${names.nameOf(fields.origin)}`;
    case "lacks": {
      const kept = fields.keeper === undefined ? "" : `, which peer ${fields.keeper} keeps`;
      return `#${fields.seq} of ${names.nameOf(fields.origin)}${kept}`;
    }
    case "directory":
      return `${names.nameOf(fields.subject, fields.address)} is ${fields.status}`;
    case "started":
      return `${fields.address} (${String(fields.id).slice(0, 8)})`;
    case "link":
    case "unlink":
      return [
        names.nameOf(fields.neighbor, fields.address),
        ...(fields.reason === undefined ? [] : [`(${fields.reason})`]),
      ].join(" ");
    default: {
      // Events with a subject or a status are about another peer, which has no id if it is a classic one.
      if (line.peer !== 0 && (fields.subject ?? fields.status) !== undefined)
        return names.nameOf(fields.subject, fields.address);
      const { do: _deed, atMs: _atMs, ...rest } = fields;
      return Object.entries(rest)
        .map(([key, value]) => `${key} ${typeof value === "object" ? JSON.stringify(value) : String(value)}`)
        .join(", ");
    }
  }
}
