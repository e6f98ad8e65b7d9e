/** Tracing must not keep the peer from closing a responder's stream, or from handling its errors. */
import { PassThrough } from "node:stream";
import { setImmediate as turn } from "node:timers/promises";
import { ROOT_CONTEXT } from "@opentelemetry/api";
import { expect, test, vi } from "vitest";
import { runIn } from "../../../src/integrations/otel/span-end.ts";
import { streamOf } from "../../../src/peer/api/calls/returned-stream.ts";

function traced(source) {
  const [end, onError] = [vi.fn(), vi.fn()];
  const result = runIn(ROOT_CONTEXT, { end }, {}, () => source, true);
  return { stream: streamOf(result, onError), end, onError };
}

test.each([false, true])("closing ends a traced stream and its span (pending read: %s)", async (isReading) => {
  const cancel = vi.fn();
  for (const source of [new PassThrough().on("close", cancel), new ReadableStream({ cancel })]) {
    cancel.mockClear();
    const { stream, end } = traced(source);
    if (isReading) stream.next().catch(() => {});
    stream.close();
    await turn();
    expect(cancel).toHaveBeenCalledOnce();
    expect(end).toHaveBeenCalledOnce();
  }
});

test("an error of a traced stream before its first read is reported", () => {
  const source = new PassThrough();
  const { onError } = traced(source);
  const error = new Error("no such file");
  source.emit("error", error);
  expect(onError).toHaveBeenCalledWith(error);
});
