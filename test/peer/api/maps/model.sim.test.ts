/** Shared maps against a dumb model, on random histories: one plain map in which the last call wins. */
import * as fc from "fast-check";
import { afterEach, expect, test, vi } from "vitest";
import type { Change, Latest, Present, SharedValue } from "../../../../src/peer/api/maps/shared-maps.ts";
import { Flushes } from "../../../../src/protocol/core/maps/flushes.ts";
import { MapReplica } from "../../../../src/protocol/core/maps/replica.ts";
import { ReplicatedMaps } from "../../../../src/protocol/core/maps/replicated-maps.ts";
import { ApiWorld } from "../../../support/api/api-world.ts";
import { seededRuns } from "../../../support/seeded.ts";
import { dayMs, forKeys } from "./keys.ts";

const places = [0, 1, 2, 3];
/** The first places have a file. Only one place is away at a time, so one file is always current. */
const filePlaces = 2;
/** Enough for links to come back after a partition, and for anti-entropy. */
const recoveryMs = 90_000;
const spreadMs = 5_000;
const defaultValue = Buffer.from("default");

const writes = ["set", "set", "delete", "default", "track", "track", "untrack", "crowd"] as const;
const faults = ["kill", "close", "restart all", "cut off", "stop", "return", "wait", "jump"] as const;
const step = fc.record({
  do: fc.oneof(
    { arbitrary: fc.constantFrom(...writes), weight: 3 },
    { arbitrary: fc.constantFrom(...faults), weight: 2 },
  ),
  place: fc.constantFrom(...places),
  key: fc.constantFrom("a", "b", "ключ", "k".repeat(255)),
  payload: fc.uint8Array({ maxLength: 200 }),
  forMs: fc.constantFrom(0, 30, 3_000, 70_000),
});
type Step = typeof step extends fc.Arbitrary<infer One> ? One : never;
type Values = Map<string, Uint8Array | undefined>;

const nameOf = (value: SharedValue | Present) =>
  "peer" in value ? `${value.peer.address} ${value.map} ${value.key}` : value.key;
const valuesOf = (values: readonly SharedValue[]): Values => new Map(values.map((one) => [nameOf(one), one.payload]));

function expectSame(what: string, found: Values, wanted: Values, exceptKey?: string): void {
  for (const key of new Set([...found.keys(), ...wanted.keys()])) {
    const [one, other] = [found.get(key), wanted.get(key)];
    if (key === exceptKey || (one && other ? Buffer.compare(one, other) === 0 : one === other)) continue;
    throw new Error(`${what} differs from the model at "${key}": ${one?.slice(0, 8)} for ${other?.slice(0, 8)}`);
  }
}

/** What an application knows that reads only the changes. */
function mirrorOf(changes: AsyncIterable<Change<SharedValue>>, values: Values): Values {
  void (async () => {
    for await (const { value, before } of changes) {
      if (value ?? before) values.set(nameOf((value ?? before)!), value?.payload);
    }
  })();
  return values;
}

class Play {
  readonly #world: ApiWorld;
  readonly #settings: Values = new Map();
  readonly #present: Values = new Map();
  readonly #apps: { settings: Latest; mirrors: [Values, Values] }[] = [];
  #away: number | undefined;
  #quietMs = 0;

  constructor(world: ApiWorld) {
    this.#world = world;
    for (const place of places) this.#start(place);
    world.network.run(spreadMs);
  }

  /** More than the 17 MiB at which a link is cut. */
  fill(): void {
    forKeys(1_200, (key, index) => this.#set(0, key, Buffer.alloc(16_384, index)));
  }

  async take({ do: action, place, key, payload, forMs }: Step): Promise<void> {
    const world = this.#world;
    // Of two writes in the same millisecond, either may win.
    await world.run(2);
    if (!world.members[place]!.process.alive && action !== "restart all") return;
    switch (action) {
      case "set":
      case "delete":
        return this.#set(place, key, action === "set" ? payload : undefined);
      case "default":
        return this.#setDefault(place, key);
      case "track":
      case "untrack":
        return this.#track(place, key, action === "track" ? payload : undefined);
      case "crowd":
        return forKeys(40, (user, index) => this.#track(place, user, (payload[index] ?? 0) % 2 ? undefined : payload));
      case "wait":
        return world.run(forMs);
      case "jump":
        this.#quietMs = recoveryMs;
        return world.jump(21 * dayMs);
      case "return":
        return this.check();
      case "cut off":
      case "stop":
        await this.check();
        this.#away = place;
        if (action === "stop") world.members[place]!.crash();
        else world.network.partition([[world.members[place]!.peer.address]]);
        return world.run(forMs);
      case "restart all":
        return this.#restartAll(place, key, forMs);
      default:
        await this.check();
        this.#set(place, key, payload);
        await (action === "kill"
          ? world.until(this.#apps[place]!.settings.flush())
          : world.members[place]!.peer.close());
        this.#start(place);
        await world.until(this.#apps[place]!.settings.ready());
        // The last write may be at one peer only so far.
        expectSame("a ready map", valuesOf(this.#apps[place]!.settings.entries()), this.#settings, key);
    }
  }

  /** Ends the absence, and compares all peers with the model. */
  async check(): Promise<void> {
    const { members } = this.#world;
    if (this.#away !== undefined && !members[this.#away]!.process.alive) this.#start(this.#away);
    await this.#recover();
    for (const [place, { settings, mirrors }] of this.#apps.entries()) {
      expectSame(`the map at ${place}`, valuesOf(settings.entries()), this.#settings);
      expectSame(`the rooms at ${place}`, valuesOf(members[place]!.peer.presence("room:*").list()), this.#present);
      expectSame(`the changes of the map at ${place}`, mirrors[0], this.#settings);
      expectSame(`the changes of the rooms at ${place}`, mirrors[1], this.#present);
    }
  }

  async #recover(): Promise<void> {
    this.#world.network.heal();
    await this.#world.run(spreadMs + (this.#away === undefined ? this.#quietMs : recoveryMs));
    this.#away = undefined;
    this.#quietMs = 0;
  }

  /** A place that was stopped comes back with an old file. */
  async #restartAll(first: number, key: string, pauseMs: number): Promise<void> {
    await this.#recover();
    for (const member of this.#world.members) member.crash();
    this.#world.jump(14 * dayMs);
    for (const offset of places) {
      const place = (first + offset) % places.length;
      this.#start(place);
      this.#setDefault(place, key);
      await this.#world.run(pauseMs);
    }
    this.#quietMs = recoveryMs;
  }

  #start(place: number): void {
    const { peer } = this.#world.start(place, places);
    for (const name of this.#present.keys()) if (name.startsWith(peer.address)) this.#present.delete(name);
    const settings = peer.latest("settings", place < filePlaces ? { file: `${place}.map` } : {});
    const mirror = mirrorOf(settings.changes(), valuesOf(settings.entries()));
    this.#apps[place] = { settings, mirrors: [mirror, mirrorOf(peer.presence("room:*").changes(), new Map())] };
  }

  #set(place: number, key: string, payload: Uint8Array | undefined): void {
    const { settings } = this.#apps[place]!;
    if (payload === undefined) settings.delete(key);
    else settings.set(key, payload);
    this.#settings.set(key, payload);
  }

  /** Leaves deleted keys alone: there the result depends on whether the delete is still remembered. */
  #setDefault(place: number, key: string): void {
    if (!this.#settings.has(key)) this.#settings.set(key, defaultValue);
    if (this.#settings.get(key) !== undefined) this.#apps[place]!.settings.setDefault(key, defaultValue);
  }

  #track(place: number, key: string, payload: Uint8Array | undefined): void {
    const { peer } = this.#world.members[place]!;
    const room = peer.presence(`room:${key.length % 2}`);
    if (payload === undefined) room.untrack(key);
    else room.track(key, payload);
    this.#present.set(`${peer.address} ${room.name} ${key}`, payload);
  }
}

function agreement(randomSeed: number, isLarge = false) {
  const steps = fc.array(step, { minLength: isLarge ? 10 : 0, maxLength: isLarge ? 10 : 30, size: "max" });
  return fc.property(steps, fc.boolean(), async (history, isSigning) => {
    const play = new Play(new ApiWorld({ randomSeed, isSigning }));
    if (isLarge) play.fill();
    for (const one of history) await play.take(one);
    await play.check();
  });
}

afterEach(() => vi.restoreAllMocks());

seededRuns("all peers end with the maps of the model", 3, (seed) => fc.assert(agreement(seed), { seed, numRuns: 8 }));

seededRuns("maps that are larger than a link's queue also match the model", 1, (seed) =>
  fc.assert(agreement(seed, true), { seed, numRuns: 1, endOnFailure: true }),
);

const { restore } = MapReplica.prototype;
const planted = {
  "a flush that does not wait": () =>
    vi.spyOn(Flushes.prototype, "begin").mockImplementation((_now, end) => end("confirmed")),
  "a map that is ready too early": () => vi.spyOn(ReplicatedMaps.prototype, "isReady").mockReturnValue(true),
  "saved values that expire": () =>
    vi.spyOn(MapReplica.prototype, "restore").mockImplementation(function (this: MapReplica, now, saved) {
      if (now - saved.time < 7 * dayMs) restore.call(this, now, saved);
    }),
};

test.each(Object.entries(planted))("the model finds %s", async (_fault, plant) => {
  plant();
  const failure = await fc.assert(agreement(1), { seed: 1, numRuns: 24, endOnFailure: true }).catch((error) => error);
  expect(String(failure?.cause)).toContain("differs from the model");
});
