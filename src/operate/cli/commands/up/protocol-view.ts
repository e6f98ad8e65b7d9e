/**
 * The live view of a network with classic peers, as a pure function like that of `view.ts`. Below the table of peers,
 * it shows one gossip message hop by hop, and the other texts of the protocol.
 */

import stringWidth from "string-width";
import type { TextEvent } from "../../../local-network/events.ts";
import type { Colors } from "../../terminal/colors.ts";
import { column, line, type Piece, type Size } from "../../terminal/terminal.ts";
import type { FeedFilter, FeedLine, Flood } from "./protocol-feed.ts";
import {
  fittingNames,
  footerLine,
  headLines,
  seconds,
  shortName,
  styleOf,
  tableLines,
  totalsPieces,
  type ViewState,
} from "./view.ts";

/** What {@link renderProtocolView} draws in addition to a {@link ViewState}. */
export interface ProtocolState extends FeedFilter {
  readonly isPaused: boolean;
  /** Undefined before the first message. */
  readonly flood: Flood | undefined;
  /** Oldest first. */
  readonly lines: readonly FeedLine[];
}

/** A message among five peers takes its text and three hops. */
const floodRowsMin = 4;
const floodRowsMax = 9;
/** A death takes seven lines: the kill, three misses, the report, and its removal at two seeds. */
const feedRowsWanted = 7;
/** The table may take rows from the feed down to this number, if all peers fit then. */
const feedRowsMin = 5;
const timeColumns = 6;
/** A longer list is cut. */
const listRowsMax = 2;

/** Draws the seeds, the table of peers, a gossip message and the latest texts. */
export function renderProtocolView(state: ViewState & ProtocolState, size: Size, colors: Colors): string[] {
  const columns = Math.max(1, size.columns);
  const height = Math.max(1, size.rows - 1);
  const head = headLines(state, columns, colors);
  const foot = state.footer === undefined ? [] : [footerLine(state.footer, keysOf(state), columns, colors)];
  const isMixed = state.peers.some(({ dialect }) => dialect === "native");
  // The table and both sections have a heading each.
  const rows = rowsOf(Math.max(0, height - head.length - foot.length - 3), state.peers.length);
  return [
    ...head,
    ...padded(tableLines(state.peers, rows.table, columns, colors, state.following), rows.table + 1),
    rule(
      [[isMixed ? "gossip on classic links" : "gossip", colors.bold], " · ", ...totalsPieces(state, colors)],
      columns,
      colors,
    ),
    ...padded(floodLines(state, rows.flood, columns, colors), rows.flood),
    rule([["other texts", colors.bold], ...filterPieces(state, colors)], columns, colors),
    ...padded(feedLines(state.lines, rows.feed, columns, colors), rows.feed),
    ...foot,
  ].slice(0, height);
}

function rowsOf(room: number, peers: number): { table: number; flood: number; feed: number } {
  const doAllFit = peers <= room - floodRowsMin - feedRowsMin;
  const table = doAllFit ? peers : Math.max(0, Math.min(room - floodRowsMin - feedRowsWanted, Math.floor(room / 3)));
  const left = room - table;
  const flood = Math.min(floodRowsMax, Math.max(Math.min(floodRowsMin, Math.ceil(left / 2)), Math.floor(left / 3)));
  return { table, flood, feed: left - flood };
}

function padded(lines: readonly string[], rows: number): string[] {
  return Array.from({ length: rows }, (_, row) => lines[row] ?? "");
}

function rule(title: readonly Piece[], columns: number, { dim }: Colors): string {
  const pieces: Piece[] = [["── ", dim], ...title];
  const left = columns - stringWidth(line(pieces, columns)) - 1;
  return line(left > 0 ? [...pieces, [` ${"─".repeat(left)}`, dim]] : pieces, columns);
}

function filterPieces({ following, showsRoutine, isPaused }: ProtocolState, { yellow, dim }: Colors): Piece[] {
  const pieces: Piece[] = [[showsRoutine ? " · with routine tests" : " · routine tests hidden", dim]];
  if (following !== undefined) pieces.push(" · ", [`following ${following}`, yellow]);
  if (isPaused) pieces.push(" · ", ["paused", yellow]);
  return pieces;
}

function keysOf({ isPaused, following }: ProtocolState): [key: string, text: string][] {
  const view: [string, string][] = [
    ["t", "tests"],
    ["f", "follow"],
  ];
  if (isPaused) return [["space", "resume"], ["↑↓", "scroll"], ["←→", "messages"], ...view, ["q", "quit"]];
  const kill = following === undefined ? "kill" : `kill ${following}`;
  return [["a", "add"], ["k", kill], ["p", "publish"], ...view, ["space", "pause"], ["q", "quit"]];
}

/** The text of a message, and a line for each hop. The last line takes all hops that are left. */
function floodLines({ flood, following }: ProtocolState, rows: number, columns: number, colors: Colors): string[] {
  if (flood === undefined) return [line([["no message yet", colors.dim]], columns)];
  const { atMs, text, copies } = flood;
  const title = line(
    [...timePieces(atMs, colors), `${shortName(copies[0]!.from)} gossips `, [text, colors.bold]],
    columns,
  );
  const own = copies.filter(({ from, to }) => from === following || to === following);
  const shown = own.length > 0 ? own : copies;
  const rounds = [...new Set(shown.map(({ round }) => round!))].sort((a, b) => a - b);
  const hops = rounds.slice(0, Math.max(0, rows - 1)).map((round, index, listed) => {
    const isRest = index === listed.length - 1 && listed.length < rounds.length;
    const inHop = shown.filter((copy) => (isRest ? copy.round! >= round : copy.round === round));
    return hopLine(`hop ${round}${isRest ? "+" : ""}`, inHop, columns, colors);
  });
  return [title, ...hops];
}

function hopLine(label: string, copies: readonly TextEvent[], columns: number, { dim, green }: Colors): string {
  const routes = (outcome: TextEvent["outcome"]) =>
    copies.filter((copy) => copy.outcome === outcome).map(({ from, to }) => `${shortName(from)}→${to}`);
  const [fresh, dropped] = [routes("new"), routes("duplicate")];
  const pieces: Piece[] = [[column(label, timeColumns, "right"), dim], "  "];
  const caption = "dropped by Message List: ";
  let left = columns - timeColumns - 2;
  if (fresh.length > 0) {
    // Leave room for at least one of the duplicates, and their number.
    const kept = dropped.length > 0 ? `  ${caption}${dropped[0]} +${dropped.length}`.length : 0;
    const text = fittingNames(fresh, left - kept) + (dropped.length > 0 ? "  " : "");
    pieces.push([text, green]);
    left -= text.length;
  }
  if (dropped.length > 0) pieces.push([caption + fittingNames(dropped, left - caption.length), dim]);
  return line(pieces, columns);
}

/** The latest lines that fit completely. */
function feedLines(entries: readonly FeedLine[], rows: number, columns: number, colors: Colors): string[] {
  const lines: string[] = [];
  for (const entry of entries.slice(-rows).reverse()) {
    const own = entryLines(entry, columns, colors);
    if (lines.length > 0 && lines.length + own.length > rows) break;
    lines.unshift(...own);
  }
  return lines;
}

function entryLines({ atMs, text, tone, route, note }: FeedLine, columns: number, colors: Colors): string[] {
  const style = styleOf(tone, colors);
  if (route === undefined) return [line([...timePieces(atMs, colors), [text, style]], columns)];
  const receivers = route.to.length > 3 ? `${route.to.length} seeds` : route.to.toSorted().join(",");
  // The address of a peer in another process would leave no room for the text.
  const who = `${route.from}→${receivers}  `.replaceAll("127.0.0.1:", ":");
  const indent = timeColumns + 2 + who.length;
  const tail = note === undefined ? "" : `  ${note}`;
  const parts = wrapped(text, columns - indent, tail.length);
  return parts.map((part, index) => {
    const start: Piece[] = index === 0 ? [...timePieces(atMs, colors), [who, colors.bold]] : [" ".repeat(indent)];
    return line([...start, [part, style], [index === parts.length - 1 ? tail : "", colors.dim]], columns);
  });
}

/** Breaks a list after its commas. The last row leaves `reserved` columns free, and loses its beginning if it must. */
function wrapped(text: string, width: number, reserved: number): string[] {
  const rows: string[] = [];
  let rest = text;
  while (rest.length > width - reserved && rows.length < listRowsMax - 1) {
    const end = rest.lastIndexOf(",", width - 1) + 1;
    if (end === 0) break;
    rows.push(rest.slice(0, end));
    rest = rest.slice(end);
  }
  // The end of a list matters most, because it is the asker's own address.
  const start = rest.length > width - reserved ? rest.indexOf(",", rest.length - (width - reserved) + 1) : -1;
  return [...rows, start < 0 ? rest : `…${rest.slice(start)}`];
}

function timePieces(atMs: number, { dim }: Colors): Piece[] {
  return [[column(seconds(atMs), timeColumns, "right"), dim], "  "];
}
