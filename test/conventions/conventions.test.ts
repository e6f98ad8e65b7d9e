/** Conventions for which the linter has no rule. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

const sources = [
  "src",
  "web",
  "tools/lab",
  "tools/checker/common",
  "tools/checker/machines",
  "tools/checker/queues",
  "tools/checker/directories",
]
  .flatMap((folder) => readdirSync(folder, { recursive: true, encoding: "utf8" }).map((name) => join(folder, name)))
  .filter((path) => /(?<!\.d|\.config)\.tsx?$/.test(path));

/** The overloads of a function share the comment of the first one. A linter suppression may follow the comment. */
function undocumentedExports(code: string): string[] {
  const declaration =
    /(\*\/\n)?(?:^\/\/ biome-ignore .*\n)?^export (?:abstract |async )?(?:function\*?|class|interface|type|const|let) (\w+)/gm;
  const exports = [...code.matchAll(declaration)].map(([, comment, name]) => ({ comment, name: name! }));
  return exports
    .filter(({ comment, name }, at) => comment === undefined && name !== exports[at - 1]?.name)
    .map(({ name }) => name);
}

test("every export of src/, web/, the lab and the queue checkers has a doc comment", () => {
  expect(undocumentedExports("/** Yes. */\nexport const a = 1;\n// No.\nexport class B {}")).toEqual(["B"]);
  const missing = sources.flatMap((path) =>
    undocumentedExports(readFileSync(path, "utf8")).map((name) => `${path}: ${name}`),
  );
  expect(missing).toEqual([]);
});

test("one file of src/ looks for Bun and Deno among the versions of the process", () => {
  const asks = (path: string) => /process\??\.versions(?!\.node\b)/.test(readFileSync(path, "utf8"));
  expect(sources.filter((path) => path.startsWith("src") && asks(path))).toEqual([join("src/peer/api/js-runtime.ts")]);
});

test.each(["package-lock.json", "tools/site/package-lock.json"])(
  "%s names no registry, so that it works with any mirror",
  (path) => {
    expect(readFileSync(path, "utf8").match(/"resolved": .*/g)).toBeNull();
  },
);

test("src/durable/queue/internal.ts exports only what other folders of src/ import from it", () => {
  const namesIn = (text: string, from: string): string[] =>
    [...text.matchAll(new RegExp(`\\{([^}]*)\\} from "${from}"`, "g"))].flatMap(([, list]) =>
      [...list!.matchAll(/(?:^|,)\s*(?:type )?(\w+)/g)].map(([, name]) => name!),
    );
  const imported = readdirSync("src", { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith(".ts"))
    .flatMap((path) => namesIn(readFileSync(`src/${path}`, "utf8"), '[^"]*/queue/internal\\.ts'));
  const exported = namesIn(readFileSync("src/durable/queue/internal.ts", "utf8"), '[^"]*');
  expect(exported).toContain("Transfer");
  expect(exported.filter((name) => !imported.includes(name))).toEqual([]);
});
