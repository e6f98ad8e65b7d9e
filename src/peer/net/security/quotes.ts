/** Warns of the quotation marks that an env file leaves around a value. */
import { warnOnce } from "../platform/process-warning.ts";

/** Gets a warning as a sentence. */
export type Warn = (message: string) => void;

/**
 * Warns of quotation marks around a value. Shells, systemd and Node.js remove them from a line of an env file, but
 * `docker run --env-file` and `kubectl --from-env-file` don't. The marks stay in the value, because a running network
 * may depend on them.
 */
export function warnOfQuotes(text: string, place: string, warn: Warn = warnOnce): void {
  if (!/^(?:".*"|'.*'|[“„].*[”“]|‘.*’)$/.test(text.trim())) return;
  warn(`${place} has quotation marks around it, which count as a part of it: remove them if an env file has left them`);
}
