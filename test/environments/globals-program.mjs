// Prints the process-wide state that Hearsay has changed, as a JSON array of paths.
//
//   node globals-program.mjs FILE [LIBRARY…]    loads the application's libraries, and then that file of the package
//
// With USE set, it also serves the admin endpoint of a peer with a cron schedule, which runs the bundled libraries.
import { builtinModules, createRequire } from "node:module";
import { pathToFileURL } from "node:url";

const [file, ...libraries] = process.argv.slice(2);
const require = createRequire(import.meta.url);
const load = (name) => (file.endsWith(".cjs") ? require(name) : import(name));

// An application with its own copies of the libraries that keep state in `globalThis`.
const z = await import("zod");
z.config(z.locales.de());
z.string().meta({ id: "Job" });
const builtins = builtinModules.filter((name) => !/^(_|node:|sys$|punycode$|domain$|wasi$|repl$)/.test(name));
const roots = { globalThis, ...Object.fromEntries(builtins.map((name) => [name, require(name)])) };
for (const name of libraries) roots[name] = await load(name);
// Node.js defines many properties at their first use.
for (const name of builtins) await import(name);
for (const name of Object.getOwnPropertyNames(globalThis)) if (!name.endsWith("Storage")) void globalThis[name];
void [process.stdout, process.stderr, process.allowedNodeEnvironmentFlags.size];

/** What Node.js itself changes when it loads a module. */
const loaderState = /\.(moduleLoadList|_cache|_pathCache|mainModule)$/;

/** Each property and entry that can be reached from the roots, by its path. Getters are not called. */
function snapshot() {
  const values = new Map();
  const seen = new Set();
  const pending = Object.entries({ ...roots, process, "process.env": { ...process.env } });
  for (const [path, value] of pending) {
    if (loaderState.test(path)) continue;
    if (path !== "process.env") values.set(path, value);
    if (Object(value) !== value || seen.has(value)) continue;
    seen.add(value);
    if (value instanceof Map || value instanceof Set)
      for (const [at, entry] of [...value.values()].entries()) pending.push([`${path}[${at}]`, entry]);
    for (const key of Reflect.ownKeys(value)) {
      const { value: held, get } = Reflect.getOwnPropertyDescriptor(value, key);
      pending.push([`${path}.${String(key)}`, get ?? held]);
    }
  }
  return values;
}

async function use({ serveAdmin }) {
  const sibling = (path) => load(file.replace(/admin(?=.index)/, path));
  const peer = await (await sibling(".")).createPeer({ listen: { host: "127.0.0.1" } });
  const queue = await (await sibling("queue")).openQueue(peer, "reports", { store: true, copies: 1 });
  await queue.schedule("daily", "report", { cron: "0 0 * * *" });
  const { url } = await serveAdmin(peer);
  for (const path of ["", "metrics", "api/v1/openapi.json", "api/v1/queues"]) {
    const request = roots.http.get(url + path, { agent: new roots.http.Agent() });
    const [response] = await roots.events.once(request, "response");
    if (response.resume().statusCode !== 200) throw new Error(`${path} has status ${response.statusCode}`);
  }
  await peer.close();
}

const before = snapshot();
const loaded = await load(file.endsWith(".cjs") ? file : pathToFileURL(file).href);
if (process.env.USE) await use(loaded);
const after = snapshot();
const changed = [...new Set([...before.keys(), ...after.keys()])].filter(
  (path) => before.has(path) !== after.has(path) || !Object.is(before.get(path), after.get(path)),
);
console.log(JSON.stringify(changed.filter((path) => !changed.includes(path.replace(/(\.[^.]*|\[\d+\])$/, "")))));
