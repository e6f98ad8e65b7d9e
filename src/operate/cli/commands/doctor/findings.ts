/** What `hearsay doctor` finds, and how it prints that. */

import { counted, printable } from "../../../../peer/observe/format.ts";
import { type Colors, createColors } from "../../terminal/colors.ts";
import { type Output, type OutputOptions, wantsColor } from "../../terminal/output.ts";

/** The subjects of findings, in the order of the output. */
export type Check =
  | "settings"
  | "security"
  | "identity"
  | "reach"
  | "service"
  | "members"
  | "datagrams"
  | "way-back"
  | "version"
  | "clock"
  | "queues";

/** The causes of problems and warnings, for programs. `docs/cli/README.md` lists them too. */
export type Cause =
  /** A variable or the seed list is invalid. */
  | "bad-setting"
  /** A Hearsay variable is misspelled or unknown. */
  | "unknown-variable"
  /** A line in the env file has no value, or a `#` that only some tools treat as a comment. */
  | "ambiguous-line"
  /**
   * Node.js misreads a line of the env file because of its encoding, its whitespace or a preceding line without `=`.
   */
  | "misread-line"
  /**
   * No seed or peer is configured, other than in `config.txt`, which `createPeer` does not read. If the service has a
   * data directory, pass `--data-dir`.
   */
  | "no-contacts"
  /**
   * The data directory is on an `emptyDir` volume, on tmpfs or in a container's own file system (warning). Only Linux
   * shows this.
   */
  | "temporary-directory"
  /**
   * The data directory's file system refuses Unix sockets. To find out, the command creates one there, and removes it.
   */
  | "no-sockets"
  /** The listen IP does not belong to this host. */
  | "no-such-interface"
  /** Remote hosts are configured without a secret. */
  | "no-secret"
  /** The secret, key or certificate would be rejected at startup. */
  | "bad-credentials"
  /** The secret is enclosed in quotes. */
  | "quoted-secret"
  /** The certificate expires within a day. */
  | "expiring"
  /** The file cannot be read or created, is not a key, or is accessible to others. */
  | "bad-identity"
  /** Two live processes share an ID, or the service's ID is in use elsewhere. */
  | "duplicate-identity"
  /** The host name does not resolve. */
  | "unresolved"
  /** The connection is refused. */
  | "port-closed"
  /** The connection times out. */
  | "port-silent"
  /** The address has no route. */
  | "no-route"
  /** The connection is accepted and immediately closed. */
  | "empty-proxy"
  /** The connection is accepted, but the other side is silent. For a queue: its leader is silent. */
  | "no-answer"
  /** The other side speaks another protocol. */
  | "not-hearsay"
  /** The other side runs another release. This is a problem if they are incompatible. */
  | "other-version"
  /** The other side has a different network name. */
  | "other-network"
  /** The secrets differ. */
  | "other-secret"
  /** Only the service has a secret. */
  | "secret-only-here"
  /** Only the other side has a secret. */
  | "secret-only-there"
  /** The service does not trust the other side. */
  | "untrusted-certificate"
  /** The other side does not trust the service. */
  | "refused-credentials"
  /** The addresses lead to peers that do not know each other, such as two deployments with the same name and secret. */
  | "separate-networks"
  /** The service is running but has no peers. A `reach` cause here means that another program is using its port. */
  | "not-joined"
  /** The advertised address belongs to the wrong interface, such as Docker's bridge, or does not reach its peer. */
  | "wrong-advertise"
  /**
   * A NAT, firewall or unpublished port blocks inbound connections. For the service, this is a problem if it has a
   * fixed port, and a warning otherwise.
   */
  | "undialable"
  /** A peer answers over TCP, but not over UDP, so lost packets are repaired slowly (warning). */
  | "udp-blocked"
  /** Clock skew exceeds 1 s (warning) or 5 s (problem). */
  | "clock-off"
  /** Processes of an earlier release have a data directory or an open queue, so this release waits. */
  | "older-release"
  /** A queue has too few replicas to run its jobs. */
  | "missing-copies"
  /** A queue's replicas have left their jobs to others that are out of reach. */
  | "handed-over"
  /** Absent replicas may have continued a queue (warning). */
  | "outdated"
  /** A queue has its majority, but a voter is absent or can't write (warning). */
  | "missing-voter"
  /** A replicated queue has only one or two voters, so one crash stops it (warning). */
  | "few-voters"
  /** One zone has a majority of a queue's voters (warning). */
  | "zone-majority"
  /** A file in the data directory is damaged or unreadable, or damaged files that were set aside remain. */
  | "damaged-file"
  /** Files remain that were set aside because they were superseded or outdated (warning). */
  | "set-aside"
  /** A queue has due jobs, and no process that can run them. */
  | "no-worker"
  /** A queue is at least 80% full (warning). */
  | "nearly-full"
  /** A queue is paused (warning). */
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
  readonly #colors: Colors;
  readonly #counts: Record<Status, number> = { ok: 0, skipped: 0, warning: 0, problem: 0 };

  constructor(output: Output, options: OutputOptions) {
    this.#output = output;
    this.#colors = createColors(wantsColor(process.stdout, options));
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
