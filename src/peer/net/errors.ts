/** Errors of real networks. Each has a code for programs, and a message for people. */

import { joinAddress } from "../../protocol/core/model/address.ts";
import { HearsayError } from "../api/errors.ts";

/** Thrown when a seed or peer can't listen at the given address. */
export class ListenError extends Error {
  /**
   * - `port-taken`: another process listens there, maybe another worker of the same program.
   * - `port-forbidden`: ports below 1,024 need privileges that this process does not have.
   * - `no-such-interface`: this machine does not have that IP or name.
   * - `listen-failed`: anything else; see `cause`.
   */
  readonly code: "port-taken" | "port-forbidden" | "no-such-interface" | "listen-failed";

  constructor(code: ListenError["code"], message: string, cause?: unknown) {
    super(message, { cause });
    this.name = "ListenError";
    this.code = code;
  }

  /** Wraps a system error. The parameter's type is spelled out, so that users don't need `@types/node`. */
  static from(
    error: Error & { readonly code?: string | undefined },
    host: string | undefined,
    port: number,
  ): ListenError {
    const where = formatListen(host, port);
    switch (error.code) {
      case "EADDRINUSE":
        return new ListenError(
          "port-taken",
          `${where} is taken: another process listens there, and each needs a port of its own`,
          error,
        );
      case "EACCES":
        return new ListenError("port-forbidden", `${where} is not allowed: ports below 1024 need privileges`, error);
      case "EADDRNOTAVAIL":
      case "ENOTFOUND":
      case "EAI_AGAIN":
        return new ListenError("no-such-interface", `${where}: this machine has no such address`, error);
      default:
        return new ListenError("listen-failed", `cannot listen on ${where}: ${error.message}`, error);
    }
  }
}

/** Thrown when a peer or seed that is given no secret would connect to other machines, or accept their connections. */
export class ExposedError extends HearsayError {
  /** The problem without the advice, because the command line suggests flags where the API suggests options. */
  readonly danger: string;

  constructor(danger: string) {
    super(
      "bad-option",
      `${danger}. Give all peers and seeds the same secret ("npx --no hearsay secret" prints one), or set insecure: true to allow links without encryption`,
    );
    this.danger = danger;
  }
}

/** Thrown when the file that names the seeds can't be used. */
export class SeedsFileError extends Error {
  /** `unreadable`, `empty`, or `bad-line` (the message names the line). */
  readonly code: "unreadable" | "empty" | "bad-line";

  constructor(code: SeedsFileError["code"], message: string) {
    super(message);
    this.name = "SeedsFileError";
    this.code = code;
  }
}

/** Thrown when the identity file can't be used. */
export class IdentityError extends Error {
  /**
   * - `unreadable`: the file exists, but can't be read.
   * - `not-a-key`: it does not contain an Ed25519 private key in PEM.
   * - `exposed`: other users of this machine may read or change it.
   * - `unwritable`: there is no file yet, and it can't be created.
   */
  readonly code: "unreadable" | "not-a-key" | "exposed" | "unwritable";

  constructor(code: IdentityError["code"], message: string, cause?: unknown) {
    super(message, { cause });
    this.name = "IdentityError";
    this.code = code;
  }
}

/** Formats a listen address for messages. No host means all interfaces. */
function formatListen(host: string | undefined, port: number): string {
  if (host === undefined) return `port ${port}`;
  return joinAddress(host, port) ?? `${host}:${port}`;
}
