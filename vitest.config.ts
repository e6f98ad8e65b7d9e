import { fileURLToPath } from "node:url";
import { defineConfig } from "vitest/config";

/** What a developer's shell says of a network must not reach the tests, nor the programs that they start. */
const ofNetwork = ["SEEDS", "PEERS", "LISTEN", "ADVERTISE", "SECRET"].map((name) => `HEARSAY_${name}`);
// Tests start hundreds of processes. With extra certificates, each would take a tenth of a second to read them.
const env = Object.fromEntries([...ofNetwork, "NODE_EXTRA_CA_CERTS"].map((name) => [name, ""]));
const setupFiles = ["test/own-network.ts"];
/** Limits only end what hangs: a test that waits (see test/patience.ts) says for what, before its own time is over. */
const limits = { testTimeout: 150_000, hookTimeout: 150_000, expect: { poll: { timeout: 60_000 } }, env, setupFiles };
/** Many peers, or many enemies: most of the time they wait, and side by side; but not beside what reckons all the time. */
const patient = ["test/net/{hostile,hostile-bounds,promises*,twenty-peers}.test.ts"];
/** No processes or signals of their own. They may share what they import, which takes them half their time. */
const pure = [
  "test/{api,classic,core,house,http,seed,sim,wire}/**/*.test.ts",
  "test/{net,observe,runtime,storage}/{create-peer,directory-query,identity,native-links,peer-journal,seed-native,seeds-file}.test.ts",
  "test/{docs,house}.test.ts",
  "test/lab/{experiments,stalls,svg}.test.ts",
  "test/web/{chronicle,directory-rows,event-text,incidents,labels,messages,picture,timeline}.test.ts",
];
// Three more than processors: many of them wait for processes of their own.
const together = { ...limits, maxWorkers: 5, sequence: { groupOrder: 1 } };
/** They replace or reload modules, which needs the sources. */
const mocking = ["test/cli/linking.test.ts", "test/net/clock.test.ts"];
const elsewhere = [...patient, ...pure, ...mocking];

/**
 * `npm test` has just built `dist/`, so Node.js loads those files directly. Otherwise Vitest would compile the sources
 * again, and turn each use of an import into a call of a getter. `npx vitest` alone still runs the sources.
 */
const isBuilt = process.env.npm_lifecycle_event?.startsWith("test") === true;
const dist = fileURLToPath(new URL("dist/", import.meta.url));
const built = isBuilt && {
  alias: [{ find: /^(?:\.\.\/)+src\//, replacement: dist }],
  server: { deps: { external: [/\/dist\//] } },
};

export default defineConfig({
  test: {
    projects: [
      { test: { ...together, ...built, name: "light", include: ["test/**/*.test.ts"], exclude: elsewhere } },
      { test: { ...together, ...built, name: "pure", include: pure, isolate: false } },
      { test: { ...together, name: "mocking", include: mocking } },
      { test: { ...limits, ...built, name: "patient", include: patient, maxWorkers: 3, sequence: { groupOrder: 2 } } },
    ],
  },
});
