/** Turns the public names in a page, such as `openQueue` or `peer.drain()`, into links to the reference of the types. */
import { everywhere, maps, otherMeanings, receivers, receiversOfPages, scopes } from "./name-scopes.mjs";

/** Blocks of code, headings and links stay as they are. The group is the text of any other span of code. */
const spans = /^ *```[\s\S]*?^ *```$|^#.*|\[[^\]\n]*\]\([^)\n]*\)|`([^`\n]+)`/gm;

/** A name, perhaps with a receiver, and with arguments or a value: `peer.drain()`, `retain: false`. */
const usage = /^(?:new |await )?(?:(\w+)\.)?(\w+)(\(.*\)|<.*>|: .+)?$/;

/**
 * @param page - the path in docs/
 * @param reference - what `writeTypes` returns
 * @throws if a scope names no type, or a map of the API has a name that the reference lacks
 */
export function withNameLinks(markdown, page, reference) {
  const unknown = [];
  const linked = markdown.replace(spans, (text, code, offset) => {
    if (code === undefined) return text;
    const before = markdown.slice(0, offset);
    const isInFirstTable = before[before.lastIndexOf("\n") + 1] === "|" && !before.includes("\n## ");
    const isInMap = maps.includes(page) && isInFirstTable;
    const url = urlOf(code, page, reference, isInMap);
    if (url !== undefined) return `[${text}](/reference/types/${url})`;
    if (isInMap && usage.test(code)) unknown.push(code);
    return text;
  });
  if (unknown.length > 0)
    throw new Error(`docs/${page} has names without a reference; see name-scopes.mjs: ${unknown.join(", ")}`);
  return linked;
}

function urlOf(code, page, reference, isInMap) {
  const [, receiver, name, rest = ""] = usage.exec(code) ?? [];
  // `hearsay` is the package or the command, although an adapter also exports that name.
  if (name === undefined || name === "hearsay" || otherMeanings[page]?.includes(code)) return undefined;
  const memberOf = (type) => {
    if (!reference.has(type)) throw new Error(`name-scopes.mjs names the type ${type}, which is not exported`);
    const member = reference.get(type).members.get(name);
    // `retry: true` is an option, even on a page that also has a method of that name.
    return member?.isMethod && rest.startsWith(":") ? undefined : member?.url;
  };
  if (receiver !== undefined) {
    const type = receiversOfPages[page]?.[receiver] ?? receivers[receiver] ?? (reference.has(receiver) && receiver);
    return type ? memberOf(type) : undefined;
  }
  const [ofSubject, ...ofOthers] = (scopes[page] ?? []).map(memberOf);
  const meanings = [...new Set(ofOthers.filter(Boolean))];
  const isClear = meanings.length === 1 || isInMap;
  const ofEverywhere = meanings.length === 0 && isCompound(name) ? everywhere.map(memberOf).find(Boolean) : undefined;
  const member = ofSubject ?? (isClear ? meanings[0] : undefined) ?? ofEverywhere;
  const exported = rest.startsWith(":") ? undefined : exportOf(name, page, reference);
  // `json(value)` is the function, and `json()` the method of a message.
  return rest === "()" ? (member ?? (isCompound(name) ? exported : undefined)) : (exported ?? member);
}

function isCompound(name) {
  return /[a-z][A-Z]/.test(name);
}

/** Where two entry points export one name, such as `Job`, that of the page's first type wins. */
function exportOf(name, page, reference) {
  const own = scopes[page]?.[0].replace(/\w+$/, "") ?? "";
  // BullMQ and the adapters' libraries have their own `Queue`, `Job` and `Worker`, and `text` is a field of many events.
  if (!isCompound(name) && scopes[page] === undefined && !maps.includes(page)) return undefined;
  const others = [...reference.keys()].filter((key) => key.endsWith(`/${name}`) && !key.startsWith("sim/"));
  const key = [own + name, name, ...(others.length === 1 ? others : [])].find((one) => reference.has(one));
  return reference.get(key)?.url;
}
