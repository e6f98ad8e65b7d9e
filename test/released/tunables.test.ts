/** Programs for version 0.1. `0.1/defaults.json` has all tunables that it exported. */
import { afterEach, expect, test, vi } from "vitest";
import { userConfig } from "../../src/api/options/tunable-warnings.js";
import { peerConfig, withPreset } from "../../src/core/config.js";
import * as hearsay from "../../src/index.js";
import old from "./0.1/defaults.json" with { type: "json" };

const { ClassicPeer, createSeed, peerDefaults, presets } = hearsay;
const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
afterEach(() => warn.mockClear());

test("all 90 retired tunables of a peer are accepted with one warning, and don't reach the core", () => {
  const tuning = old.peerDefaults as hearsay.PeerTuning;
  const config = userConfig(tuning);
  userConfig(tuning);
  expect(Object.keys(config)).toEqual(Object.keys(peerDefaults));
  expect(config.overlay).not.toHaveProperty("walkLength");
  expect(warn).toHaveBeenCalledExactlyOnceWith(expect.any(String), "DeprecationWarning", "HEARSAY_RETIRED_TUNABLE");
  expect(String(warn.mock.calls[0]![0]).match(/(?<!is now )config\./g)).toHaveLength(90);
});

test("renamed tunables still set their new names, even over a preset or a copy of the defaults", () => {
  const tuning = { links: { deafMaxMs: 7 }, directory: { deafProbationMs: 8, compareIntervalMs: 9 } };
  const wanted = {
    links: { unresponsiveMaxMs: 7 },
    directory: { flapDampingMs: 8 },
    reconcile: { reconcileIntervalMs: 9 },
  };
  expect(peerConfig(tuning)).toMatchObject(wanted);
  expect(peerConfig(withPreset("wan", tuning))).toMatchObject(wanted);
  expect(peerConfig({ ...tuning, links: { ...peerDefaults.links, deafMaxMs: 7 } })).toMatchObject(wanted);
  expect(peerConfig({ ...tuning, links: { deafMaxMs: 1, unresponsiveMaxMs: 7 } })).toMatchObject(wanted);
});

test("invalid values and misspelled names are still refused", () => {
  expect(() => peerConfig({ links: { deafMaxMs: -1 } })).toThrow("config.links.deafMaxMs must be 0 or more");
  // @ts-expect-error: the compiler knows the retired names too
  expect(() => peerConfig({ registration: { seedMax: 1 } })).toThrow("there is no config.registration.seedMax");
});

test("every old default can be read, and passing the defaults on causes no warning", () => {
  const unreadable = (then: object, now: object): string[] =>
    Object.entries(then).flatMap(([name, value]) => {
      if (typeof Reflect.get(now, name) !== typeof value) return [name];
      return typeof value === "object" ? unreadable(value, Reflect.get(now, name)) : [];
    });
  expect(unreadable(old, hearsay)).toEqual([]);
  expect(2 * peerDefaults.registration.seedsMax).toBe(128);
  for (const tuning of [peerDefaults, { ...peerDefaults }, ...Object.values(presets)]) userConfig(tuning);
  expect(peerConfig({ ...peerDefaults, links: { unresponsiveMaxMs: 3_000 } }).links.unresponsiveMaxMs).toBe(3_000);
  expect(peerConfig(withPreset("wan", { links: presets.local.links })).links.unresponsiveMaxMs).toBe(3_000);
  expect(warn).not.toHaveBeenCalled();
});

test.each([
  ["seed", old.seedDefaults, "sampleMax", (options: object) => createSeed(options)],
  [
    "classic peer",
    old.classicPeerDefaults,
    "outboxMax",
    (options: object) => ClassicPeer.start({ ...options, host: "127.0.0.1", port: 0, seeds: [] }),
  ],
])("a %s starts with retired and unknown tunables, and warns of each kind", async (_name, config, retired, start) => {
  await (await start({ config: { ...config, misspelled: 1 } })).close();
  expect(warn.mock.calls).toEqual([
    [expect.stringContaining(`config.${retired}`), "DeprecationWarning", "HEARSAY_RETIRED_TUNABLE"],
    [expect.stringContaining("ignored: config.misspelled;"), "HearsayWarning", "HEARSAY_UNKNOWN_TUNABLE"],
  ]);
  const onWarning = vi.fn();
  await (await start({ config: { other: 1 }, onWarning })).close();
  expect(onWarning).toHaveBeenCalledWith(expect.stringContaining("ignored: config.other;"));
});
