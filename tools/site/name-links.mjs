/**
 * Turns the public names in a page, such as `openQueue` or `peer.drain()`, into links to the reference of the types.
 *
 * A wrong link is worse than none: the `waitMs` of `set` is 30 s by default, but that of `lock` has no limit. So a name
 * that the API declares more than once is linked only where the page says which it means:
 * - It has a receiver, as in `job.signal`.
 * - It is an entry of a table on the API's page for its type.
 * - It is an option, and the same sentence names the call that takes it.
 * - It is a method of the page's subject, and neither `Peer` nor another type of the page has such a method.
 */
import { everywhere, maps, otherMeanings, receivers, receiversOfPages, scopes } from "./name-scopes.mjs";

/** Blocks of code, headings and links stay as they are. The group is the text of any other span of code. */
const spans = /^ *```[\s\S]*?^ *```$|^#.*|\[[^\]\n]*\]\([^)\n]*\)|`([^`\n]+)`/gm;

/** A name, perhaps with a receiver, and with arguments or a value: `peer.drain()`, `retain: false`. */
const usage = /^(?:new |await )?(?:(\w+)\.)?(\w+)(\(.*\)|<.*>|: .+)?$/;

/** The end of a sentence, or of a table's cell. */
const sentenceEnd = /[.!?][*)]* | \| /;

/**
 * @param page - the path in docs/
 * @param reference - what `writeTypes` returns
 * @throws if a scope names no type, or a map of the API has a name that the reference lacks
 */
export function withNameLinks(markdown, page, reference) {
  const unknown = [];
  const linked = markdown.replace(spans, (text, code, offset) => {
    if (code === undefined) return text;
    const place = placeOf(markdown, offset, page);
    const url = urlOf(code, place, reference);
    if (url !== undefined) return `[${text}](/reference/types/${url})`;
    if (place.isInMap && usage.test(code)) unknown.push(code);
    return text;
  });
  if (unknown.length > 0)
    throw new Error(`docs/${page} has names without a reference; see name-scopes.mjs: ${unknown.join(", ")}`);
  return linked;
}

/** What surrounds the span of code that begins at an offset. */
function placeOf(markdown, offset, page) {
  const before = markdown.slice(0, offset);
  const lineBefore = before.slice(before.lastIndexOf("\n") + 1);
  const [lineAfter] = markdown.slice(offset).split("\n", 1);
  return {
    page,
    isInMap: maps.includes(page) && lineBefore.startsWith("|") && !before.includes("\n## "),
    isEntry: page.startsWith("api/") && /^\|[^|]*$/.test(lineBefore),
    sentence: lineBefore.split(sentenceEnd).at(-1) + lineAfter.split(sentenceEnd)[0],
  };
}

function urlOf(code, place, reference) {
  const { page } = place;
  const [, receiver, name, rest = ""] = usage.exec(code) ?? [];
  // `hearsay` is the package or the command, although an adapter also exports that name.
  if (name === undefined || name === "hearsay" || otherMeanings[page]?.includes(code)) return undefined;
  const membersOf = (types) =>
    types.map((type) => {
      const member = memberOf(type, name, reference);
      // `retry: true` is an option, even on a page that also has a method of that name.
      return member?.isMethod && rest.startsWith(":") ? undefined : member;
    });
  if (receiver !== undefined) return membersOf(typesOf(receiver, page, reference))[0]?.url;

  const types = scopes[page] ?? [];
  const [ofSubject, ...ofOthers] = membersOf(types);
  let member;
  if (place.isInMap) member = (ofSubject ?? ofOthers.find(Boolean))?.url;
  else if (place.isEntry && ofSubject !== undefined) member = ofSubject.url;
  else {
    const options = rest.startsWith("(") ? [] : optionsIn(place, name, reference);
    if (options.length > 0) member = options.length === 1 ? options[0] : undefined;
    else if (!reference.ambiguous.has(name)) {
      member = membersOf([...types, ...(isCompound(name) ? everywhere : [])]).find(Boolean)?.url;
    } else if (ofSubject?.isMethod) {
      const rivals = membersOf([...types, "Peer"]).filter((one) => one?.isMethod && one !== ofSubject);
      member = rivals.length === 0 ? ofSubject.url : undefined;
    }
  }
  const exported = rest.startsWith(":") ? undefined : exportOf(name, page, reference)?.url;
  // `json(value)` is the function, and `json()` the method of a message.
  return rest === "()" ? (member ?? (isCompound(name) ? exported : undefined)) : (exported ?? member);
}

/** The URLs of the options of this name among all calls that the sentence may be naming. */
function optionsIn({ page, sentence }, option, reference) {
  const calls = [...sentence.matchAll(/`([^`]+)`/g)].flatMap(([, code]) => {
    const [, receiver, name, rest = ""] = usage.exec(code) ?? [];
    if (name === undefined || rest.startsWith(":") || otherMeanings[page]?.includes(code)) return [];
    const types = receiver === undefined ? (scopes[page] ?? []) : typesOf(receiver, page, reference);
    const exported = receiver === undefined ? exportOf(name, page, reference) : undefined;
    return [exported, ...types.map((type) => memberOf(type, name, reference))];
  });
  return [...new Set(calls.flatMap((call) => call?.options.get(option) ?? []))];
}

/** The type of a receiver, in an array that is empty if the type is unknown. */
function typesOf(receiver, page, { exports }) {
  const type = receiversOfPages[page]?.[receiver] ?? receivers[receiver];
  if (type !== undefined) return [type];
  return exports.has(receiver) ? [receiver] : [];
}

function memberOf(type, name, { exports }) {
  if (!exports.has(type)) throw new Error(`name-scopes.mjs names the type ${type}, which is not exported`);
  return exports.get(type).members.get(name);
}

function isCompound(name) {
  return /[a-z][A-Z]/.test(name);
}

/** Where two entry points export one name, such as `Job`, that of the page's first type wins. */
function exportOf(name, page, { exports }) {
  const own = scopes[page]?.[0].replace(/\w+$/, "") ?? "";
  // BullMQ and the adapters' libraries have their own `Queue`, `Job` and `Worker`, and `text` is a field of many events.
  if (!isCompound(name) && scopes[page] === undefined && !maps.includes(page)) return undefined;
  const others = [...exports.keys()].filter((key) => key.endsWith(`/${name}`) && !key.startsWith("sim/"));
  const key = [own + name, name, ...(others.length === 1 ? others : [])].find((one) => exports.has(one));
  return exports.get(key);
}
