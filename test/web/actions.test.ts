/** What the dashboard says about an action and its input. */
import { afterEach, expect, test, vi } from "vitest";
import { durationMaxMs } from "../../src/durable/queue/internal.ts";
import { Endpoint, type RequestError } from "../../web/dashboard/endpoint.ts";
import { formatDateTime } from "../../web/dashboard/format.ts";
import { fateOf, noteAction } from "../../web/dashboard/queues/job-fate.ts";
import { faultOf } from "../../web/dashboard/queues/job-numbers.ts";
import { jsonQuestion } from "../../web/dashboard/queues/payload-checks.ts";

afterEach(() => vi.unstubAllGlobals());

const refusal = (status: number, code: string) => async () =>
  Response.json({ error: { code, message: "" } }, { status });
const page = (status: number) => async () => new Response("<html>", { status });
const broken = async () => new Response(new ReadableStream({ pull: (stream) => stream.error(new TypeError("reset")) }));

test.each([
  ["no response", true, () => Promise.reject(new DOMException("", "TimeoutError"))],
  ["a response that breaks off", true, broken],
  ["a proxy's timeout", true, page(504)],
  ["a queue's timeout", true, refusal(503, "timeout")],
  ["a closing peer", true, refusal(503, "closed")],
  ["a full queue", false, refusal(503, "busy")],
  ["a proxy's limit", false, page(413)],
  ["a bad option", false, refusal(400, "bad-option")],
])("after %s, an action is in doubt: %s", async (_name, isInDoubt, respond) => {
  vi.stubGlobal("fetch", respond);
  const acting = new Endpoint("http://127.0.0.1/", undefined, () => {}).act("publish");
  expect(await acting.catch((error: RequestError) => error.isInDoubt)).toBe(isInDoubt);
});

test("a request past the endpoint's limit is refused with that limit, and not sent", async () => {
  const fetch = vi.fn();
  vi.stubGlobal("fetch", fetch);
  const acting = new Endpoint("http://127.0.0.1/", undefined, () => {}).act("publish", { text: "€".repeat(400_000) });
  await expect(acting).rejects.toThrow("the request has 1,200,011 bytes, and the limit is 1,048,576");
  expect(fetch).not.toHaveBeenCalled();
});

test("the numbers of a new job are checked in the units of their fields", () => {
  for (const text of ["", "0", "1.5", ".5", `${durationMaxMs / 1_000}`]) expect(faultOf("delay", text)).toBeUndefined();
  for (const text of ["-1", "1,5", "5 min", "0x10", `${durationMaxMs / 1_000 + 1}`])
    expect(faultOf("delay", text)).toBe("The delay must be a number of seconds from 0 to 3,155,760,000 (100 years).");
  expect([faultOf("priority", "-3"), faultOf("attempts", "1000000")]).toEqual([undefined, undefined]);
  expect(faultOf("priority", "1.5")).toContain("whole number");
  expect(faultOf("attempts", "0")).toContain("from 1 to 1,000,000");
});

test("a job that has gone is explained by what the page has seen and done", () => {
  expect(fateOf("mail", "ann", undefined)).toContain("no job with this key or ID");
  expect(fateOf("mail", "ann", { id: "1", state: "delayed" })).toMatch(
    /last seen delayed.*either completed or been removed/,
  );
  expect(fateOf("mail", "ann", { id: "1", state: "completed" })).toContain("has since been deleted");
  noteAction("mail", { id: "1", key: "ann" }, "retry");
  expect(fateOf("mail", "ann", undefined)).toMatch(
    /^You have retried a job with this key.*either completed or been removed/,
  );
  expect(fateOf("mail", "1", undefined)).toMatch(/^You have retried this job.*either completed or been removed/);
  expect(fateOf("mail", "ann", { id: "2", state: "failed" })).toContain("was last seen failed");
  noteAction("mail", { id: "1", key: "ann" }, "remove");
  expect(fateOf("mail", "1", { id: "1", state: "running" })).toBe("You have removed this job.");
});

test("broken JSON is questioned only in a payload that is meant to be JSON", () => {
  expect(jsonQuestion('{"a":', '{"a":1}')).toMatch(/not valid JSON.*Save it anyway/s);
  expect(jsonQuestion("", "7")).toContain("not valid JSON");
  expect(jsonQuestion(" [1,")).toMatch(/not valid JSON.*Add it anyway/s);
  const harmless = [jsonQuestion("[2]", "{}"), jsonQuestion("{name}!", "{name}"), jsonQuestion("hi"), jsonQuestion("")];
  expect(harmless).toEqual([undefined, undefined, undefined, undefined]);
});

test("a date names its time zone, which is the user's if the wanted one is unknown", () => {
  const at = Date.UTC(2027, 0, 10, 8);
  expect(formatDateTime(at, "America/New_York")).toBe("10 Jan 2027, 03:00:00 GMT-5");
  expect(formatDateTime(at, "Nowhere/Atlantis")).toBe(formatDateTime(at));
});
