/** The public declarations of all entry points, with the doc comments that an editor shows for them. */
import { relative } from "node:path";
import { type Checker, type Symbol as Declared, SignatureKind, SymbolFlags, type Type } from "typescript/sync";
import { isOurs, isPublic, withEntries } from "../../tools/build/surface/entries.ts";

/** An export, or a member of an exported type. */
export interface Declaration {
  /** The export that declares or inherits it. An export is its own owner. */
  readonly owner: string;
  readonly name: string;
  readonly file: string;
  /** The text of the comment and its tags, on one line. */
  readonly comment: string;
  readonly isOptional: boolean;
  /** Whether its value is a function, as that of a method or a callback is. */
  readonly isCallable: boolean;
  /** Whether it is a function or method that returns a promise. */
  readonly isAsync: boolean;
  /** The source of a function or method, with all its overloads. Empty for other declarations. */
  readonly code: string;
}

/** Reads the package in a folder. A member that several types inherit is listed for each. */
export function publicDeclarations(root: string): Declaration[] {
  return withEntries(root, (checker, entries) => {
    const exported = [...entries.values()]
      .flatMap((module) => checker.getExportsOfModule(module))
      .map((one) => (one.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(one) : one));
    return [...new Set(exported)].filter(isOurs).flatMap((symbol) => {
      const type = symbol.flags & SymbolFlags.Type ? checker.getDeclaredTypeOfSymbol(symbol) : undefined;
      return [symbol, ...membersOf(checker, type)].map((one) => declarationOf(checker, root, symbol.name, one));
    });
  });
}

/** The cases of a union are left out: events and error codes have tables, because TypeDoc drops their comments. */
function membersOf(checker: Checker, type: Type | undefined): Declared[] {
  if (type === undefined || type.isUnionType()) return [];
  // Members whose key is a symbol are brands, or have the meaning that the language gives them.
  return checker.getPropertiesOfType(type).filter((one) => isOurs(one) && isPublic(one) && !one.name.startsWith("__@"));
}

function commentOf(checker: Checker, symbol: Declared): string {
  const tags = checker.getJsDocTagsOfSymbol(symbol).map(({ name, text = "" }) => `@${name} ${text}`);
  return [checker.getDocumentationCommentOfSymbol(symbol), ...tags].join(" ").replace(/\s+/g, " ").trim();
}

function declarationOf(checker: Checker, root: string, owner: string, symbol: Declared): Declaration {
  const type = checker.getNonNullableType(checker.getTypeOfSymbol(symbol)!)!;
  const signatures = checker.getSignaturesOfType(type, SignatureKind.Call);
  const isFunction = (symbol.flags & (SymbolFlags.Function | SymbolFlags.Method)) !== 0;
  return {
    owner,
    name: symbol.name,
    file: relative(root, symbol.declarations[0]!.path),
    comment: commentOf(checker, symbol),
    isOptional: (symbol.flags & SymbolFlags.Optional) !== 0,
    isCallable: signatures.length > 0,
    isAsync:
      isFunction && signatures.some((one) => checker.getReturnTypeOfSignature(one)?.getSymbol()?.name === "Promise"),
    code: isFunction ? symbol.declarations.map((one) => one.resolve()!.getText()).join("\n") : "",
  };
}
