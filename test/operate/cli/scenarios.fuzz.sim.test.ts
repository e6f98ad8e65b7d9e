/** The input of the simulator: scenario files, the playground's addresses, and traces. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { readScenario } from "../../../src/operate/cli/commands/sim/scenario-file.ts";
import { readTrace } from "../../../src/operate/cli/commands/sim/trace-file.ts";
import { Failure } from "../../../src/operate/cli/failure.ts";
import { scenarioFragment } from "../../../src/sim/scenario/fragment.ts";
import { scenarioOfFragment } from "../../../src/sim/scenario/fragment-reader.ts";
import { tempFolder } from "../../support/cleanup.ts";
import { mutatedBytes, mutatedJson, mutatedText, unlessRefused } from "../../support/mutations.ts";
import { releasedFiles } from "../../support/released-files.ts";

const files = readdirSync("test/sim/regressions").map((name) => readFileSync(`test/sim/regressions/${name}`));
files.push(...releasedFiles(/scenario\.json$/));
const scenarios = files.map((bytes) => JSON.parse(String(bytes)));
const asJson = (value: unknown) => JSON.parse(JSON.stringify(value));

test("an edited scenario file is refused as wrong usage, or also works as an address", async () => {
  const path = join(tempFolder(), "scenario.json");
  const edited = mutatedJson(scenarios).map((parts) => JSON.stringify(parts));
  await fc.assert(
    fc.property(fc.oneof(edited, edited, mutatedBytes(fc.constantFrom(...files))), (content) => {
      writeFileSync(path, content);
      const read = unlessRefused(Failure, () => readScenario(path));
      if (read !== undefined) expect(asJson(scenarioOfFragment(scenarioFragment(read)))).toEqual(asJson(read));
    }),
  );
});

test("an edited address is refused with a RangeError, or its scenario has an address of its own", async () => {
  const edited = fc.oneof(
    mutatedText(scenarios.map(scenarioFragment), ["'", "(", ")", "!", "~", ":", ",", "%", "-", "null"]),
    mutatedJson(scenarios).map(scenarioFragment),
  );
  await fc.assert(
    fc.property(edited, (fragment) => {
      const read = unlessRefused(RangeError, () => scenarioOfFragment(fragment));
      if (read !== undefined) expect(asJson(scenarioOfFragment(scenarioFragment(read)))).toEqual(asJson(read));
    }),
  );
});

test("a damaged trace gives lines in the order of time, until one is refused as wrong usage", async () => {
  const path = join(tempFolder(), "trace.ndjson");
  const traces = releasedFiles(/trace\.ndjson$/);
  const edited = mutatedJson(
    traces.map((bytes) =>
      String(bytes)
        .split("\n", 20)
        .map((line) => JSON.parse(line)),
    ),
  );
  const content = fc.oneof(
    mutatedBytes(fc.constantFrom(...traces)),
    edited.map((lines) => lines.map((line) => JSON.stringify(line)).join("\n")),
  );
  await fc.assert(
    fc.property(content, (bytes) => {
      writeFileSync(path, bytes);
      const times = [];
      unlessRefused(Failure, () => {
        for (const { line } of readTrace(path)) times.push(line.at);
      });
      expect(times.filter((at, index) => !(at >= (times[index - 1] ?? 0)))).toEqual([]);
    }),
  );
});
