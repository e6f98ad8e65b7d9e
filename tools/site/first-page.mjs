/** The site's first page. Its program and commands are the README's, which tests run. */
import { readFileSync } from "node:fs";

/** What Hearsay is. */
export const sentence = "A peer-to-peer gossip network for Node.js, with pub/sub, requests and job queues built on it.";

/** The Markdown of the page. Links are relative to the site's root. */
export function firstPage() {
  const { version } = JSON.parse(readFileSync("package.json", "utf8"));
  const blocks = readFileSync("README.md", "utf8").match(/^```\w+\n[\s\S]*?^```$/gm);
  const blockWith = (text) => {
    const block = blocks.find((one) => one.includes(text));
    if (block === undefined) throw new Error(`the first page needs the README's block with ${text}`);
    return block;
  };
  return `---
layout: page
sidebar: false
search: false
title: Hearsay
titleTemplate: A gossip network for Node.js
---
<main class="vp-doc first-page">
<section class="hero">
<div>
<h1>Hearsay <span class="version">Version ${version}</span></h1>
<p class="sentence">${sentence}</p>
<div class="ways">

[Get started](start.md)
[Learn gossip](./playground/story.html){target="_self"}
[All pages](contents.md)

</div>
</div>
<div class="demo">
<LiveNetwork />
<noscript>This network is simulated in your browser, which needs JavaScript.</noscript>

The code of the [classic seeds and peers](classic.md), running in your browser.

</div>
</section>
<section>
<div>

## Run it

You need Node.js 26 or later, and a clone of the repository. Run any of these lines.

</div>
<div>

${blockWith("npm run classic")}

</div>
</section>
<section>
<div>

## Embed it

Each process embeds a peer, so [events](guides/publish-subscribe.md), [requests](guides/requests.md) and [jobs](guides/queues.md) need no broker. [Install the package](start.md#install), and save this as \`app.js\`.

Hearsay has no production track record, so read its [guarantees and limits](guarantees.md).

</div>
<div>

${blockWith("createPeer")}

${blockWith("node app.js")}

</div>
</section>
</main>
`;
}
