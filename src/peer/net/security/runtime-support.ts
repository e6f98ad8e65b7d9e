/**
 * Refuses versions of Bun and Deno on which Hearsay would fail without a hint. The oldest ones lack `Temporal` or
 * `Map.prototype.getOrInsert`. Somewhat newer ones can't complete the TLS handshake, so a peer would stay alone.
 */

import { HearsayError } from "../../api/errors.ts";
import { runtimeVersions } from "../../api/js-runtime.ts";

/** The first versions that meet each need. Those for `secret` are the oldest supported ones. */
const runtimes = [
  { name: "Bun", key: "bun", language: "1.4.0", tls: "1.4.0", secret: "1.4.4" },
  { name: "Deno", key: "deno", language: "2.7.0", tls: "2.7.14", secret: "2.8.0" },
] as const;

const needs = {
  language: { subject: "Hearsay", reason: "which lacks features of JavaScript that it uses" },
  tls: { subject: "the option tls", reason: "whose TLS support is incomplete" },
  secret: { subject: "a secret", reason: "whose TLS support is incomplete" },
} as const;

/** @throws HearsayError `bad-option` if this runtime does not meet the need */
export function checkRuntime(need: keyof typeof needs, versions: typeof runtimeVersions = runtimeVersions): void {
  for (const runtime of runtimes) {
    const version = versions[runtime.key];
    if (version === undefined || version.localeCompare(runtime[need], "en", { numeric: true }) >= 0) continue;
    const { subject, reason } = needs[need];
    throw new HearsayError(
      "bad-option",
      `${subject} does not work on ${runtime.name} ${version}, ${reason}: upgrade to ${runtime.name} ${runtime.secret} or newer`,
    );
  }
}
