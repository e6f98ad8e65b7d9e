/** `hearsay peers`: prints the member list of a running peer, or the registrations of a seed. */

import { setTimeout as sleep } from "node:timers/promises";
import { createLogUpdate } from "log-update";
import ms from "ms";
import { HearsayError } from "../../../../peer/api/errors.ts";
import { type DirectoryAnswer, queryDirectory } from "../../../../peer/net/diagnostics/directory-query.ts";
import type { Security } from "../../../../peer/net/security/security.ts";
import { printable, tagsText } from "../../../../peer/observe/format.ts";
import type { Address } from "../../../../protocol/core/model/address.ts";
import type { PeerId } from "../../../../protocol/core/model/identity.ts";
import { type DirectoryEntry, entryKey } from "../../../../protocol/core/model/message.ts";
import type { PeerStatus } from "../../../../protocol/core/model/record.ts";
import { isUndialable, reservedTags, withRelays, zoneOf } from "../../../../protocol/core/model/reserved-tags.ts";
import { environment } from "../../../../runtime/environment.ts";
import { exitAlone, exitFine } from "../../exit-codes.ts";
import { Failure } from "../../failure.ts";
import { type ContactOptions, contactsText, readSomeContacts } from "../../options/contacts.ts";
import { directoryContacts } from "../../options/directory-contacts.ts";
import { clientSecurityOf, type SecretOptions } from "../../options/security.ts";
import { createColors } from "../../terminal/colors.ts";
import { type Output, type OutputOptions, wantsColor, withProgress } from "../../terminal/output.ts";
import { takeTerminal } from "../../terminal/shutdown-signal.ts";
import { column } from "../../terminal/terminal.ts";
import { secretGroups, secretsLine } from "./secret-groups.ts";

/** The options of `hearsay peers`. */
export interface PeersCommandOptions extends OutputOptions, ContactOptions, SecretOptions {
  readonly network?: string;
  /** Longest wait for an answer, in milliseconds. */
  readonly timeout: number;
  /** Asks again until stopped. */
  readonly watch?: boolean;
  /** With `watch`: the polling interval, in milliseconds. */
  readonly every: number;
}

/**
 * Prints the member list once, or with `watch` each change. Resolves with the exit code.
 *
 * @throws {@link Failure} if no peer or seed is named; HearsayError if none answers
 */
export async function runPeers(address: Address | undefined, flags: PeersCommandOptions): Promise<number> {
  const { output, shutdown } = takeTerminal(flags);
  const options = address === undefined ? await withDirectory(flags) : flags;
  const { peer = [], seed, config } = options;
  const isNamed = address !== undefined || peer.length > 0 || seed !== undefined || config !== undefined;
  const named = { ...options, peer: address === undefined ? peer : [address, ...peer], seed: seed ?? [] };
  const { peers, seeds } = await readSomeContacts(isNamed ? named : options);
  const stop = new AbortController();
  void shutdown.requested.then(() => stop.abort());
  const contacts = [...peers, ...seeds];
  const security = await clientSecurityOf(options, contacts);
  const ask = () => askAny(contacts, options, security, stop.signal);
  try {
    const first = await withProgress(output, `asking ${contactsText({ peers, seeds })}`, ask());
    if (options.watch === true) await watch(first, ask, options, output, stop.signal);
    else print(first, options, output);
  } catch (error) {
    if (!shutdown.isRequested) throw error;
  }
  return exitFine;
}

/** Adds the processes of a data directory. Addresses on the command line take precedence over the variable. */
async function withDirectory(options: PeersCommandOptions): Promise<PeersCommandOptions> {
  const path = options.dataDir ?? ((options.peer ?? options.seed ?? options.config) ? undefined : environment.dataDir);
  if (path === undefined) return options;
  const { peer, ...access } = await directoryContacts(path, options);
  if (peer.length === 0) throw new Failure(`no process uses the data directory ${path}`, exitAlone);
  return { ...options, ...access, peer };
}

/** Returns the first answer. If no address answers, throws the error of the last one. */
async function askAny(
  addresses: readonly Address[],
  { network = environment.network, timeout: timeoutMs }: PeersCommandOptions,
  security: Security | undefined,
  signal: AbortSignal,
): Promise<DirectoryAnswer> {
  let failure: unknown;
  for (const address of addresses) {
    try {
      return await queryDirectory({ address, network, timeoutMs, signal, security });
    } catch (error) {
      if (signal.aborted || !(error instanceof HearsayError)) throw error;
      failure = error;
    }
  }
  throw failure;
}

function print(answer: DirectoryAnswer, options: PeersCommandOptions, output: Output): void {
  const at = Date.now();
  if (output.json) {
    for (const entry of answer.entries) output.event("peer", entryFields(entry, answer, at));
    for (const held of secretGroups(answer.entries)) output.event("secrets", held);
  } else for (const line of tableOf(answer, wantsColor(process.stdout, options))) output.coloredLine(line);
}

/** Polls until stopped. A terminal shows a live table, and any other output gets a line for each change. */
async function watch(
  first: DirectoryAnswer,
  ask: () => Promise<DirectoryAnswer>,
  options: PeersCommandOptions,
  output: Output,
  signal: AbortSignal,
): Promise<void> {
  // A terminal that reports no size can't show a live table, so it gets the changes.
  const screen =
    !output.json && process.stdout.isTTY && process.stdout.rows > 0 ? createLogUpdate(process.stdout) : undefined;
  const known = new Map<string, string>();
  let secrets = "";
  let answer = first;
  let failure: string | undefined;
  while (!signal.aborted) {
    const trouble = failure === undefined ? [] : [`${printable(failure)}; this is the last answer`];
    if (screen !== undefined) screen([...tableOf(answer, wantsColor(process.stdout, options)), ...trouble].join("\n"));
    else if (failure === undefined) {
      printChanges(answer, known, output);
      secrets = printFingerprints(answer, secrets, output);
    }
    await output.waitForDrain();
    await sleep(options.every, undefined, { signal }).catch(() => {});
    if (signal.aborted) break;
    try {
      answer = await ask();
      failure = undefined;
    } catch (error) {
      if (signal.aborted) break;
      if (!(error instanceof HearsayError)) throw error;
      // A peer that does not answer is reported once, not at each poll.
      if (screen === undefined && error.message !== failure) output.warning(error.message);
      failure = error.message;
    }
  }
  screen?.done();
}

function printChanges(answer: DirectoryAnswer, known: Map<string, string>, output: Output): void {
  const at = Date.now();
  const gone = new Set(known.keys());
  for (const entry of answer.entries) {
    const key = entryKey(entry);
    const { status, address, tags } = entry;
    const state = JSON.stringify([status, address, tags]);
    gone.delete(key);
    if (known.get(key) === state) continue;
    known.set(key, state);
    output.event("peer", entryFields(entry, answer, at));
    const cells = [column(status, changeColumns), address, shortId(entry), zoneText(entry), traitsText(entry)];
    output.line(cells.filter((cell) => cell !== "").join("  "));
  }
  for (const key of gone) {
    known.delete(key);
    const address = key.startsWith("~") ? key.slice(1) : undefined;
    output.event("forgotten", address === undefined ? { id: key } : { address });
    output.line(`${column("forgotten", changeColumns)}  ${address ?? key.slice(0, 8)}`);
  }
}

/** Prints all fingerprints if one has changed, because each line depends on all of them. Returns the new text. */
function printFingerprints({ entries }: DirectoryAnswer, before: string, output: Output): string {
  const all = secretGroups(entries);
  const lines = all.map(secretsLine);
  const text = lines.join("\n");
  if (text === before) return text;
  for (const held of all) output.event("secrets", held);
  for (const line of lines) output.line(line);
  return text;
}

function entryFields(entry: DirectoryEntry, { asked }: DirectoryAnswer, at: number): object {
  const { forMs, seenAgoMs, secrets, ...rest } = entry;
  const seenAt = seenAgoMs === undefined ? undefined : at - seenAgoMs;
  return {
    ...rest,
    tags: shownTags(entry),
    zone: zoneOf(entry),
    isDialable: !isUndialable(entry),
    ...(secrets.length > 0 && { secrets }),
    since: at - forMs,
    seenAt,
    isAsked: entry.id === asked,
  };
}

/** The order in which the table lists the statuses. */
const order: readonly PeerStatus[] = ["alive", "suspect", "dead", "left"];
/** Width of the longest status, "forgotten". */
const changeColumns = 9;

function tableOf({ entries, asked }: DirectoryAnswer, hasColors: boolean): string[] {
  const colors = createColors(hasColors);
  const paint: Readonly<Record<PeerStatus, (text: string) => string>> = {
    alive: colors.green,
    suspect: colors.yellow,
    dead: colors.red,
    left: colors.dim,
  };
  const sorted = entries.toSorted(
    (a, b) =>
      order.indexOf(a.status) - order.indexOf(b.status) || a.address.localeCompare(b.address, "en", { numeric: true }),
  );
  const addressColumns = Math.min(46, Math.max(7, ...sorted.map(({ address }) => address.length)));
  const zoneColumns = Math.max(0, ...sorted.map((entry) => zoneText(entry).length));
  const row = (cells: readonly string[], zone: string, style = (text: string) => text) => {
    const [address, id, status, rtt, seen, tags] = cells as [string, string, string, string, string, string];
    const who = [column(address, addressColumns), column(id, 8), style(column(status, 7))];
    if (zoneColumns > 0) who.push(column(zone, Math.max(4, zoneColumns)));
    return [...who, column(rtt, 7, "right"), column(seen, 8, "right"), tags].join("  ").trimEnd();
  };
  const lines = sorted.map((entry) => row(cellsOf(entry, asked), zoneText(entry) || "–", paint[entry.status]));
  const counts = order.map((status) => [status, entries.filter((entry) => entry.status === status).length] as const);
  const summary = counts
    .filter(([status, count]) => count > 0 || status === "alive")
    .map(([status, count]) => `${count} ${status}`);
  return [
    row(["ADDRESS", "ID", "STATUS", "RTT", "SEEN", "TAGS"], "ZONE", colors.bold),
    ...lines,
    summary.join(", "),
    ...secretGroups(entries).map(secretsLine).map(printable),
  ];
}

function cellsOf(entry: DirectoryEntry, asked: PeerId): string[] {
  const { id, address, status, rttMs } = entry;
  const seen = id === asked ? "itself" : seenText(entry);
  return [address, shortId(entry), status, rttMs === undefined ? "–" : `${rttMs} ms`, seen, traitsText(entry)];
}

/** The tags of an entry, without those that have a field of their own. */
function shownTags(entry: DirectoryEntry): DirectoryEntry["tags"] {
  const { [reservedTags.zone]: _zone, ...others } = withRelays(entry.tags, undefined);
  return others;
}

/** Empty without a zone. Another peer has chosen the name, so control characters are made visible. */
function zoneText(entry: DirectoryEntry): string {
  return printable(zoneOf(entry) ?? "");
}

function traitsText(entry: DirectoryEntry): string {
  const tags = tagsText(shownTags(entry));
  return isUndialable(entry) ? `${tags} (can't be dialed)`.trimStart() : tags;
}

/** Time since the last contact, or since the end of a dead or left peer. "–" if it is unknown. */
function seenText({ status, forMs, seenAgoMs }: DirectoryEntry): string {
  const agoMs = status === "dead" || status === "left" ? forMs : seenAgoMs;
  if (agoMs === undefined) return "–";
  return agoMs < 1_000 ? "now" : `${ms(agoMs)} ago`;
}

function shortId({ id, dialect }: DirectoryEntry): string {
  return id?.slice(0, 8) ?? dialect;
}
