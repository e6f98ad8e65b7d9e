/**
 * Tells whether this process is behind with its own sockets.
 *
 * A classic text needs a connection of its own, and Node.js accepts only one connection per port in each turn of its
 * event loop. If many peers share a busy process, a request can therefore wait for seconds in the kernel, behind the
 * gossip for the same port, while all timers are punctual. The kernel does not show that queue. But a port that accepts
 * a connection in every turn has one.
 */
import { now } from "../platform/clock.ts";
import { inNextTurn } from "../platform/next-turn.ts";

/** A port that has accepted a connection in each of the latest turns. */
interface Streak {
  readonly since: number;
  readonly firstTurn: number;
  lastTurn: number;
  /** Whether a dial to this IP reaches the listener. */
  readonly isAt: (ip: string) => boolean;
}

/** A shorter streak may be a single stall between two connections. */
const streakTurnsMin = 4;

const streaks = new Map<number, Streak>();
let turn = 0;
let isCounting = false;

/** A number that has grown if the event loop has polled its sockets since the last call. Idle turns are not counted. */
export function currentTurn(): number {
  if (!isCounting) {
    isCounting = true;
    inNextTurn(endTurn);
  }
  return turn;
}

function endTurn(): void {
  isCounting = false;
  for (const [port, { lastTurn }] of streaks) if (lastTurn < turn) streaks.delete(port);
  turn++;
  if (streaks.size > 0) currentTurn();
}

/** Records that a port of this process has accepted a connection. */
export function noteAccepted(port: number, isAt: Streak["isAt"]): void {
  const lastTurn = currentTurn();
  const streak = streaks.get(port);
  if (streak === undefined) streaks.set(port, { since: now(), firstTurn: lastTurn, lastTurn, isAt });
  else streak.lastTurn = lastTurn;
}

/** Whether an address is a port of this process at which further connections may be waiting. */
export function hasBacklog(ip: string, port: number): boolean {
  return streaks.get(port)?.isAt(ip) === true;
}

/** The longest time for which connections have been waiting at one port of this process. */
export function backlogMs(): number {
  const at = now();
  let longestMs = 0;
  for (const { since, firstTurn, lastTurn } of streaks.values()) {
    if (lastTurn - firstTurn >= streakTurnsMin) longestMs = Math.max(longestMs, at - since);
  }
  return longestMs;
}
