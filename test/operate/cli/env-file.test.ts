import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { parseEnvFile } from "../../../src/operate/cli/commands/doctor/env-file.ts";

const folder = mkdtempSync(join(tmpdir(), "hearsay-"));
afterAll(() => rmSync(folder, { recursive: true }));

test.each([
  ["a byte order mark", "\ufeffNAME=shop\n"],
  ["no mistake", "\ufeff# comment\nNAME=shop\n"],
  ["UTF-16", Buffer.from("\ufeffNAME=shop\n", "utf16le")],
  ["carriage return", "A=1\rNAME=shop\r"],
  ["line 1 has only whitespace after its =", "A= \nNAME=shop\n"],
  ["line 1 has only whitespace after its =", "A=\t\r\n \t\r\n\r\nNAME=shop\r\n"],
  ["it has only whitespace after its =", "NAME= \nA=1\n"],
  ["whitespace other than plain spaces", "\u00a0NAME=shop\n"],
  ["whitespace other than plain spaces", "export\tNAME=shop\n"],
  ["an earlier line is malformed", "A= \n'\n[service]\n  # comment\nNAME=shop\n'\n"],
  ["no mistake", "A=1\r\n \t\r\n# comment\r\nNAME=shop\r\n"],
  ["no mistake", "A=1\n  # comment\nNAME=shop\n"],
  ["no mistake", "[service]\nNAME=shop\n"],
  ["no mistake", "A=1\n\tNAME=shop\t\n"],
  ["no mistake", 'NAME=old\r\nexport NAME="shop" # ours\r\nKEY="a\r\nNAME=b"'],
])("an env file is read as node --env-file reads it: %s (%#)", (reason, content) => {
  const file = join(folder, "env");
  writeFileSync(file, content);
  const args = [`--env-file=${file}`, "-p", "JSON.stringify(process.env)"];
  const { NAME } = JSON.parse(execFileSync(process.execPath, args, { env: {}, encoding: "utf8" }));
  const { variables, assignments } = parseEnvFile(Buffer.from(content));
  expect(variables.NAME).toBe(NAME);
  const { mistake } = assignments.find(({ name }) => name === "NAME")!;
  expect([NAME === "shop", mistake?.[0] ?? "no mistake"]).toEqual([
    reason === "no mistake",
    expect.stringContaining(reason),
  ]);
});

test("a variable that Node.js does not set has no value, even if every object has a property of its name", () => {
  const { assignments } = parseEnvFile(Buffer.from("\ufeffconstructor=1\n"));
  expect(assignments.map(({ actual }) => typeof actual)).not.toContain("function");
});
