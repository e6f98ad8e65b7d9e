/** Reads the numbers of the form for a new job. The endpoint would refuse them in other units and by other names. */
import { formatNumber } from "../format.ts";

/** The limits are those of `queue.add`. */
const fields = {
  delay: { subject: "The delay", kind: "number of seconds", least: 0, most: 3_155_760_000, remark: " (100 years)" },
  priority: { subject: "The priority", kind: "whole number", least: -(2 ** 31), most: 2 ** 31 - 1, remark: "" },
  attempts: { subject: "The attempts", kind: "whole number", least: 1, most: 1_000_000, remark: "" },
} as const;

/** The name of a field with a number. */
export type NumberField = keyof typeof fields;

/** A sentence with the field's limits, if its text is neither empty nor within them. */
export function faultOf(field: NumberField, text: string): string | undefined {
  const { subject, kind, least, most, remark } = fields[field];
  const isNumber = (kind === "whole number" ? /^[+-]?\d+$/ : /^[+-]?(?:\d+\.?\d*|\.\d+)$/).test(text);
  if (text === "" || (isNumber && Number(text) >= least && Number(text) <= most)) return undefined;
  return `${subject} must be a ${kind} from ${formatNumber(least)} to ${formatNumber(most)}${remark}.`;
}
