/** Minifies the third-party code in the package. Hearsay's own code stays readable, so that users can debug and patch it. */
import type { Plugin } from "rolldown";
import { minifySync } from "rolldown/utils";
import { isRequireShim, packageNameOf } from "./packages.js";

/** Plugin that minifies the chunks with only third-party code, and names the packages in them. */
export function minifyPackages(): Plugin {
  return {
    name: "minify-packages",
    renderChunk(code, { fileName, moduleIds }, { format }) {
      const packages = new Set(moduleIds.filter((id) => !isRequireShim(id)).map(packageNameOf));
      if (packages.size === 0 || packages.has(undefined)) return null;
      const keepNames = { function: false, class: true };
      const small = minifySync(fileName, code, {
        module: format === "es",
        compress: { target: "node20", keepNames },
        mangle: { toplevel: true, keepNames },
      });
      if (small.errors.length > 0) this.error(`${fileName} can't be minified: ${small.errors[0]!.message}`);
      return `${small.code}\n// ${[...packages].join(", ")}: see ../THIRD-PARTY-LICENSES.md\n`;
    },
  };
}
