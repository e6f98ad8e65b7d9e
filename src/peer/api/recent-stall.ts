/** What adapters can do about stalls of their process: declare them, and learn that one has lasted too long. */
import { type ExtensionHooks, extensionKey } from "./extension.ts";

/** How long a peer that was declared dead may need to reconnect, and to be listed by all others again. */
const rejoinMs = 5_000;

/** Keeps the peer a member while it stalls: see `scheduling/declared-pause.ts`. Does nothing for a stand-in of a peer. */
export function declarePause(peer: object): void {
  hooksOf(peer)?.pause.declare();
}

/**
 * Whether this process has just resumed from a stall that was long enough to get it declared dead. Its own member list
 * shows no sign of that. False for a peer that has ended, and for an application's stand-in of a peer.
 */
export function mayCountAsDead(peer: object): boolean {
  const hooks = hooksOf(peer);
  if (hooks === undefined || hooks.schedule.isEnded) return false;
  return hooks.schedule.runner.call(({ inspection }, now) => {
    const { links, directory } = inspection.config;
    const toleratedMs = Math.max(
      inspection.maxPauseMs,
      links.probeTimeoutMs + directory.checkTimeoutMs + directory.silentGraceMs,
    );
    return inspection.wasFrozen(now - rejoinMs - toleratedMs, toleratedMs);
  });
}

function hooksOf(peer: object): ExtensionHooks | undefined {
  return (peer as { [extensionKey]?: ExtensionHooks })[extensionKey];
}
