// VitePress sends these functions to the browser as source, so they can't use imports or each other.

/** A name such as `hearsay_ready` or `--drain-timeout` is indexed as a whole, and also by its parts. */
export const indexOptions = {
  tokenize: (text) =>
    (text.match(/[\p{L}\p{N}]+(?:[_-][\p{L}\p{N}]+)*/gu) ?? []).flatMap((name) => [
      ...new Set([name, ...name.split(/[_-]/)]),
    ]),
};

/** How the site ranks search results. A query keeps such names whole, because their parts are on most pages. */
export const searchOptions = {
  tokenize: (text) => text.match(/[\p{L}\p{N}]+(?:[_-][\p{L}\p{N}]+)*/gu) ?? [],
  fuzzy: 0.2,
  prefix: true,
  boost: { title: 4, text: 2, titles: 1 },
  boostDocument: (id) => {
    if (/\/(internals|source)\//.test(id)) return 0.3;
    return /\/(guides|operate)\//.test(id) ? 2 : 1;
  },
};
