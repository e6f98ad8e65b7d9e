/** Puts the code of the replica's thread into a module, in the place of `src/durable/engine/thread-source.ts`. */
import { mkdirSync, writeFileSync } from "node:fs";
import { builtinModules } from "node:module";
import { build, type Plugin } from "rolldown";

/** CommonJS, because both formats can load that, and the package then has one copy. */
const moduleFile = "lib/chunks/thread-source.cjs";

/** Bundles the thread, and writes the module. */
export async function writeThreadModule(plugins: readonly Plugin[]): Promise<void> {
  const { output } = await build({
    input: "src/durable/engine/thread.ts",
    platform: "node",
    external: [/^node:/, ...builtinModules],
    checks: { pluginTimings: false },
    plugins: [...plugins],
    write: false,
    output: { format: "cjs", comments: false, codeSplitting: false },
  });
  // A runtime may evaluate the string as a script or as a module, and only a script has `require`.
  const code = `((require) => {\n${output[0].code}})(process.getBuiltinModule);\n`;
  mkdirSync("lib/chunks", { recursive: true });
  // A template literal keeps the lines and their indentation, so that users can read and patch the module.
  writeFileSync(moduleFile, `exports.threadSource = \`${code.replace(/[\\`]|\$(?=\{)/g, "\\$&")}\`;\n`);
}

/** Plugin that lets the bundles load that module. */
export function embedThread(): Plugin {
  return {
    name: "embed-thread",
    resolveId: {
      filter: { id: /^\.\/thread-source\.ts$/ },
      // All files that load it are one folder below `lib`.
      handler: () => ({ id: moduleFile.replace("lib/", "../"), external: true }),
    },
  };
}
