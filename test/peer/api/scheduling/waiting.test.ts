import { getEventListeners } from "node:events";
import { expect, test, vi } from "vitest";
import { abortable, type Wait } from "../../../../src/peer/api/scheduling/waiting.ts";

test.each<[string, (wait: Wait<string>, stop: AbortController) => void, string]>([
  ["a result", (wait) => wait.resolve("done"), "done"],
  ["an error", (wait) => wait.reject(new Error("failed")), "failed"],
  ["the signal", (_wait, stop) => stop.abort(), "the operation was aborted"],
])("a wait that ends with %s cleans up once, and leaves no listener", async (_name, end, outcome) => {
  for (const endsAtOnce of [true, false]) {
    const [stop, cleanUp, begun] = [new AbortController(), vi.fn(), Promise.withResolvers<Wait<string>>()];
    const waiting = abortable<string>(stop.signal, (wait) => {
      if (endsAtOnce) end(wait, stop);
      begun.resolve(wait);
      return cleanUp;
    }).catch((error: Error) => error.message);
    const wait = await begun.promise;
    end(wait, stop);
    wait.resolve("too late");
    expect(await waiting).toBe(outcome);
    expect(cleanUp).toHaveBeenCalledTimes(1);
    expect(getEventListeners(stop.signal, "abort")).toEqual([]);
  }
});

test("no work begins if the signal has fired", async () => {
  const begin = vi.fn();
  await expect(abortable(AbortSignal.abort("why"), begin)).rejects.toMatchObject({ code: "aborted", cause: "why" });
  expect(begin).not.toHaveBeenCalled();
});
