/** Makes the CommonJS build load its own copy of the code of queues and stores: see `src/peer/load-storage.ts`. */
import type { Plugin } from "rolldown";

const importOfStorage = /import\(\/\*.*\*\/ path\)/;
/** Bundlers would follow a plain `require`, or warn of its computed path. */
const requireOfStorage = 'Promise.try(() => Reflect.get(module, "require").call(module, path.replace(/js$/, "cjs")))';

/** An `import()` would load the ES modules, whose hooks the CommonJS copy never sees. Under Jest, it would fail. */
export function requireStorage(): Plugin {
  return {
    name: "require-storage",
    buildStart() {
      this.emitFile({
        type: "asset",
        fileName: "durable/keys/hearsay-storage.cjs",
        source: 'require("../../keys/index.cjs");\n',
      });
    },
    transform: {
      filter: { id: /[/\\]src[/\\]peer[/\\]load-storage\.ts$/ },
      handler(code) {
        if (!importOfStorage.test(code)) this.error("load-storage.ts no longer imports the storage as expected");
        return code.replace(importOfStorage, () => requireOfStorage);
      },
    },
  };
}
