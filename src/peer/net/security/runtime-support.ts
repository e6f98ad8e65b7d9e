/** Older versions of Bun and Deno can't complete Hearsay's TLS handshake. A peer would start there, and stay alone. */

import { HearsayError } from "../../api/errors.ts";
import { runtimeVersions } from "../../api/js-runtime.ts";

/** The first versions on which two peers connect with each option. Those for `secret` are the oldest supported ones. */
const runtimes = [
  { name: "Bun", key: "bun", secret: "1.4.4", tls: "1.4.0" },
  { name: "Deno", key: "deno", secret: "2.8.0", tls: "2.7.14" },
] as const;

/** @throws HearsayError `bad-option` if the option can't work on this runtime */
export function checkRuntime(option: "secret" | "tls", versions: typeof runtimeVersions = runtimeVersions): void {
  for (const runtime of runtimes) {
    const version = versions[runtime.key];
    if (version === undefined || version.localeCompare(runtime[option], "en", { numeric: true }) >= 0) continue;
    const what = option === "secret" ? "a secret" : "the option tls";
    throw new HearsayError(
      "bad-option",
      `${what} does not work on ${runtime.name} ${version}, whose TLS support is incomplete: upgrade to ${runtime.name} ${runtime.secret} or newer`,
    );
  }
}
