/** Compares the versions and clocks of other peers with this machine's, for `hearsay doctor`. */

import ms from "ms";
import type { Peer } from "../../../../peer/api/peer.ts";
import { upgradeStep } from "../../../../peer/net/connections/outdated-peers.ts";
import { counted } from "../../../../peer/observe/format.ts";
import { type PeerReport, type ReportRequest, reportTopic } from "../../../../peer/observe/peer-report.ts";
import { version } from "../../../../peer/observe/version.ts";
import { parseAddress } from "../../../../protocol/core/model/address.ts";
import type { Contact } from "../../../../protocol/core/model/identity.ts";
import type { PeerState } from "../../../../protocol/core/model/record.ts";
import type { Findings } from "./findings.ts";

/** The parts of one peer's report that are compared with this machine. */
interface Sample {
  readonly address: string;
  readonly version: string;
  /** A lower bound for the peer's clock skew, after subtracting the round trip. Negative if its clock is behind. */
  readonly aheadMs: number;
  /** Another process with this peer's id, if the peer has found one. */
  readonly duplicate: Contact | undefined;
}

const askedMax = 32;
/** Clock skew above this is a warning. Machines with NTP differ by far less. */
const noticedMs = 1_000;
/** Clock skew above this is a problem: users notice that an older write wins, or that a message expires early. */
const harmfulMs = 5_000;
const namedMax = 3;

/** Requests reports from some peers, and prints differences. Returns the duplicate identities that they report. */
export async function checkReports(peer: Peer, timeoutMs: number, findings: Findings): Promise<Contact[]> {
  const others = peer
    .peers()
    .filter(({ id, status, isObserver }) => id && id !== peer.id && status === "alive" && !isObserver);
  const answers = await Promise.all(others.slice(0, askedMax).map((other) => sampleOf(peer, other, timeoutMs)));
  const samples = answers.filter((sample) => sample !== undefined);
  if (samples.length === 0) skipReports("no peer has sent its report", findings);
  else {
    checkVersions(samples, findings);
    checkClocks(samples, findings);
  }
  return samples.flatMap(({ duplicate }) => duplicate ?? []);
}

/** Says why versions and clocks are not compared. */
export function skipReports(reason: string, findings: Findings): void {
  findings.skipped("version", reason);
  findings.skipped("clock", reason);
}

async function sampleOf(peer: Peer, { id, address }: PeerState, timeoutMs: number): Promise<Sample | undefined> {
  const request: ReportRequest = { lastMs: 0, viewSum: "" };
  const askedAt = Date.now();
  try {
    const { answers } = await peer.ask(reportTopic, JSON.stringify(request), { to: id!, timeoutMs });
    const { at, version: theirs, duplicateAt = "" } = JSON.parse(answers[0]!.text()) as Partial<PeerReport>;
    if (typeof at !== "number" || typeof theirs !== "string") return undefined;
    const other = parseAddress(duplicateAt);
    const duplicate = other && { id: id!, address: other };
    return { address, version: theirs, duplicate, aheadMs: at < askedAt ? at - askedAt : Math.max(0, at - Date.now()) };
  } catch {
    // The peer did not answer, or has left meanwhile. Other checks report unreachable peers.
    return undefined;
  }
}

/** The oldest release that is tested in one network with this one. */
const oldestCompatible = { major: 2, minor: 0 };

function checkVersions(samples: readonly Sample[], findings: Findings): void {
  const others = new Set(samples.map((sample) => sample.version).filter((theirs) => theirs !== version));
  if (others.size === 0) findings.ok("version", `${version} here, and at ${counted(samples.length, "peer")}`);
  for (const theirs of others) {
    const text = `version ${theirs} runs at ${named(samples.filter((sample) => sample.version === theirs))}, and ${version} here`;
    if (isCompatible(theirs)) {
      findings.warning("version", {
        cause: "other-version",
        text,
        remedy: "they work together. Finish the upgrade before the next one",
      });
    } else {
      findings.problem("version", {
        cause: "other-version",
        text,
        remedy:
          Number.parseInt(theirs, 10) < Number.parseInt(version, 10)
            ? upgradeStep
            : "see docs/operate/upgrades.md of the newer version for the steps between them",
      });
    }
  }
}

/** Whether a release can share a network with this one. Each major version allows a rolling restart to the next. */
function isCompatible(theirs: string): boolean {
  const [major, minor] = theirs.split(".").map(Number) as [number, number];
  if (major === oldestCompatible.major) return minor >= oldestCompatible.minor;
  return major > oldestCompatible.major && major <= Number.parseInt(version, 10) + 1;
}

function checkClocks(samples: readonly Sample[], findings: Findings): void {
  const off = samples
    .filter(({ aheadMs }) => Math.abs(aheadMs) > noticedMs)
    .sort((a, b) => Math.abs(b.aheadMs) - Math.abs(a.aheadMs));
  const [worst] = off;
  if (worst === undefined) {
    findings.ok("clock", `within ${ms(noticedMs)} of ${counted(samples.length, "peer")}`);
    return;
  }
  const amount = ms(Math.abs(worst.aheadMs), { long: true });
  const alike = off.filter(({ aheadMs }) => Math.abs(aheadMs - worst.aheadMs) <= noticedMs);
  const isOwn = alike.length > 1 && alike.length > samples.length / 2;
  const more =
    off.length > alike.length ? `; it also differs at ${named(off.filter((one) => !alike.includes(one)))}` : "";
  const text = isOwn
    ? `the clock of this machine is ${amount} ${worst.aheadMs > 0 ? "behind" : "ahead of"} that of ${counted(alike.length, "peer")}`
    : `the clock of ${named(alike)} is ${amount} ${worst.aheadMs > 0 ? "ahead of" : "behind"} that of this machine${more}`;
  findings[Math.abs(worst.aheadMs) > harmfulMs ? "problem" : "warning"]("clock", {
    cause: "clock-off",
    text,
    remedy:
      "set the clocks by NTP, and restart peers whose clock was ahead. Certificates, expiry times and the order of concurrent writes depend on them",
  });
}

function named(samples: readonly Sample[]): string {
  const shown = samples.slice(0, namedMax).map(({ address }) => address);
  return shown.join(", ") + (samples.length > namedMax ? ` and ${samples.length - namedMax} more` : "");
}
