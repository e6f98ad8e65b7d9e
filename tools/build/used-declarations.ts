/**
 * Tree shaking for type declarations. A public type often shares its file with internal ones, whose imports would bring the
 * declarations of half of the sources into the package.
 */
import { posix } from "node:path";
import { parseSync } from "rolldown/utils";

/** A node of the syntax tree, whose shape depends on its type. */
// biome-ignore lint/suspicious/noExplicitAny: the parser's union of all nodes would need a guard for each field
type Node = any;

/** Stands for all exports of a file. */
const all = "*";

/** A part of a file that is kept or dropped as a whole: a declaration, or one name of an import or export. */
interface Part {
  /** The names that it declares in its file, and under which it is exported. */
  readonly locals: readonly string[];
  readonly exports: readonly string[];
  /** The names of its own file that it refers to. */
  readonly uses: readonly string[];
  readonly imports: readonly (readonly [path: string, name: string])[];
}

function* nodesIn(node: Node): Iterable<Node> {
  if (typeof node !== "object" || node === null) return;
  yield node;
  for (const child of Object.values(node)) yield* nodesIn(child);
}

function partOfSpecifier({ source, type }: Node, { imported, local, exported }: Node): Part {
  if (type === "ImportDeclaration")
    return { locals: [local.name], exports: [], uses: [], imports: [[source.value, imported?.name ?? all]] };
  const origin = source
    ? { uses: [], imports: [[source.value, local.name] as const] }
    : { uses: [local.name], imports: [] };
  return { locals: [], exports: [exported.name], ...origin };
}

/** A statement that declares no name, such as `export *` or `declare global`, is needed by whoever needs its file. */
function partOfStatement(statement: Node): Part {
  const declaration = statement.declaration ?? statement;
  const isAmbient = declaration.kind === "global";
  const locals = (declaration.declarations ?? [declaration]).flatMap(({ id }: Node) => (!isAmbient && id?.name) || []);
  const nodes = [...nodesIn(statement)];
  return {
    locals,
    exports: statement.declaration ? locals : [],
    uses: nodes.flatMap(({ type, name }) => (type === "Identifier" ? name : [])),
    imports: nodes.flatMap(({ source, qualifier }) =>
      source?.value ? [[source.value, qualifier?.name ?? all] as const] : [],
    ),
  };
}

class File {
  /** Each statement, with its parts. */
  readonly #statements: readonly (readonly [Node, readonly Part[]])[];
  readonly #text: string;
  readonly #used = new Set<Part>();

  constructor(path: string, text: string) {
    const { program, errors } = parseSync(path, text);
    if (errors.length > 0) throw new Error(`${path} can't be parsed: ${errors[0]!.message}`);
    this.#text = text;
    this.#statements = program.body.map((node: Node) => [
      node,
      node.specifiers?.length > 0
        ? node.specifiers.map((one: Node) => partOfSpecifier(node, one))
        : [partOfStatement(node)],
    ]);
  }

  /** Marks an export as used, with all that it needs here. @returns what that newly needs of other files */
  use(name: string): Part["imports"] {
    const parts = this.#statements.flatMap(([, some]) => some);
    const isWanted = ({ locals, exports }: Part): boolean =>
      exports.length === 0 ? locals.length === 0 : name === all || exports.includes(name);
    const found = new Set(parts.filter(isWanted)).difference(this.#used);
    for (const part of found) {
      this.#used.add(part);
      for (const other of parts)
        if (!this.#used.has(other) && other.locals.some((local) => part.uses.includes(local))) found.add(other);
    }
    return [...found].flatMap(({ imports }) => imports);
  }

  /** The used statements, each with the comments before it. */
  toString(): string {
    const text = this.#text;
    const kept = this.#statements.map(([node, parts], at) => {
      const start = this.#statements[at - 1]?.[0].end ?? 0;
      const used = parts.filter((part) => this.#used.has(part));
      if (used.length === 0) return "";
      if (used.length === parts.length) return text.slice(start, node.end);
      const { specifiers } = node;
      const names = used.map((part) => specifiers[parts.indexOf(part)]).map((one) => text.slice(one.start, one.end));
      return text.slice(start, specifiers[0].start) + names.join(", ") + text.slice(specifiers.at(-1).end, node.end);
    });
    return `${kept.join("").trim()}\n`;
  }
}

/**
 * The declarations that the exports of some files need, by the paths of their files.
 *
 * @param read - gives the text of a `.d.ts` file, whose relative imports end in `.js`
 */
export function usedDeclarations(entries: readonly string[], read: (path: string) => string): Map<string, string> {
  const files = new Map<string, File>();
  const wanted = entries.map((path) => [path, all] as const as readonly [string, string]);
  for (const [path, name] of wanted) {
    const file = files.getOrInsertComputed(path, () => new File(path, read(path)));
    for (const [source, imported] of file.use(name))
      if (source.startsWith("."))
        wanted.push([posix.join(posix.dirname(path), source.replace(/\.js$/, ".d.ts")), imported]);
  }
  return new Map(files.entries().map(([path, file]) => [path, String(file)]));
}
