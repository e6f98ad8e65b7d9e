/** Errors of the endpoint: each has a status, a code for programs, and a sentence for people. */
import type { ErrorAnswer } from "./schemas.ts";

/** The possible statuses of an error. */
export type FailureStatus = 400 | 401 | 403 | 404 | 405 | 408 | 409 | 413 | 415 | 500 | 503;

/** Thrown to answer a request with an error. */
export class RequestFailure extends Error {
  readonly status: FailureStatus;
  /** A machine-readable error code. */
  readonly code: string;
  readonly headers: Readonly<Record<string, string>>;

  constructor(status: FailureStatus, code: string, message: string, headers: Readonly<Record<string, string>> = {}) {
    super(message);
    this.name = "RequestFailure";
    this.status = status;
    this.code = code;
    this.headers = headers;
  }

  /** The body of the answer. */
  get answer(): ErrorAnswer {
    return { error: { code: this.code, message: this.message } };
  }
}

/** The error for an unknown name of a peer or seed. */
export function unknownNameFailure(name: string): RequestFailure {
  return new RequestFailure(404, "unknown-peer", `there is no peer or seed called ${JSON.stringify(name)} here`);
}
