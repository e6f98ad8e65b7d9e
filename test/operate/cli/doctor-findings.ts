/** Reads the output of `hearsay doctor --json`. */
import { expect } from "vitest";
import type { Running } from "./running.ts";

/** The result of one run. */
export interface Diagnosis {
  readonly exitCode: number | null;
  /** Each problem and warning, as `status check cause`. */
  readonly causes: string[];
  /** All findings, one a line: `status check text remedy`. */
  readonly text: string;
}

export async function diagnosisOf(doctor: Running): Promise<Diagnosis> {
  const exitCode = await doctor.exit();
  expect(doctor.stderr()).toBe("");
  const findings = doctor.events().filter(({ event }) => event === "finding");
  const faults = findings
    .filter(({ status }) => status === "problem" || status === "warning")
    // Whether the tests' temporary folders are on a lasting disk depends on the machine. `text` has that warning.
    .filter(({ cause }) => cause !== "temporary-directory");
  // A command that crashes without a word reports no problems either.
  expect(findings).not.toEqual([]);
  expect(exitCode).toBe(faults.some(({ status }) => status === "problem") ? 1 : 0);
  for (const { remedy } of faults) expect(remedy).toMatch(/\w+ \w+/);
  return {
    exitCode,
    causes: faults.map(({ status, check, cause }) => `${status} ${check} ${cause}`),
    text: findings.map(({ status, check, text, remedy = "" }) => `${status} ${check} ${text} ${remedy}`).join("\n"),
  };
}
