/**
 * The view of `hearsay top`, as a pure function from a state and a size to lines. The lines always fit into the
 * terminal.
 */

import { printable, tagsText } from "../../../../peer/observe/format.ts";
import type { Colors } from "../../terminal/colors.ts";
import { column, durationText, line, livenessText, type Piece, type Size } from "../../terminal/terminal.ts";
import type { Snapshot } from "./snapshot.ts";

/** Everything that {@link renderTop} draws. */
export interface TopState {
  readonly url: string;
  /** The latest snapshot. Undefined before the first has arrived. */
  readonly snapshot: Snapshot | undefined;
  /** Error of the last update. Undefined if it succeeded. */
  readonly failure: string | undefined;
  /** The latest events as lines of text, oldest first. */
  readonly events: readonly string[];
  readonly hasKeys: boolean;
}

type Row = readonly string[];

interface Table {
  readonly heading: Row;
  readonly widths: readonly number[];
  readonly rows: readonly Row[];
  /** Number of all rows, including hidden ones. */
  readonly total: number;
}

const eventsMin = 4;

/** Draws the heading, the tables and the latest events. The tables share the rows, and leave a few for events. */
export function renderTop(state: TopState, size: Size, colors: Colors): string[] {
  const columns = Math.max(1, size.columns);
  const height = Math.max(1, size.rows - 1);
  const { snapshot } = state;
  const head = [headLine(state, columns, colors)];
  if (state.failure !== undefined) head.push(line([[state.failure, colors.red]], columns));
  if (snapshot !== undefined) head.push(line([figures(snapshot)], columns));
  const foot = [line([[state.hasKeys ? "q quits" : "Ctrl-C quits", colors.dim]], columns)];
  const tables = snapshot === undefined ? [] : tablesOf(snapshot);
  let rowsLeft = height - head.length - foot.length - eventsMin - 1;
  const body: string[] = [];
  for (const [index, table] of tables.entries()) {
    const share = Math.floor(rowsLeft / (tables.length - index));
    const lines = tableLines(table, share, columns, colors);
    rowsLeft -= lines.length;
    body.push(...lines);
  }
  const eventRows = Math.max(0, height - head.length - body.length - foot.length - 1);
  const events = eventRows === 0 ? [] : state.events.slice(-eventRows).map((text) => line([printable(text)], columns));
  while (events.length < eventRows) events.push("");
  return [...head, ...body, "", ...events, ...foot].slice(0, height);
}

function headLine({ url, snapshot }: TopState, columns: number, { bold, dim, green, yellow }: Colors): string {
  if (snapshot === undefined) return line([["hearsay top", bold], ` · ${url}`], columns);
  const { kind, address, network, isReady, notReady } = snapshot.self;
  const ready: Piece = isReady ? ["ready", green] : [notReady.join("; "), yellow];
  const where = address === null ? "" : ` ${address}`;
  const parts: Piece[] = [["hearsay top", bold], ` · ${kind}${where} of ${printable(network)} · up `];
  return line([...parts, durationText(snapshot.counters.upMs), " · ", ready, [` · ${url}`, dim]], columns);
}

function figures({ counters, rates }: Snapshot): string {
  const pace = (name: string) => (rates[name] === undefined ? "" : ` (${rates[name].toFixed(1)}/s)`);
  if (counters.kind === "seed") {
    return `${counters.registered} registered · ${counters.registrations} came · ${counters.removals} went · ${counters.connections} connections`;
  }
  const common = `${counters.delivered} delivered${pace("delivered")} · ${counters.published} published${pace("published")}`;
  const waste = `${counters.duplicates} duplicates · ${counters.gaps} lost`;
  if (counters.kind === "network") {
    return `${counters.peers} peers · ${counters.links} links · ${common} · ${counters.missing} in flight · ${waste}`;
  }
  const kept = `history ${counters.historyMessages} (${(counters.historyBytes / 1_048_576).toFixed(1)} MiB)`;
  return `${common} · ${waste} · ${kept}`;
}

function tablesOf({ self, directory, neighbors, registrations, network }: Snapshot): Table[] {
  const tables: Table[] = [];
  if (neighbors !== undefined) {
    const rows = neighbors.neighbors.map(({ address, dialect, rttMs, eager, lazy, queuedBytes, isCongested }) => [
      address,
      rttMs === null ? "-" : `${rttMs} ms`,
      dialect === "classic"
        ? "classic"
        : neighbors.sendsStraight && eager.length + lazy.length === 0
          ? "straight"
          : `${eager.length}/${lazy.length}`,
      queuedBytes === null ? "-" : String(queuedBytes),
      isCongested ? "too slow" : "",
    ]);
    const heading = ["NEIGHBOR", "RTT", "EAGER/LAZY", "QUEUED", ""];
    tables.push({ heading, widths: [24, 8, 11, 9, 9], rows, total: rows.length });
  }
  if (directory !== undefined) {
    const rows = directory.peers.map(({ address, id, status, rttMs, tags, isSelf }) => [
      address,
      (id ?? "-").slice(0, 8),
      isSelf ? "self" : status,
      rttMs === null ? "-" : `${rttMs} ms`,
      tagsText(tags),
    ]);
    const heading = ["PEER", "ID", "STATUS", "RTT", "TAGS"];
    tables.push({ heading, widths: [24, 8, 8, 8, 40], rows, total: directory.matching });
  }
  if (registrations !== undefined) {
    const rows = registrations.registrations.map(({ address, id, renewedAt, since }) => [
      address,
      (id ?? "classic").slice(0, 8),
      durationText(self.now - since),
      durationText(self.now - renewedAt),
    ]);
    const heading = ["REGISTERED", "ID", "FOR", "RENEWED"];
    tables.push({ heading, widths: [24, 8, 8, 8], rows, total: registrations.total });
  }
  if (network !== undefined) {
    const living = network.peers.filter(({ endedAt }) => endedAt === null);
    const ended = network.peers.filter(({ endedAt }) => endedAt !== null).reverse();
    const rows = [...living, ...ended].map(
      ({ name, address, status, neighbors: links, delivered, expected, liveness }) => [
        name,
        address,
        status,
        String(links.length),
        `${delivered}/${expected}`,
        livenessText(liveness),
      ],
    );
    const heading = ["PEER", "ADDRESS", "STATUS", "LINKS", "HEARD", "LIVENESS"];
    tables.push({ heading, widths: [5, 22, 8, 6, 11, 12], rows, total: rows.length });
  }
  return tables;
}

/** At most `rowsLeft` lines: a heading, rows, and the number of hidden rows. */
function tableLines(
  { heading, widths, rows, total }: Table,
  rowsLeft: number,
  columns: number,
  { dim }: Colors,
): string[] {
  if (rowsLeft < 2) return [];
  const rowLine = (row: Row) =>
    row
      .map((cell, i) => column(printable(cell), widths[i]!))
      .join("  ")
      .trimEnd();
  const shown = rows.length <= rowsLeft - 1 && total === rows.length ? rows : rows.slice(0, rowsLeft - 2);
  const lines = [line([[rowLine(heading), dim]], columns), ...shown.map((row) => line([rowLine(row)], columns))];
  if (shown.length < total) lines.push(line([[`… and ${total - shown.length} more`, dim]], columns));
  return lines;
}
