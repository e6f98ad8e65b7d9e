/**
 * The live view, as a pure function from a state and a size to lines. The lines always fit into the terminal. Every
 * status is a word, so that the view can be read without colors.
 */

import stringWidth from "string-width";
import type { LivenessAnswer, NetworkSeed } from "../../../http/schemas.ts";
import type { Counts } from "../../../local-network/deliveries.ts";
import type { NetworkEvent } from "../../../local-network/events.ts";
import type { PeerState } from "../../../local-network/local-network.ts";
import type { Colors } from "../../terminal/colors.ts";
import { column, cut, durationText, line, livenessText, type Piece, type Size } from "../../terminal/terminal.ts";

/** Everything that {@link renderView} draws. */
export interface ViewState {
  /** The current phase of the run, in a few words. */
  readonly phase: string;
  /** Address of the dashboard. Undefined without one. */
  readonly url?: string | undefined;
  /** The ports for Redis clients, by peer. */
  readonly redisPorts?: readonly (readonly [peer: string, port: number])[] | undefined;
  /** Undefined if those ports need no password. The user's own password is not shown. */
  readonly redisPassword?: { readonly generated: string | undefined } | undefined;
  /** Where the log files are. Undefined without any. */
  readonly logs?: string | undefined;
  readonly upMs: number;
  /** Time left of `--for`. Undefined without it. */
  readonly leftMs: number | undefined;
  readonly seeds: readonly NetworkSeed[];
  readonly peers: readonly PeerState[];
  readonly linkCount: number;
  readonly counts: Counts;
  /** Oldest first. */
  readonly events: readonly ViewEvent[];
  /** The last line: the keys, or how to quit without keys. Default: no such line. */
  readonly footer?: "keys" | "no-keys";
}

/** A line of the list of events. */
export interface ViewEvent {
  /** Milliseconds since the start. */
  readonly atMs: number;
  readonly text: string;
  readonly tone: "plain" | "good" | "bad";
}

/** Addresses are shown only in a terminal with at least this many columns. */
const addressesFrom = 64;
/** Blank lines separate the sections only in a terminal with at least this many rows. */
const spacedRowsMin = 18;
const eventsMin = 3;
const networkKeys = [
  ["a", "add a peer"],
  ["k", "kill one"],
  ["p", "publish"],
  ["q", "quit"],
] as const;

function hasEnded(status: PeerState["status"]): boolean {
  return status === "killed" || status === "left";
}

/** Draws the seeds, the table of peers, the latest events and the totals. Events get the rows that the table leaves. */
export function renderView(state: ViewState, size: Size, colors: Colors): string[] {
  const columns = Math.max(1, size.columns);
  const height = Math.max(1, size.rows - 1);
  const spacer = size.rows >= spacedRowsMin ? [""] : [];
  const head = [...headLines(state, columns, colors), ...spacer];
  const foot = [...spacer, line(totalsPieces(state, colors), columns)];
  if (state.footer !== undefined) foot.push(footerLine(state.footer, networkKeys, columns, colors));
  const rowsLeft = Math.max(0, height - head.length - foot.length - spacer.length - 1);
  const eventRows = Math.max(Math.min(eventsMin, rowsLeft - 1), rowsLeft - state.peers.length);
  const table = tableLines(state.peers, Math.max(0, rowsLeft - eventRows), columns, colors);
  const events = state.events.slice(-Math.max(1, eventRows)).map((event) => eventLine(event, columns, colors));
  while (events.length < eventRows) events.push("");
  return [...head, ...table, ...spacer, ...events.slice(0, Math.max(0, eventRows)), ...foot].slice(0, height);
}

/** The state of the run, the seeds, and where the dashboard, the logs and the Redis ports are. */
export function headLines(state: ViewState, columns: number, colors: Colors): string[] {
  // A link that is cut does not work, so it has a line of its own, and no label.
  const link = state.url === undefined ? [] : [line([state.url], columns)];
  const logs = state.logs === undefined ? [] : [line([["logs", colors.bold], ` ${state.logs}`], columns)];
  const redis = redisLines(state, columns, colors);
  return [headLine(state, columns, colors), ...link, seedsLine(state, columns, colors), ...logs, ...redis];
}

function redisLines({ redisPorts, redisPassword }: ViewState, columns: number, { bold }: Colors): string[] {
  const ports = redisPorts?.map(([peer, port]) => `${peer} ${port}`).join("  ");
  if (!ports) return [];
  const generated = redisPassword?.generated;
  const command = redisPassword !== undefined && generated === undefined ? "redis-cli --askpass -p" : "redis-cli -p";
  const password = generated === undefined ? [] : [line([`export REDISCLI_AUTH=${generated}`], columns)];
  return [...password, line([[command, bold], `  ${ports}`], columns)];
}

function headLine(state: ViewState, columns: number, { bold, dim }: Colors): string {
  const living = state.peers.filter(({ status }) => !hasEnded(status)).length;
  const parts: Piece[] = [
    ["hearsay", bold],
    ` · up ${seconds(state.upMs)} · ${living} peers · ${state.linkCount} links · `,
    state.phase,
  ];
  if (state.leftMs !== undefined) parts.push([` · ends in ${seconds(state.leftMs)}`, dim]);
  return line(parts, columns);
}

function seedsLine({ seeds }: ViewState, columns: number, { bold, dim }: Colors): string {
  if (seeds.length === 0) return line(["no seeds yet"], columns);
  const pieces = (whole: boolean) =>
    seeds.flatMap(({ name, address, registered }, index): Piece[] => {
      const where = whole ? address : address.slice(address.lastIndexOf(":"));
      const first = index === 0;
      return [[`${first ? "" : "  "}${name}`, bold], ` ${where} `, [`(${registered}${first ? " peers" : ""})`, dim]];
    });
  const whole = line(pieces(true), Number.POSITIVE_INFINITY);
  // If whole addresses do not fit, only the ports are shown.
  return line(pieces(stringWidth(whole) <= columns), columns);
}

/** At most `rowsLeft` rows under a heading. If not all peers fit, `kept` is among those that do. */
export function tableLines(
  peers: readonly PeerState[],
  rowsLeft: number,
  columns: number,
  colors: Colors,
  kept?: string,
): string[] {
  const widths = columnWidths(columns);
  const top = [
    column("PEER", widths.name),
    ...(widths.address > 0 ? [column("ADDRESS", widths.address)] : []),
    column("NEIGHBORS", widths.neighbors),
    column("SENT", widths.sent, "right"),
    column("HEARD", widths.deliveries, "right"),
    column("LIVENESS", widths.liveness),
  ];
  const lines = [line([[top.join("  ").trimEnd(), colors.dim]], columns)];
  if (rowsLeft <= 0) return lines;
  const sorted = [
    ...peers.filter(({ status }) => !hasEnded(status)),
    ...peers.filter(({ status }) => hasEnded(status)).reverse(),
  ];
  const keptAt = sorted.findIndex(({ name }) => name === kept);
  if (sorted.length > rowsLeft && keptAt >= rowsLeft - 1) sorted.unshift(...sorted.splice(keptAt, 1));
  const shown = sorted.length <= rowsLeft ? sorted : sorted.slice(0, rowsLeft - 1);
  for (const peer of shown) lines.push(peerLine(peer, widths, columns, colors));
  if (shown.length < sorted.length) {
    const hidden = sorted.slice(shown.length);
    const killed = hidden.filter(({ status }) => status === "killed").length;
    const note = killed > 0 ? ` (${killed} killed)` : "";
    lines.push(line([[`… and ${hidden.length} more${note}`, colors.dim]], columns));
  }
  return lines;
}

interface Widths {
  readonly name: number;
  /** 0 if addresses are hidden. */
  readonly address: number;
  readonly neighbors: number;
  readonly sent: number;
  readonly deliveries: number;
  readonly liveness: number;
}

function columnWidths(columns: number): Widths {
  const address = columns >= addressesFrom ? 15 : 0;
  const fixed = { name: 4, address, sent: 4, deliveries: columns >= addressesFrom ? 9 : 7, liveness: 10 };
  const gaps = address > 0 ? 10 : 8;
  const taken = fixed.name + address + fixed.sent + fixed.deliveries + fixed.liveness + gaps;
  // A wider column would only add empty space.
  return { ...fixed, neighbors: Math.min(48, Math.max(6, columns - taken)) };
}

function peerLine(peer: PeerState, widths: Widths, columns: number, colors: Colors): string {
  const { name, address, status, neighbors, generated, delivered, expected, liveness } = peer;
  const faint = hasEnded(status) ? colors.dim : (text: string) => text;
  const complete = delivered === expected;
  // A peer of another process has no name but its address.
  const pieces: Piece[] = [
    [column(peer.isOutside ? "ext" : name, widths.name), hasEnded(status) ? colors.dim : colors.bold],
    "  ",
  ];
  if (widths.address > 0) pieces.push([column(address, widths.address), faint], "  ");
  const linked = status === "joined" ? fittingNames(neighbors.map(shortName), widths.neighbors) : `(${status})`;
  pieces.push([column(linked, widths.neighbors), faint], "  ");
  pieces.push([column(String(generated), widths.sent, "right"), faint], "  ");
  const deliveries = column(`${delivered}/${expected}`, widths.deliveries, "right");
  pieces.push([deliveries, complete || hasEnded(status) ? faint : colors.yellow], "  ");
  pieces.push([livenessText(liveness), livenessStyle(liveness, colors)]);
  return line(pieces, columns);
}

/** A peer in another process of this machine is shown by its port, because its address would crowd out the others. */
export function shortName(name: string): string {
  return name.replace(/^127\.0\.0\.1:/, ":");
}

/** The names that fit, and the number of the others: `p2 p3 +4`. */
export function fittingNames(names: readonly string[], width: number): string {
  if (names.length === 0) return "(none)";
  for (let count = names.length; count > 0; count--) {
    const more = names.length - count;
    const text = names.slice(0, count).join(" ") + (more > 0 ? ` +${more}` : "");
    if (text.length <= width) return text;
  }
  return cut(`${names.length}`, width);
}

function livenessStyle({ type }: LivenessAnswer, { green, yellow, red, dim }: Colors): (text: string) => string {
  return { untested: dim, ok: green, silent: yellow, suspect: yellow, dead: red }[type];
}

function eventLine({ atMs, text, tone }: ViewEvent, columns: number, colors: Colors): string {
  return line([[column(seconds(atMs), 6, "right"), colors.dim], "  ", [text, styleOf(tone, colors)]], columns);
}

/** The color of a tone. */
export function styleOf(tone: ViewEvent["tone"], { green, red }: Colors): (text: string) => string {
  return tone === "good" ? green : tone === "bad" ? red : (same) => same;
}

/** The counts of messages and deliveries. */
export function totalsPieces({ counts }: ViewState, { bold, yellow }: Colors): Piece[] {
  const { messages, delivered, expected, missing, duplicates } = counts;
  const pieces: Piece[] = [[`${messages} messages · ${delivered} of ${expected} deliveries`, bold]];
  if (missing > 0) pieces.push([` · ${missing} in flight`, yellow]);
  if (duplicates > 0) pieces.push([` · ${duplicates} duplicates`, yellow]);
  return pieces;
}

/** The last line, with these keys. */
export function footerLine(
  footer: "keys" | "no-keys",
  keys: readonly (readonly [key: string, text: string])[],
  columns: number,
  { bold, dim }: Colors,
): string {
  if (footer === "no-keys") return line([["Ctrl-C quits", dim]], columns);
  const short = columns < 50;
  const pieces: Piece[] = [];
  for (const [index, [key, text]] of keys.entries()) {
    const gap = index === keys.length - 1 ? "" : "   ";
    pieces.push([key, bold], [` ${short ? text.split(" ")[0] : text}${gap}`, dim]);
  }
  return line(pieces, columns);
}

/** A time since the start, for the view. */
export function seconds(ms: number): string {
  return durationText(ms, " s");
}

/** Whether an event is good or bad news. */
export function toneOf(event: NetworkEvent): ViewEvent["tone"] {
  switch (event.type) {
    case "joined":
    case "thawed":
    case "healed":
    case "kept":
      return "good";
    case "killed":
    case "frozen":
    case "cut":
    case "partitioned":
    case "reported":
    case "dead":
    case "status":
    case "removed":
    case "warning":
      return "bad";
    case "overloaded":
      return event.isOverloaded ? "bad" : "good";
    case "delivered":
      return event.outcome === "duplicate" ? "bad" : "plain";
    default:
      return "plain";
  }
}
