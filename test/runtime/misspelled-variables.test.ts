/** Which misspelled variables keep a process from starting. */
import { afterEach, expect, test, vi } from "vitest";
import { createPeer, createSeed, type PeerOptions } from "../../src/index.ts";
import { checkVariableNames } from "../../src/runtime/setup-warnings.ts";

afterEach(() => vi.unstubAllEnvs());

/** The warnings for these variables and options. */
function check(variables: Record<string, string>, options: PeerOptions = {}): string[] {
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
  const warnings: string[] = [];
  const ignore = (): void => {};
  checkVariableNames(options, { debug: ignore, info: ignore, error: ignore, warn: (line) => void warnings.push(line) });
  return warnings;
}

test.each([
  ["HEARSAY_DATADIR", "HEARSAY_DATA_DIR"],
  ["HEARSAY_DATA_DIRECTORY", "HEARSAY_DATA_DIR"],
  ["HEARSAY_DATA_PATH", "HEARSAY_DATA_DIR"],
  ["HEARSAY_SECERT", "HEARSAY_SECRET"],
  ["HERSAY_SECRET", "HEARSAY_SECRET"],
  ["HEARSAY_SECRETFILE", "HEARSAY_SECRET_FILE"],
  ["HEARSAY_TLS_CRT", "HEARSAY_TLS_CERT"],
])("%s fails the start of a peer or seed, and its value stays hidden", async (name, meant) => {
  vi.stubEnv(name, "hidden");
  const message = `Hearsay does not read the variable ${name}: use ${meant}, or rename it if it means something else`;
  await expect(createPeer()).rejects.toMatchObject({ code: "bad-option", message });
  await expect(createSeed()).rejects.toMatchObject({ code: "bad-option", message });
});

test("a fallback in the option dataDir does not hide the misspelled variable", () => {
  expect(() => check({ HEARSAY_DATADIR: "/volume" }, { dataDir: "data" })).toThrow("use HEARSAY_DATA_DIR");
});

test.each<[Record<string, string>, PeerOptions]>([
  [{ HEARSAY_DATADIR: "/volume" }, { dataDir: "/volume" }],
  [{ HEARSAY_SERVICE_HOST: "10.0.0.1", HEARSAY_PORT_7000_TCP: "tcp://10.0.0.1:7000" }, {}],
  [{ HEARSAY_PORT: "tcp://10.0.0.1:7000", HEARSAY_SECRET_SERVICE_PORT: "7000" }, {}],
])("the variables %j are the application's or those of Kubernetes", (variables, options) => {
  expect(check(variables, options)).toEqual([]);
});

test.each<[Record<string, string>, PeerOptions]>([
  [{ HEARSAY_DATADIR: "/old", HEARSAY_DATA_DIR: "/volume" }, {}],
  [{ HEARSAY_SECRET_2: "former" }, { secret: ["current", "former"] }],
  [{ HEARSAY_SECRET_ARN: "arn" }, {}],
  [{ HEARSAY_PEER: "10.0.0.1:7000" }, {}],
])("the variables %j only cause a warning", (variables, options) => {
  expect(check(variables, options)).toEqual([expect.stringContaining(Object.keys(variables)[0]!)]);
});
