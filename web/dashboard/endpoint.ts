import type { ErrorAnswer } from "../../src/operate/http/schemas.ts";
import { printableJson } from "./escapes.ts";
import { formatNumber } from "./format.ts";

/** The codes of the status 503 that promise that nothing has happened. */
const refusals: ReadonlySet<string> = new Set(["alone", "busy", "not-ready"]);

/** A failed request. `status` is the HTTP status, or 0 if there was no response. */
export class RequestError extends Error {
  readonly status: number;
  readonly code: string;

  constructor(status: number, code: string, message: string) {
    super(message);
    this.name = "RequestError";
    this.status = status;
    this.code = code;
  }

  /**
   * Whether the request may have had an effect all the same. A stalled process runs it after the page or a proxy has
   * given up, and a queue may store a change without confirming it in time.
   */
  get isInDoubt(): boolean {
    return this.status === 0 || (this.status >= 500 && !refusals.has(this.code));
  }
}

/** Parameters of a query. Undefined ones are left out. */
export type Query = Readonly<Record<string, string | number | undefined>>;

const answerLimitMs = 10_000;
/** As in src/operate/http/request-body.ts. */
const bodyMaxBytes = 1_048_576;
/** Every token is printable ASCII. Anything else is known to be wrong, and much of it can't be sent in a header. */
const possibleToken = /^[\x21-\x7e]+$/;
/** How many earlier events the page asks for: as many as endpoints keep. */
const replayMax = 1_000;

/** Sends requests to the endpoint that this page came from. */
export class Endpoint {
  /** Sent with every request, if set. */
  token: string | undefined;
  readonly #base: string;
  readonly #onUnauthorized: () => void;

  /**
   * @param base - the URL before `api/v1/`, with a trailing slash
   * @param onUnauthorized - called when a request fails because the current token is missing or wrong
   */
  constructor(base: string, token: string | undefined, onUnauthorized: () => void) {
    this.#onUnauthorized = onUnauthorized;
    this.#base = base;
    this.token = token;
  }

  /** Sends a GET request. `path` is the part after `/api/v1/`. */
  async read<Answer>(path: string, query: Query = {}, signal?: AbortSignal): Promise<Answer> {
    return JSON.parse(printableJson(await this.#send(this.#address(path, query), { method: "GET" }, signal))) as Answer;
  }

  /** Like {@link read}, for names that are sent back and so must stay exact. Show its strings with `printableText`. */
  async readExact<Answer>(path: string, query: Query = {}, signal?: AbortSignal): Promise<Answer> {
    return JSON.parse(await this.#send(this.#address(path, query), { method: "GET" }, signal)) as Answer;
  }

  /** Sends a POST request. Rejects with a {@link RequestError} that has the reason. */
  async act<Answer>(path: string, body: object = {}, timeoutMs?: number): Promise<Answer> {
    const headers = { "Content-Type": "application/json" };
    const request = { method: "POST", headers, body: JSON.stringify(body) };
    // The endpoint closes the connection during a larger upload, and the browser would not show its refusal.
    const { size } = new Blob([request.body]);
    if (size > bodyMaxBytes) {
      const message = `the request has ${formatNumber(size)} bytes, and the limit is ${formatNumber(bodyMaxBytes)}`;
      throw new RequestError(413, "too-large", message);
    }
    return JSON.parse(await this.#send(this.#address(path, {}), request, undefined, timeoutMs)) as Answer;
  }

  /** The events after the one with this id. Without an id, the stream begins with those that the endpoint keeps. */
  async listen(lastEventId: string | undefined, signal: AbortSignal): Promise<ReadableStream<Uint8Array>> {
    const headers: Record<string, string> = { Accept: "text/event-stream" };
    if (lastEventId !== undefined) headers["Last-Event-ID"] = lastEventId;
    const response = await this.#fetch(this.#address("events", { past: replayMax }), {
      method: "GET",
      headers,
      signal,
    });
    if (response.body === null) throw new RequestError(response.status, "no-stream", "the endpoint sent no stream");
    return response.body;
  }

  async #send(
    address: URL,
    request: RequestInit,
    signal: AbortSignal | undefined,
    timeoutMs: number = answerLimitMs,
  ): Promise<string> {
    const limit = AbortSignal.timeout(timeoutMs);
    const response = await this.#fetch(address, {
      ...request,
      signal: signal === undefined ? limit : AbortSignal.any([signal, limit]),
    });
    return response.text().catch(unanswered);
  }

  async #fetch(address: URL, request: RequestInit): Promise<Response> {
    const headers = new Headers(request.headers);
    const { token } = this;
    if (token !== undefined && possibleToken.test(token)) headers.set("Authorization", `Bearer ${token}`);
    const response = await fetch(address, { ...request, headers, cache: "no-store" }).catch(unanswered);
    if (response.status === 401 && token === this.token) this.#onUnauthorized();
    if (!response.ok) throw await failureOf(response);
    return response;
  }

  #address(path: string, query: Query): URL {
    const address = new URL(`api/v1/${path}`, this.#base);
    for (const [key, value] of Object.entries(query)) {
      if (value !== undefined) address.searchParams.set(key, String(value));
    }
    return address;
  }
}

function unanswered(error: unknown): never {
  if (error instanceof DOMException && error.name === "AbortError") throw error;
  throw new RequestError(0, "unreachable", "the endpoint is not responding");
}

async function failureOf(response: Response): Promise<RequestError> {
  try {
    const { error } = (await response.json()) as ErrorAnswer;
    return new RequestError(response.status, error.code, error.message);
  } catch {
    // The endpoint gives a reason for each error, so this is the response of a proxy or of the application.
    const status = `${response.status} ${response.statusText}`.trim();
    return new RequestError(response.status, "no-answer", `the server has answered ${status}`);
  }
}
