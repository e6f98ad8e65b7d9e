/** A name in the manual links to the reference only if it is clear which member it means. */
import { expect, test } from "vitest";
import { withNameLinks } from "../../../tools/site/name-links.mjs";
import { everywhere, scopes } from "../../../tools/site/name-scopes.mjs";

/** A method is followed by its options. No page lists `LockOptions`, `IncrementOptions` or `TestPeerOptions`. */
const members: Record<string, string[]> = {
  Peer: ["listen()", "ask(signal,where)", "request(signal,where,retry)"],
  PeerOptions: ["listen", "dataDir"],
  RequestOptions: ["signal", "where", "retry"],
  AskOptions: ["signal", "where"],
  FindOptions: ["where"],
  OwnersOptions: ["where"],
  TestPeerOptions: ["dataDir"],
  "queue/Queue": ["add(signal,waitMs)", "waitFor(waitMs)", "listen()", "get()"],
  "queue/AddOptions": ["signal", "waitMs"],
  "queue/Job": ["signal"],
  "keys/Keys": ["get()", "set(ttlMs,waitMs)", "increment(ttlMs)", "lock(waitMs)"],
  "keys/SetOptions": ["ttlMs", "waitMs"],
  "keys/IncrementOptions": ["ttlMs"],
  "keys/LockOptions": ["waitMs"],
};

function memberOf(type: string, declaration: string) {
  const [name, ...options] = declaration.match(/\w+/g)!;
  const urls = new Map(options.map((option) => [option, `${name}#${option}`]));
  return [name, { url: `${type}#${name}`, isMethod: declaration.includes("("), options: urls }] as const;
}

const types = [...Object.values<string[]>(scopes).flat(), ...everywhere];
const names = Object.values(members).flatMap((all) => all.map((one) => memberOf("", one)[0]));
const reference = {
  exports: new Map(
    types.map((type) => [type, { url: type, members: new Map(members[type]?.map((one) => memberOf(type, one))) }]),
  ),
  ambiguous: new Set(names.filter((name, index) => names.indexOf(name) !== index)),
};

// The name under test is the last one of each text.
test.each([
  ["guides/recipes.md", "`signal`", undefined],
  ["guides/recipes.md", "`job.signal`", "queue/Job#signal"],
  ["guides/requests.md", "`signal`", undefined],
  ["guides/requests.md", "`where`", undefined],
  ["guides/requests.md", "`retry`", "RequestOptions#retry"],
  ["guides/requests.md", "`listen`", "Peer#listen"],
  ["guides/membership.md", "`where`", undefined],
  ["api/peer.md", "`where`", undefined],
  ["guides/keys.md", "`waitMs`", undefined],
  ["guides/keys.md", "`lock` waits for `waitMs`.", "lock#waitMs"],
  ["guides/keys.md", "`keys.increment()` takes `ttlMs: 5`.", "increment#ttlMs"],
  ["guides/keys.md", "`set` and `lock` take `waitMs`.", undefined],
  ["guides/keys.md", "`set` writes. A holder waits for `waitMs`.", undefined],
  ["guides/keys.md", "| `set` | A holder waits for `waitMs` |", undefined],
  ["guides/keys.md", "`get`", "keys/Keys#get"],
  ["guides/queues.md", "`waitMs`", undefined],
  ["guides/queues.md", "[`queue.waitFor(id)`](a.md) takes `waitMs`.", "waitFor#waitMs"],
  ["guides/queues.md", "`listen`", undefined],
  ["operate/deploy.md", "`dataDir`", undefined],
  ["api/create-peer.md", "| `dataDir` | A folder |", "PeerOptions#dataDir"],
  ["api/create-peer.md", "| A test | It has its own `dataDir` |", undefined],
])("in %s, the last name of %s links to %s", (page, text, url) => {
  const link = /`(?:\]\(\/reference\/types\/([^)]+)\))?[^`]*$/.exec(withNameLinks(text, page, reference))!;
  expect(link[1]).toBe(url);
});
