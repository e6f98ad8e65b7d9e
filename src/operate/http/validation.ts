/** Checks the queries and bodies of requests, and says in a sentence what is wrong with one. */
import type * as z from "zod";
import { RequestFailure } from "./request-failure.ts";

const typeNames: Readonly<Record<string, string>> = {
  string: "text",
  int: "a whole number",
  number: "a number",
  boolean: "true or false",
  array: "a list",
  object: "an object",
  record: "an object",
};

/** @throws RequestFailure 400, with a sentence for each fault */
export function validated(schema: z.ZodType, value: unknown): unknown {
  const result = schema.safeParse(value, { error: requirementOf });
  if (result.success) return result.data;
  const faults = result.error.issues.map(({ path, message }) => `${path.join(".") || "the request"} ${message}`);
  throw new RequestFailure(400, "bad-request", faults.join("; "));
}

/** What follows the name of the field. The message of a `refine` takes its place, and must read in the same way. */
function requirementOf(issue: z.core.$ZodRawIssue): string {
  switch (issue.code) {
    case "invalid_type":
      return issue.input === undefined ? "is missing" : `must be ${typeNames[issue.expected] ?? issue.expected}`;
    case "too_big":
      return boundOf(issue.origin, "at most", issue.maximum);
    case "too_small":
      return boundOf(issue.origin, "at least", issue.minimum);
    case "invalid_value":
      return `must be one of ${issue.values.join(", ")}`;
    case "invalid_format":
      return `is not valid ${issue.format}`;
    case "unrecognized_keys":
      return `has no field ${issue.keys.map((key) => JSON.stringify(key)).join(" or ")}`;
    default:
      return "is not valid";
  }
}

function boundOf(type: string, side: "at most" | "at least", bound: number | bigint): string {
  const limit = `${side} ${bound.toLocaleString("en")}`;
  const unit = { string: "character", array: "item" }[type];
  return unit === undefined ? `must be ${limit}` : `must have ${limit} ${unit}${bound === 1 ? "" : "s"}`;
}
