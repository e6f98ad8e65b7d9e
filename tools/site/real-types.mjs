/**
 * Some public types are looser than the objects that they describe, so that test doubles written for earlier releases
 * still compile: see src/api/added.ts. The reference is made from a copy of the declarations without these devices.
 */
import ts from "typescript";

/** Declarations that are replaced as a whole, by name. */
const replacements = {
  AddedData: "export type AddedData<Value> = { readonly data: Value };",
  Lenient: "type Lenient = Required<Later>;",
  Survey: "export interface Survey<_IsSet> extends Array<PeerTopics>, Required<Missing> {}",
  TopicsResult: "export interface TopicsResult extends Array<PeerTopics>, Required<Missing> {}",
  TopicsSurvey: "export type TopicsSurvey = TopicsResult;",
};

/** Members that are always set, but declared as plainly optional. */
const alwaysSet = ["MoveReport.isComplete", "MoveReport.deduplicated"];

/** Each rule returns the new text of a node, or undefined. `textOf` returns a node's text with the rules applied. */
const rules = {
  "replaced declarations": (node) =>
    (ts.isTypeAliasDeclaration(node) || ts.isInterfaceDeclaration(node)) && Object.hasOwn(replacements, node.name.text)
      ? replacements[node.name.text]
      : undefined,

  // Its overloads are methods of a private interface, so its page would show neither its options nor its errors.
  "the signature of createPeer": (node) => {
    if (!ts.isVariableStatement(node) || node.declarationList.declarations[0].name.getText() !== "createPeer")
      return undefined;
    const [first] = node.parent.statements.find((one) => one.name?.text === "Signatures").members;
    const comment = first.jsDoc[0].getText().replace(/^.*@typeParam Compat.*\n/m, "");
    return `${comment}\nexport declare function createPeer<Topics = AnyTopics>(options?: PeerStartOptions): Promise<Peer<Topics>>;`;
  },

  "Added<Members>": (node, textOf) => {
    if (!refersTo(node, "Added")) return undefined;
    const [members] = node.typeArguments;
    // A mapped type would turn methods into properties, and lose the comments of their parameters.
    return ts.isTypeLiteralNode(members) ? textOf(members) : `Required<${textOf(members)}>`;
  },

  "the ? of an added member": (node) => {
    if (node.parent?.questionToken !== node) return undefined;
    const member = node.parent;
    return refersTo(member.parent.parent, "Added") || refersTo(member.type, "AddedBoolean") ? "" : undefined;
  },

  alwaysSet: (node) => {
    if (node.parent?.questionToken !== node) return undefined;
    return alwaysSet.includes(`${node.parent.parent.name?.getText()}.${node.parent.name?.getText()}`) ? "" : undefined;
  },

  AddedBoolean: (node) => (refersTo(node, "AddedBoolean") ? "boolean" : undefined),

  AddedZone: (node) => (refersTo(node, "AddedZone") ? "string" : undefined),

  "& Bivariant": (node, textOf) =>
    ts.isIntersectionTypeNode(node) && refersTo(node.types[1], "Bivariant") ? textOf(node.types[0]) : undefined,

  "a parameter that only helps inference": (node) =>
    ts.isParameter(node) && node.name.getText() === "_ignored" ? "" : undefined,

  // As in `owner<State extends NativePeerState>(): NoInfer<State>`, whose second overload is for test doubles.
  "a type parameter that only names the result": (node, textOf) => {
    if (!ts.isMethodDeclaration(node) && !ts.isMethodSignature(node)) return undefined;
    const first = node.parent.members.find((member) => member.name?.getText() === node.name.getText());
    const [parameter, another] = first.typeParameters ?? [];
    const result = `NoInfer<${parameter?.name.text}>`;
    if (another !== undefined || parameter?.constraint === undefined || !first.type.getText().includes(result))
      return undefined;
    if (node !== first) return "";
    const type = node.type.getText().replace(result, parameter.constraint.getText());
    return `${node.name.getText()}(${node.parameters.map(textOf).join(", ")}): ${type};`;
  },
};

const unused = new Set(Object.keys(rules));

/** The text of a declaration file, with the types that Hearsay's own objects have. */
export function withRealTypes(text) {
  const file = ts.createSourceFile("file.d.ts", text, ts.ScriptTarget.Latest, true);
  const textOf = (node) => {
    for (const [name, rule] of Object.entries(rules)) {
      const replaced = rule(node, textOf);
      if (replaced === undefined) continue;
      unused.delete(name);
      return replaced;
    }
    let result = "";
    let position = node === file ? 0 : node.getStart();
    node.forEachChild((child) => {
      result += text.slice(position, child.getStart()) + textOf(child);
      position = child.end;
    });
    return result + text.slice(position, node.end);
  };
  return textOf(file);
}

/** Call it after the last file. @throws if a rule no longer applies, because the sources have renamed its device */
export function checkRulesApplied() {
  if (unused.size > 0)
    throw new Error(`no declaration matches these rules of real-types.mjs: ${[...unused].join("; ")}`);
}

function refersTo(node, name) {
  return node !== undefined && ts.isTypeReferenceNode(node) && node.typeName.getText() === name;
}
