import type { ErrorAnswer } from "../../src/http/schemas.js";
import { printableJson } from "./escapes.js";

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
}

/** Parameters of a query. Undefined ones are left out. */
export type Query = Readonly<Record<string, string | number | undefined>>;

const answerLimitMs = 10_000;
/** How many earlier events the page asks for: as many as endpoints keep. */
const replayMax = 1_000;

/** Sends requests to the endpoint that this page came from. */
export class Endpoint {
  /** Sent with every request, if set. */
  token: string | undefined;
  readonly #base: string;

  /** @param base - the URL before `api/v1/`, with a trailing slash */
  constructor(base: string, token: string | undefined) {
    this.#base = base;
    this.token = token;
  }

  /** Sends a GET request. `path` is the part after `/api/v1/`. */
  async read<Answer>(path: string, query: Query = {}, signal?: AbortSignal): Promise<Answer> {
    const response = await this.#send(this.#address(path, query), { method: "GET" }, signal);
    return JSON.parse(printableJson(await response.text())) as Answer;
  }

  /** Like {@link read}, for names that are sent back and so must stay exact. Show its strings with `printableText`. */
  async readExact<Answer>(path: string, query: Query = {}, signal?: AbortSignal): Promise<Answer> {
    const response = await this.#send(this.#address(path, query), { method: "GET" }, signal);
    return (await response.json()) as Answer;
  }

  /** Sends a POST request. Rejects with a {@link RequestError} that has the reason. */
  async act<Answer>(path: string, body: object = {}, timeoutMs?: number): Promise<Answer> {
    const headers = { "Content-Type": "application/json" };
    const request = { method: "POST", headers, body: JSON.stringify(body) };
    const response = await this.#send(this.#address(path, {}), request, undefined, timeoutMs);
    return (await response.json()) as Answer;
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
  ): Promise<Response> {
    const limit = AbortSignal.timeout(timeoutMs);
    return this.#fetch(address, {
      ...request,
      signal: signal === undefined ? limit : AbortSignal.any([signal, limit]),
    });
  }

  async #fetch(address: URL, request: RequestInit): Promise<Response> {
    const headers = new Headers(request.headers);
    if (this.token !== undefined) headers.set("Authorization", `Bearer ${this.token}`);
    let response: Response;
    try {
      response = await fetch(address, { ...request, headers, cache: "no-store" });
    } catch (error) {
      if (error instanceof DOMException && error.name === "AbortError") throw error;
      throw new RequestError(0, "unreachable", "the endpoint is not responding");
    }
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

async function failureOf(response: Response): Promise<RequestError> {
  try {
    const { error } = (await response.json()) as ErrorAnswer;
    return new RequestError(response.status, error.code, error.message);
  } catch {
    return new RequestError(response.status, "no-answer", `the endpoint answered ${response.status} without a reason`);
  }
}
