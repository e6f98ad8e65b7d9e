/** The exports of the package's entry points with their members, as the compiler sees them. */
import { type Checker, type Symbol as Declared, SignatureKind, SymbolFlags, type Type } from "typescript/sync";
import { isOurs, isPublic, withEntries } from "./entries.ts";
import { literal, type Surface } from "./report.ts";

/** Members that tell the cases of a union apart. */
const discriminants = ["type", "do", "kind"];

/** The entry points of the package in a folder. `()` names a result, `(1)` a first parameter, `<>` an element. */
export function typesOf(root: string): Surface {
  return withEntries(root, (checker, entries) => {
    const walk = new TypeWalk(checker);
    return [...entries].flatMap(([name, module]): Surface => {
      // A class that is exported as a type only is not among the module's values.
      const values = checker.getPropertiesOfType(checker.getTypeOfSymbol(module)!);
      const types = checker.getExportsOfModule(module).flatMap((exported): Surface => {
        const symbol = exported.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
        return symbol.flags & SymbolFlags.Type
          ? [[exported.name, walk.of(checker.getDeclaredTypeOfSymbol(symbol))]]
          : [];
      });
      return [[name, [...types, ["values", walk.members(values)]]]];
    });
  });
}

class TypeWalk {
  readonly #surfaces = new Map<string, Surface>();
  readonly #variants = new Map<Type, Surface>();
  readonly checker: Checker;

  constructor(checker: Checker) {
    this.checker = checker;
  }

  of(type: Type): Surface {
    const cases = (type.isUnionType() ? type.getTypes() : [type]).filter((one) => !one.isIntrinsicType());
    const key = cases.map(({ id }) => id).join();
    let surface = this.#surfaces.get(key);
    if (surface === undefined) {
      surface = [];
      // Cache the surface before filling it, because types can be recursive.
      this.#surfaces.set(key, surface);
      surface.push(...cases.flatMap((one) => this.#case(one)));
    }
    return surface;
  }

  members(symbols: readonly Declared[]): Surface {
    // The compiler names `[Symbol.asyncDispose]` with a number that changes.
    return symbols.map((symbol) => [
      symbol.name.replace(/^__(@\w+)@\d+$/, "$1"),
      this.of(this.checker.getTypeOfSymbol(symbol)!),
    ]);
  }

  #case(type: Type): Surface {
    const { checker } = this;
    if (type.isStringLiteralType()) return [[literal(type.value), []]];
    if (!type.isObjectType() && !type.isIntersectionType()) return [];
    // A branded string has no members of its own.
    if (type.isIntersectionType() && type.getTypes().some((part) => part.isIntrinsicType())) return [];
    if (type.isTypeReference() && !isOurs(type.getSymbol())) {
      return checker.getTypeArguments(type).map((element) => ["<>", this.of(element)]);
    }
    const members = this.members(checker.getPropertiesOfType(type).filter(isPublic));
    for (const { valueType } of checker.getIndexInfosOfType(type)) members.push(["<>", this.of(valueType)]);
    for (const signature of checker.getSignaturesOfType(type, SignatureKind.Call)) {
      members.push(["()", this.of(checker.getReturnTypeOfSignature(signature)!)]);
      for (const [place, [, inner]] of this.members(signature.getParameters()).entries())
        members.push([`(${place + 1})`, inner]);
    }
    for (const name of discriminants) {
      const values = members.find(([member]) => member === name)?.[1] ?? [];
      if (values.length === 0) continue;
      const rest = this.#variants.getOrInsertComputed(type, () => members.filter(([member]) => member !== name));
      return values.map(([value]) => [`${name}=${value}`, rest]);
    }
    return members;
  }
}
