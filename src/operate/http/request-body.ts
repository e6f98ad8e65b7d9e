/** Reads the JSON body of a request, up to a limit. */
import type { Readable } from "node:stream";
import { type JsonLimits, jsonExcess } from "../../peer/api/options/json-limits.ts";
import { RequestFailure } from "./request-failure.ts";

const bodyMaxBytes = 1_048_576;
/** The largest valid body is a partition of 10,000 names, three levels deep. */
const bodyLimits: JsonLimits = { depthMax: 64, valuesMax: 20_000, fieldsMax: 20_000 };

/**
 * Reads and parses a body. The content type must be JSON, because browsers let other sites send form and text bodies
 * without a CORS preflight. An empty body stands for an empty object.
 *
 * @param incoming - the same request, if it came from `node:http`
 */
export async function bodyOf(request: Request, incoming: Readable | undefined): Promise<unknown> {
  if (!/^application\/json(?:\s*;|$)/i.test(request.headers.get("content-type") ?? "")) {
    throw new RequestFailure(415, "not-json", "send Content-Type: application/json");
  }
  const isRead = incoming?.readableEnded === true;
  const text = isRead ? parsedText(incoming) : await (incoming === undefined ? fetchedText(request) : textOf(incoming));
  const excess = jsonExcess(text, bodyLimits);
  if (excess !== undefined) throw new RequestFailure(413, "too-large", `the body ${excess}`);
  try {
    return text === "" ? {} : (JSON.parse(text) as unknown);
  } catch {
    throw new RequestFailure(400, "bad-request", "the body is not JSON");
  }
}

/** Middleware such as `express.json()` has read the body, and left it in the request. */
function parsedText(incoming: object): string {
  const { body = "" } = incoming as { readonly body?: unknown };
  const text = typeof body === "string" || Buffer.isBuffer(body) ? body.toString() : written(body);
  if (Buffer.byteLength(text) > bodyMaxBytes) throw tooLarge();
  return text;
}

function written(body: unknown): string {
  try {
    return JSON.stringify(body);
  } catch (error) {
    // The middleware's parser accepts a depth at which writing overflows the stack.
    if (!(error instanceof RangeError)) throw error;
    throw new RequestFailure(413, "too-large", `the body is nested more than ${bodyLimits.depthMax} levels deep`);
  }
}

async function fetchedText({ body }: Request): Promise<string> {
  const pieces: Uint8Array[] = [];
  let bytes = 0;
  try {
    // Canceling the body would destroy the connection before the client has received the response.
    for await (const piece of body?.values({ preventCancel: true }) ?? []) {
      bytes += piece.length;
      if (bytes > bodyMaxBytes) break;
      pieces.push(piece);
    }
  } catch {
    throw incomplete();
  }
  if (bytes > bodyMaxBytes) throw tooLarge();
  return Buffer.concat(pieces).toString("utf8");
}

/** Reads a body up to the limit. If it is longer, the rest is not read, and the connection is closed. */
function textOf(incoming: Readable): Promise<string> {
  return new Promise((resolve, reject) => {
    const pieces: Buffer[] = [];
    let bytes = 0;
    const took = (piece: Buffer) => {
      bytes += piece.length;
      if (bytes <= bodyMaxBytes) {
        pieces.push(piece);
        return;
      }
      incoming.off("data", took);
      incoming.pause();
      reject(tooLarge());
    };
    incoming.on("data", took);
    incoming.once("end", () => resolve(Buffer.concat(pieces).toString("utf8")));
    const broke = () => reject(incomplete());
    incoming.once("error", broke).once("close", broke);
  });
}

function tooLarge(): RequestFailure {
  const message = `a request may have at most ${bodyMaxBytes} bytes`;
  return new RequestFailure(413, "too-large", message, { Connection: "close" });
}

function incomplete(): RequestFailure {
  return new RequestFailure(400, "bad-request", "the body did not arrive completely");
}
