/** Opens the package's entry points in the compiler. */
import { readFileSync } from "node:fs";
import { join, posix } from "node:path";
import { API, type Checker, type Symbol as Declared, ModifierFlags } from "typescript/sync";
import { withLayer } from "../layers.ts";

/** Runs `read` with the modules of the package in a folder, by the name under which programs import them. */
export function withEntries<Result>(
  root: string,
  read: (checker: Checker, entries: ReadonlyMap<string, Declared>) => Result,
): Result {
  const entries: Record<string, { default?: string }> = JSON.parse(
    readFileSync(join(root, "package.json"), "utf8"),
  ).exports;
  const api = new API({ cwd: root });
  try {
    const { program, checker } = api
      .createSnapshot({ openProjects: [join(root, "tsconfig.build.json")] })
      .getProjects()[0]!;
    const modules = new Map<string, Declared>();
    for (const [name, { default: built }] of Object.entries(entries)) {
      if (built === undefined) continue;
      const path = withLayer(join(root, "src"), built.replace(/^.*?lib\/(.*)\.js$/, "$1.ts"));
      const source = program.getSourceFile(join(root, "src", path))!;
      modules.set(posix.join("hearsay", name), checker.getSymbolAtLocation(source)!);
    }
    return read(checker, modules);
  } finally {
    api.close();
  }
}

/** Whether programs can use a member, and this package has declared it. */
export function isPublic(member: Declared): boolean {
  if (member.name.includes("#") || member.name === "prototype") return false;
  // Members of a `Record` have no declaration.
  if (member.declarations.length === 0) return true;
  if (!isOurs(member)) return false;
  const { modifierFlags = 0 } = member.declarations[0]!.resolve() as { modifierFlags?: number };
  return (modifierFlags & (ModifierFlags.Private | ModifierFlags.Protected)) === 0;
}

/** Whether this package has declared a symbol. */
export function isOurs(symbol: Declared | undefined): boolean {
  return symbol?.declarations.some(({ path }) => !/\.d\.[cm]?ts$/.test(path)) === true;
}
