/** A name in the manual links to the reference only if it is clear which member it means. */
import { expect, test } from "vitest";
import { withNameLinks } from "../../../tools/site/name-links.mjs";
import { everywhere, scopes } from "../../../tools/site/name-scopes.mjs";

const members: Record<string, string[]> = {
  Peer: ["listen"],
  PeerOptions: ["listen"],
  RequestOptions: ["signal", "where", "retry"],
  AskOptions: ["signal", "where"],
  FindOptions: ["where"],
  OwnersOptions: ["where"],
  "queue/AddOptions": ["signal"],
  "queue/Job": ["signal"],
};
const reference = new Map(
  [...Object.values<string[]>(scopes).flat(), ...everywhere].map((type) => [
    type,
    { url: type, members: new Map(members[type]?.map((name) => [name, { url: `${type}#${name}` }])) },
  ]),
);

test.each([
  ["guides/recipes.md", "signal", undefined],
  ["guides/recipes.md", "job.signal", "queue/Job#signal"],
  ["guides/requests.md", "signal", undefined],
  ["guides/requests.md", "where", undefined],
  ["guides/requests.md", "retry", "RequestOptions#retry"],
  ["guides/requests.md", "listen", "Peer#listen"],
  ["guides/membership.md", "where", undefined],
  ["api/peer.md", "where", undefined],
])("in %s, `%s` links to %s", (page, name, url) => {
  const text = `\`${name}\``;
  expect(withNameLinks(text, page, reference)).toBe(url === undefined ? text : `[${text}](/reference/types/${url})`);
});
