/**
 * Finds the types that the public API hands out, and that no entry point exports. An application that emits declarations
 * can't leave such a type to inference: the compiler would have to name a file inside the package.
 */
import {
  type Checker,
  type Symbol as Declared,
  ModifierFlags,
  SignatureKind,
  SymbolFlags,
  type Type,
} from "typescript/sync";
import { isOurs, isPublic, withEntries } from "./entries.ts";

/** A few hooks for this project's own tests take the frames and batches of the protocol, which are no public API. */
const protocolFiles =
  /src\/(?:protocol\/core\/model\/(?:message|batch)|peer\/net\/faults\/wires|sim\/virtual-peer)\.ts$/;

/** For each such type of the package in a folder, its name and where it first appears. */
export function unnamedTypesOf(root: string): string[] {
  return withEntries(root, (checker, entries) => {
    const exportsOf = (module: Declared): Declared[] =>
      checker
        .getExportsOfModule(module)
        .map((one) => (one.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(one) : one));
    const main = exportsOf(entries.get("hearsay")!);
    // The compiler knows only the entries that a program imports, and those that they import, which is the main one.
    return [...entries].flatMap(([name, module]) => {
      const own = exportsOf(module);
      const walk = new NameWalk(checker, new Set([...main, ...own]));
      for (const symbol of own) {
        if (symbol.flags & SymbolFlags.Type) walk.visit(checker.getDeclaredTypeOfSymbol(symbol), symbol.name);
        if (symbol.flags & SymbolFlags.Value) walk.visit(checker.getTypeOfSymbol(symbol), symbol.name);
      }
      return [...walk.unnamed].map(
        ([symbol, path]) => `${name}: ${symbol.name} ${symbol.declarations[0]!.path}, in ${path}`,
      );
    });
  });
}

class NameWalk {
  readonly unnamed = new Map<Declared, string>();
  readonly #seen = new Set<Type>();
  readonly checker: Checker;
  readonly exported: ReadonlySet<Declared>;

  constructor(checker: Checker, exported: ReadonlySet<Declared>) {
    this.checker = checker;
    this.exported = exported;
  }

  visit(type: Type | undefined, path: string): void {
    if (type === undefined || this.#seen.has(type)) return;
    this.#seen.add(type);
    const { checker } = this;
    const [alias, symbol] = [type.getAliasSymbol(), type.getSymbol()];
    if ((alias ?? symbol)?.declarations.some(({ path }) => protocolFiles.test(path))) return;
    // The compiler spells out an alias that its own file does not export.
    if (alias !== undefined && hasExportKeyword(alias)) this.#need(alias, path);
    if (symbol !== undefined && symbol.flags & (SymbolFlags.Class | SymbolFlags.Interface)) this.#need(symbol, path);
    const parts = [...type.getAliasTypeArguments()];
    if (type.isUnionType() || type.isIntersectionType()) parts.push(...type.getTypes());
    if (type.isTypeReference()) parts.push(...checker.getTypeArguments(type));
    if (type.isConditionalType()) parts.push(type.getTrueType(), type.getFalseType());
    for (const part of parts) this.visit(part, path);
    if (type.isObjectType() && (isOurs(symbol) || !type.isTypeReference())) this.#visitMembers(type, path);
  }

  #visitMembers(type: Type, path: string): void {
    const { checker } = this;
    for (const member of checker.getPropertiesOfType(type).filter(isPublic)) {
      // The copy of an object, `{ ...object }`, lists its members, so their keys need names too.
      const isSymbol = member.name.startsWith("__@") && !(member.name.split("@")[1]! in Symbol);
      if (isSymbol && (type.getSymbol()?.flags ?? 0) & SymbolFlags.Class) this.#need(member, path);
      this.visit(checker.getTypeOfSymbol(member), `${path}.${member.name}`);
    }
    if (!isOurs(type.getSymbol())) return;
    for (const { valueType } of checker.getIndexInfosOfType(type)) this.visit(valueType, `${path}[]`);
    for (const signature of checker.getSignaturesOfType(type, SignatureKind.Call)) {
      this.visit(checker.getReturnTypeOfSignature(signature), `${path}()`);
      const receiver = signature.getThisParameter();
      for (const one of [...signature.getParameters(), ...(receiver ? [receiver] : [])])
        this.visit(checker.getTypeOfSymbol(one), `${path}(${one.name})`);
    }
  }

  #need(symbol: Declared, path: string): void {
    const isLibrarys = symbol.declarations.some(({ path }) => path.includes("/node_modules/"));
    if (isOurs(symbol) && !isLibrarys && !this.exported.has(symbol) && !this.unnamed.has(symbol))
      this.unnamed.set(symbol, path);
  }
}

function hasExportKeyword({ declarations }: Declared): boolean {
  const { modifierFlags = 0 } = declarations[0]!.resolve() as { modifierFlags?: number };
  return (modifierFlags & ModifierFlags.Export) !== 0;
}
