/** Says which form a refused text should have had, for the person who wrote it. */
import type { ClassicExpectation } from "../classic.ts";

const deathReport = "Dead Node:ip:port:timestamp:ip";
const gossip = "timestamp:ip:port:GOSSIPn";
const connectRequest = "New Connect Request From:ip:port";
const livenessRequest = "Liveness Request:timestamp:ip";
const inSeconds = "(timestamp: seconds since 1970)";

/** The forms that a seed accepts, and those that a peer accepts. */
export const acceptedForms: Readonly<Record<"seed" | "peer", string>> = {
  seed: `ip:port or ${deathReport}`,
  peer: `${connectRequest}, ${livenessRequest} or ${gossip}`,
};

const answerForms: Record<Exclude<ClassicExpectation, "requests">, string> = {
  "peer-list": "a list such as ip:port,ip:port",
  "connect-accepted": "New Connect Accepted",
  "liveness-reply": "Liveness Reply:timestamp:ip:own-ip",
  nothing: "no answer",
};

/** How a text that was meant to have a form may begin, however it is misspelled. */
const beginnings: readonly (readonly [beginning: RegExp, role: "seed" | "peer", form: string])[] = [
  [/^dead/i, "seed", `${deathReport} or Dead Node:ip:timestamp:ip ${inSeconds}`],
  [/^(?:new|connect)/i, "peer", connectRequest],
  [/^liveness/i, "peer", `${livenessRequest} ${inSeconds}`],
  [/^\d{4}|gossip/i, "peer", `${gossip} or timestamp:ip:n ${inSeconds}`],
];

/** The form that a refused text resembles. If it resembles none, all forms that its receiver accepts. */
export function expectedForm(text: string, expects: ClassicExpectation, role: "seed" | "peer"): string {
  if (expects !== "requests") return answerForms[expects];
  const form = beginnings.find(([beginning, receiver]) => receiver === role && beginning.test(text))?.[2];
  return form ?? acceptedForms[role];
}
