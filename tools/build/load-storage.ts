/** Makes each build load its own copy of the code of queues and stores: see `src/peer/load-storage.ts`. */
import type { Plugin } from "rolldown";

const storageFile = /hearsay-storage\.ts"/;
const importOfStorage = /import\(\/\*.*\*\/ path\)/;
/** Bundlers would follow a plain `require`, or warn of its computed path. */
const requireOfStorage = 'Promise.try(() => Reflect.get(module, "require").call(module, path))';

function replacing(...changes: readonly (readonly [RegExp, string])[]): Plugin {
  return {
    name: "load-storage",
    transform: {
      filter: { id: /[/\\]src[/\\]peer[/\\]load-storage\.ts$/ },
      handler(code) {
        if (changes.some(([old]) => !old.test(code))) this.error("load-storage.ts no longer imports as expected");
        return changes.reduce((text, [old, changed]) => text.replace(old, () => changed), code);
      },
    },
  };
}

/** The bundler does not see a computed path, so it would leave the extension of the source in it. */
export function importStorage(): Plugin {
  return replacing([storageFile, 'hearsay-storage.js"']);
}

/** An `import()` would load the ES modules, whose hooks the CommonJS copy never sees. Under Jest, it would fail. */
export function requireStorage(): Plugin {
  return {
    ...replacing([storageFile, 'hearsay-storage.cjs"'], [importOfStorage, requireOfStorage]),
    buildStart() {
      this.emitFile({
        type: "asset",
        fileName: "durable/keys/hearsay-storage.cjs",
        source: 'require("../../keys/index.cjs");\n',
      });
    },
  };
}
