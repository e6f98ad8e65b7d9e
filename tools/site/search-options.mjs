// VitePress sends these functions to the browser as source, so they can't use imports or each other.

/**
 * A name such as `hearsay_ready` or `--drain-timeout` is indexed as a whole, and also by its parts. So is a name of two
 * capitalized words, such as Dead Node, whose words are on most pages.
 */
export const indexOptions = {
  tokenize: (text) => [
    ...(text.match(/[\p{L}\p{N}]+(?:[_-][\p{L}\p{N}]+)*/gu) ?? []).flatMap((name) => [
      ...new Set([name, ...name.split(/[_-]/)]),
    ]),
    ...(text.match(/\b[A-Z][a-z]+ [A-Z][a-z]+\b/g) ?? []),
  ],
};

/** How the site ranks search results. A query keeps such names whole, because their parts are on most pages. */
export const searchOptions = {
  tokenize: (text) => {
    // Readers know these terms from other systems, and the manual spells them out or uses another word.
    const synonyms = new Map([
      ["actor", "stateful shards"],
      ["cas", "compare-and-set"],
      ["kv", "key-value"],
      ["mtls", "mutual TLS"],
      ["rpc", "request reply"],
    ]);
    const typed = text.replace(/[\w-]+/g, (word) => synonyms.get(word.toLowerCase()) ?? word);
    const names = typed.match(/[\p{L}\p{N}]+(?:[_-][\p{L}\p{N}]+)*/gu) ?? [];
    // "leader-election" may be a name, or two words that the manual writes apart. Only a flag is surely a name.
    const words = text.includes("--") ? names : names.flatMap((name) => name.split("-"));
    // A stem is a prefix of the word's other forms, so "sharding" finds "shards", and "priority" finds "priorities".
    const stems = words.flatMap((word) => /^([a-z]{5,}?)(?:ing|ies|ed|s|y)$/i.exec(word)?.[1] ?? []);
    return [...new Set([...names, ...words, ...stems, ...(words.length === 2 ? [words.join(" ")] : [])])];
  },
  // In a short word, one letter changes the meaning: "dead" is not a misspelled "read".
  fuzzy: (term) => (term.length > 5 ? 0.2 : false),
  prefix: true,
  boost: { title: 4, text: 2, titles: 1 },
  boostDocument: (id) => {
    if (/\/(internals|source)\//.test(id)) return 0.3;
    return /\/(guides\/|operate\/|classic\.html|guarantees\.html)/.test(id) ? 2 : 1;
  },
};
