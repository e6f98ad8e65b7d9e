/** What `hearsay doctor` finds, and how it prints that. */
import pc from "picocolors";
import { counted, printable } from "../../../observe/format.js";
import { type Output, type OutputOptions, wantsColor } from "../../terminal/output.js";

/** The subjects of findings, in the order of the output. */
export type Check =
  "settings" | "security" | "identity" | "reach" | "service" | "members" | "way-back" | "version" | "clock" | "queues";

/** The causes of problems and warnings, for programs. `docs/cli/README.md` explains them. */
export type Cause =
  | "bad-setting"
  | "unknown-variable"
  | "ambiguous-line"
  | "misread-line"
  | "no-contacts"
  | "temporary-directory"
  | "no-sockets"
  | "no-such-interface"
  | "no-secret"
  | "bad-credentials"
  | "quoted-secret"
  | "expiring"
  | "bad-identity"
  | "duplicate-identity"
  | "unresolved"
  | "port-closed"
  | "port-silent"
  | "no-route"
  | "empty-proxy"
  | "no-answer"
  | "not-hearsay"
  | "other-version"
  | "other-network"
  | "other-secret"
  | "secret-only-here"
  | "secret-only-there"
  | "untrusted-certificate"
  | "refused-credentials"
  | "separate-networks"
  | "not-joined"
  | "wrong-advertise"
  | "undialable"
  | "clock-off"
  | "missing-copies"
  | "handed-over"
  | "outdated"
  | "missing-voter"
  | "few-voters"
  | "zone-majority"
  | "damaged-file"
  | "no-worker"
  | "nearly-full"
  | "paused";

/** A problem or warning: `text` says what is wrong, and `remedy` what the operator should do. */
export interface Fault {
  readonly cause: Cause;
  readonly text: string;
  readonly remedy: string;
  /** The seed or peer that the fault concerns. */
  readonly address?: string;
}

type Status = "ok" | "skipped" | "warning" | "problem";

const statusColumns = 9;
const checkColumns = 10;

/** Prints each finding at once, and counts them. */
export class Findings {
  readonly #output: Output;
  readonly #colors: ReturnType<typeof pc.createColors>;
  readonly #counts: Record<Status, number> = { ok: 0, skipped: 0, warning: 0, problem: 0 };

  constructor(output: Output, options: OutputOptions) {
    this.#output = output;
    this.#colors = pc.createColors(wantsColor(process.stdout, options));
  }

  get hasProblem(): boolean {
    return this.#counts.problem > 0;
  }

  ok(check: Check, text: string): void {
    this.#print("ok", check, { text });
  }

  /** A check that can't be made. The text says why. */
  skipped(check: Check, text: string): void {
    this.#print("skipped", check, { text });
  }

  /** Unlike a problem, a warning leaves the exit code at 0. */
  warning(check: Check, fault: Fault): void {
    this.#print("warning", check, fault);
  }

  problem(check: Check, fault: Fault): void {
    this.#print("problem", check, fault);
  }

  summarize(): void {
    const { problem: problems, warning: warnings, skipped } = this.#counts;
    const rest = skipped === 0 ? "" : `, ${counted(skipped, "check")} skipped`;
    this.#output.line(`\n${counted(problems, "problem")}, ${counted(warnings, "warning")}${rest}`);
    this.#output.event("summary", { problems, warnings, skipped });
  }

  #print(status: Status, check: Check, fields: Partial<Fault> & { readonly text: string }): void {
    this.#counts[status]++;
    this.#output.event("finding", { status, check, ...fields });
    const { green, dim, yellow, red } = this.#colors;
    const paint = { ok: green, skipped: dim, warning: yellow, problem: red }[status];
    const head = paint(status.padEnd(statusColumns)) + check.padEnd(checkColumns);
    this.#output.coloredLine(head + printable(fields.text));
    if (fields.remedy === undefined) return;
    this.#output.line(`${" ".repeat(statusColumns + checkColumns)}Do: ${printable(fields.remedy)}`);
  }
}
