/** The doc comments are the reference of the API: users read them in their editor, and the site is made from them. */
import { expect, test } from "vitest";
import { classicPeerDefaults, peerDefaults, seedDefaults } from "../../src/index.ts";
import { scenarioDefaults, workCosts } from "../../src/sim/index.ts";
import { type Declaration, publicDeclarations } from "./declarations.ts";

// Retired tunables are still in the types, so that old programs compile, but there is nothing to say about them.
const declarations = publicDeclarations(process.cwd());

function placesOf(list: readonly Declaration[]): string[] {
  return [...new Set(list.map(({ file, owner, name }) => `${file}: ${owner === name ? name : `${owner}.${name}`}`))];
}

function commentOf(owner: string, name: string): string {
  return declarations.find((one) => one.owner === owner && one.name === name)?.comment ?? "";
}

test("every export of every entry point has a doc comment, and so has each of its members", () => {
  expect(commentOf("Peer", "publish")).toContain("@throws");
  expect(commentOf("RedisOptions", "port")).toContain("6379");
  // The `type` of an event or message only repeats its name.
  expect(placesOf(declarations.filter(({ name, comment }) => comment === "" && name !== "type"))).toEqual([]);
});

test("the comment of an option states its default, unless the option is a callback or a signal", () => {
  const options = declarations.filter(({ owner, isOptional }) => owner.endsWith("Options") && isOptional);
  const values = options.filter(({ name, isCallable }) => !isCallable && name !== "signal");
  expect(values.length).toBeGreaterThan(100);
  expect(placesOf(values.filter(({ comment }) => !/default|@deprecated/i.test(comment)))).toEqual([]);
});

test.each<[type: string, defaults: object]>([
  ["PeerConfig", peerDefaults],
  ["OverlayConfig", peerDefaults.overlay],
  ["BroadcastConfig", peerDefaults.broadcast],
  ["HistoryConfig", peerDefaults.history],
  ["ReconcileConfig", peerDefaults.reconcile],
  ["LinkConfig", peerDefaults.links],
  ["DirectoryConfig", peerDefaults.directory],
  ["PublishConfig", peerDefaults.publish],
  ["SeedConfig", seedDefaults],
  ["ClassicPeerConfig", classicPeerDefaults],
  ["Scenario", scenarioDefaults],
  ["Workload", scenarioDefaults.workload],
  ["WorkCosts", workCosts],
])("the comments of %s state the exported defaults", (type, defaults) => {
  const settings = Object.entries(defaults).filter(([, value]) => typeof value !== "object");
  const stated = settings.map(([name]) => [name, /Default: (`.+?`|[\d,.]*\d)/.exec(commentOf(type, name))?.[1]]);
  const real = settings.map(([name, value]) => [
    name,
    typeof value === "number" ? value.toLocaleString("en-US") : `\`${value}\``,
  ]);
  expect(Object.fromEntries(stated)).toEqual(Object.fromEntries(real));
});

test("a call that returns a promise says how it rejects, or its type says so for all calls", () => {
  // An adapter's methods are called by its library, whose contract applies. Calls that end something don't reject.
  const calls = declarations.filter(
    ({ file, name, isAsync }) =>
      isAsync && !file.startsWith("src/integrations/adapters/") && name !== "close" && name !== "return",
  );
  expect(calls.length).toBeGreaterThan(30);
  const silent = calls.filter(({ owner, comment }) => !/@throws|reject/i.test(comment + commentOf(owner, owner)));
  expect(placesOf(silent)).toEqual([]);
});

test("a call names each error code and RangeError that its own body throws", () => {
  const thrown = declarations.flatMap((one) =>
    [...one.code.matchAll(/throw new (?:(?:Hearsay|Simulation|Peer)Error\(\s*"([a-z-]+)"|(RangeError)\()/g)].map(
      ([, code, type]) => ({ ...one, error: code ?? type! }),
    ),
  );
  expect(thrown.length).toBeGreaterThan(15);
  const unnamed = thrown.filter(({ comment, error }) => !comment.includes(error));
  expect(unnamed.map((one) => `${placesOf([one])}: ${one.error}`)).toEqual([]);
});
