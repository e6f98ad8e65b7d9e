/** Leaves the doc comments of `src/durable/` out of the bundles. With them, its two engines exceed the package's size. */
import type { Plugin } from "rolldown";
import { parseSync } from "rolldown/utils";

/** Plugin that removes those comments. The type declarations keep the ones that users see in an editor. */
export function bareEngines(): Plugin {
  return {
    name: "bare-engines",
    transform: {
      filter: { id: /[/\\]src[/\\]durable[/\\].*\.ts$/ },
      handler: (code, id) =>
        parseSync(id, code)
          .comments.filter(({ type, value }) => type === "Block" && value.startsWith("*"))
          .reduceRight((text, { start, end }) => text.slice(0, start) + text.slice(end), code),
    },
  };
}
