/** How the site ranks search results. VitePress sends functions to the browser as source, so they can't use imports. */
export const searchOptions = {
  fuzzy: 0.2,
  prefix: true,
  boost: { title: 4, text: 2, titles: 1 },
  boostDocument: (id) => {
    if (/\/(reference|internals|source)\//.test(id)) return 0.3;
    return /\/(guides|operate)\//.test(id) ? 2 : 1;
  },
};
