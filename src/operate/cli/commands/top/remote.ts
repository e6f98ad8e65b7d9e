/** Client of an admin endpoint, for `hearsay top`. */
import { EventSourceParserStream } from "eventsource-parser/stream";
import type { ErrorAnswer, StreamEvent } from "../../../http/schemas.ts";
import { exitFailed, exitToken } from "../../exit-codes.ts";
import { Failure } from "../../failure.ts";

/** Longest wait for an answer. */
const answerMs = 5_000;
/** Pause before the event stream is opened again. */
const reconnectDelayMs = 1_000;

/** Fetches JSON and events from one admin endpoint, with its token if there is one. */
export class Remote {
  /** Address of the endpoint, with a slash at the end. */
  readonly url: string;
  readonly #headers: Readonly<Record<string, string>>;

  constructor(url: string, token: string | undefined) {
    this.url = url;
    this.#headers = token === undefined ? {} : { Authorization: `Bearer ${token}` };
  }

  /** Reads a path, given without its first slash. Throws a {@link Failure} if no admin endpoint answers. */
  async get<Answer>(path: string): Promise<Answer> {
    const response = await this.#ask(path, AbortSignal.timeout(answerMs));
    if (!response.ok) throw await this.#refusal(response);
    try {
      return (await response.json()) as Answer;
    } catch (error) {
      // Many applications answer every unknown path with their own page.
      const reason = error instanceof SyntaxError ? "the response is not JSON; check the path" : reasonOf(error);
      throw new Failure(`cannot read the admin endpoint at ${this.url}: ${reason}`, exitFailed, error);
    }
  }

  /** Passes on events until the signal fires. Connects again after each failure. */
  async listen(emit: (event: StreamEvent) => void, signal: AbortSignal): Promise<void> {
    let lastEventId: string | undefined;
    while (!signal.aborted) {
      try {
        const more = lastEventId === undefined ? {} : { "Last-Event-ID": lastEventId };
        const response = await this.#ask("api/v1/events", signal, more);
        if (response.body === null || !response.ok) throw await this.#refusal(response);
        const events = response.body.pipeThrough(new TextDecoderStream()).pipeThrough(new EventSourceParserStream());
        for await (const { id, data } of events) {
          lastEventId = id ?? lastEventId;
          emit(JSON.parse(data) as StreamEvent);
        }
      } catch {
        // The periodic `get` calls report an unreachable endpoint.
      }
      await new Promise((resolve) => setTimeout(resolve, signal.aborted ? 0 : reconnectDelayMs).unref());
    }
  }

  async #ask(path: string, signal: AbortSignal, more: Readonly<Record<string, string>> = {}): Promise<Response> {
    try {
      return await fetch(new URL(path, this.url), { headers: { ...this.#headers, ...more }, signal });
    } catch (error) {
      throw new Failure(`nothing answers at ${this.url}: ${reasonOf(error)}`, exitFailed, error);
    }
  }

  async #refusal(response: Response): Promise<Failure> {
    if (response.status === 401) {
      const fault = "Authorization" in this.#headers ? "refuses this token" : "requires a token";
      const step =
        "set HEARSAY_HTTP_TOKEN to its token, which may be in the link that it printed, or give --http-token-file";
      return new Failure(`${this.url} ${fault}: ${step}`, exitToken);
    }
    let message = `status ${response.status}`;
    try {
      message = ((await response.json()) as ErrorAnswer).error.message;
    } catch {
      // The body is not a Hearsay error, so the message stays the HTTP status.
    }
    return new Failure(`${this.url} is not an admin endpoint of Hearsay: ${message}`, exitFailed);
  }
}

function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  if (error.name === "TimeoutError") return `no answer in ${answerMs / 1_000} s`;
  const { cause } = error as { readonly cause?: { readonly code?: string; readonly message?: string } };
  if (cause?.code === "ECONNREFUSED") return "connection refused";
  return cause?.code ?? cause?.message ?? error.message;
}
