import { expect, test } from "vitest";
import * as schemas from "../../../src/operate/http/schemas.ts";
import { validated } from "../../../src/operate/http/validation.ts";

const job = { queue: "mail", text: "" };

test.each([
  [schemas.addJobRequestSchema, { ...job, delayMs: -1 }, "delayMs must be at least 0"],
  [schemas.addJobRequestSchema, { ...job, priority: 1.5 }, "priority must be a whole number"],
  [schemas.addJobRequestSchema, { ...job, priority: 2 ** 31 }, "priority must be at most 2,147,483,647"],
  [schemas.addJobRequestSchema, { ...job, delay: 1 }, 'the request has no field "delay"'],
  [schemas.addJobRequestSchema, { queue: "mail" }, "the request needs either text or base64"],
  [schemas.addJobRequestSchema, { queue: "mail", base64: "?" }, "base64 is not valid base64"],
  [schemas.queueRequestSchema, { queue: "ö".repeat(128) }, "queue must have at most 255 bytes of UTF-8"],
  [schemas.jobsRequestSchema, { ids: [] }, "queue is missing; ids must have at least 1 item"],
  [schemas.jobQuerySchema, { queue: "q", job: "k".repeat(1_025) }, "job must have at most 1,024 characters"],
  [schemas.queueHistoryQuerySchema, { queue: "q", range: "1d" }, "range must be one of 5m, 1h"],
  [schemas.deleteQueueRequestSchema, { queue: "q", confirm: "yes" }, "confirm must repeat the name of the queue"],
])("a bad request is refused in a sentence (%#)", (schema, value, message) => {
  expect(() => validated(schema, value)).toThrow(expect.objectContaining({ status: 400, message }));
});
