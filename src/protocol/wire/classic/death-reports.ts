/**
 * Reads and writes `Dead Node:ip:port:ts:reporter-ip`, and the form without a port.
 *
 * Only the address is required, because the reported death matters even if the other fields are invalid. Other programs
 * write the time as a date or a time of day, whose colons shift the fields after it.
 */

import { type DeathReport, ipField, unknownPort } from "../../core/classic.ts";
import { isIPv4, splitAddress } from "../../core/model/address.ts";
import { bracketed, deathHead, isIpOrName, isPlain, isTimestamp, readAddress, splitFields } from "./fields.ts";

/** A date, or a time of day such as `09:30:00`, without its later fields. No port looks like this. */
const datePattern = /^0\d$|\d[-/ ]\w/;

/** The text of a report with these fields. */
export function reportText({ dead, lacksPort, timestamp, reporterIp }: DeathReport): string {
  return `${deathHead}${lacksPort ? ipField(splitAddress(dead).ip) : dead}:${timestamp}:${bracketed(reporterIp)}`;
}

/** Reads a text that begins with `Dead Node`, and has at least three fields. */
export function readReport(text: string): DeathReport | "incomplete" | "not-a-message" {
  const report = reportOf(splitFields(text, text.length).map((field) => field.trimEnd()));
  return typeof report === "string" || reportText(report) === text ? report : { ...report, text };
}

function reportOf(fields: readonly string[]): ReturnType<typeof readReport> {
  const [, ip = "", second = "", third = "", fourth = ""] = fields;
  const last = fields.at(-1)!;
  const lastIp = fields.length > 3 && (isIPv4(last) || (last.startsWith("[") && isIpOrName(last))) ? last : undefined;
  // A port has five digits at most, so a longer number in its place is the timestamp.
  const hasSeconds = isTimestamp(second) && !/^\d{1,5}$/.test(second);
  const lacksPort = hasSeconds || (lastIp !== undefined && datePattern.test(second));
  const dead = readAddress(ip, lacksPort ? String(unknownPort) : second);
  if (dead === undefined) return "not-a-message";
  const type = "death-report";
  if (hasSeconds) {
    if (third === "") return "incomplete";
    return isIpOrName(third) ? { type, dead, lacksPort: true, timestamp: second, reporterIp: third } : "not-a-message";
  }
  if (lacksPort) return { type, dead, lacksPort, timestamp: "", reporterIp: last };
  // In `12:30:00`, the hour alone would pass for seconds since 1970.
  const isSeconds = isTimestamp(third) && !(lastIp !== undefined && /^\d\d$/.test(fourth));
  const reporterIp = isSeconds ? fourth : (lastIp ?? fourth);
  return { type, dead, timestamp: isSeconds ? third : "", reporterIp: isPlain(reporterIp) ? reporterIp : "" };
}
