/**
 * The same scripts for each adapter that carries messages, and for that library's Redis adapter. A script counts the
 * messages that were lost. node-cron carries none, and meets the same faults in its own tests.
 */
import { readFileSync } from "node:fs";
import { beforeAll, describe, expect, test } from "vitest";
import { patienceMs } from "../../support/patience.ts";
import { hasRedisServer, startRedisServer } from "../redis/redis-server.ts";
import { type Library, type LibraryName, libraries, libraryNames, type Member } from "./libraries.ts";
import { type Place, redisStage, type Stage, virtualStage } from "./stages.ts";

interface Actor extends Member {
  readonly name: string;
  readonly place: Place;
  /** The texts of each sender. */
  readonly heard: Map<string, string[]>;
  readonly greetings: Set<string>;
}

/** An application of several members on a stage. A message is its sender's name, a space, and the rest. */
class Play {
  readonly stage: Stage;
  readonly #library: Library;
  readonly #open = new Set<Actor>();
  #count = 0;

  constructor(stage: Stage, library: Library) {
    this.stage = stage;
    this.#library = library;
  }

  /** Starts members, and waits until they hear each other and the running ones. */
  async start(count: number): Promise<[Actor, Actor, Actor]> {
    const places: Place[] = [];
    while (places.length < count) places.push(await this.stage.add());
    const actors = await this.stage.until(Promise.all(places.map((place) => this.#actorAt(place))));
    await this.meet(...this.#open);
    return actors as [Actor, Actor, Actor];
  }

  /** Waits until each has heard a new greeting of each other. All that they sent before has arrived by then, or is lost. */
  async meet(...actors: Actor[]): Promise<void> {
    const greeting = `hello${++this.#count}`;
    const hasHeard = (from: Actor) => actors.every((to) => to === from || to.greetings.has(from.name + greeting));
    const end = performance.now() + patienceMs;
    for (let round = 0; !actors.every(hasHeard); round++) {
      if (performance.now() > end) throw new Error("the members do not hear each other");
      for (const from of actors) if (!hasHeard(from)) void from.send(`${greeting} ${round}`);
      await this.stage.pass(100);
    }
  }

  async stop(actor: Actor): Promise<void> {
    this.#open.delete(actor);
    await this.stage.until(actor.close());
    await actor.place.close();
  }

  async end(): Promise<void> {
    for (const { place } of this.#open) place.restore();
    // A Redis client that is closed while it reconnects rejects commands for which nobody waits.
    await this.meet(...[...this.#open].filter(({ place }) => typeof place.carrier === "number"));
    await this.stage.until(Promise.all([...this.#open].map((actor) => actor.close())));
  }

  async #actorAt(place: Place): Promise<Actor> {
    const name = `m${++this.#count}`;
    const [heard, greetings] = [new Map<string, string[]>(), new Set<string>()];
    const member = await this.#library(place.carrier, (text) => {
      const [from, word] = text.split(" ", 2) as [string, string];
      if (word.startsWith("hello")) greetings.add(from + word);
      else
        heard
          .set(from, heard.get(from) ?? [])
          .get(from)!
          .push(text.slice(from.length + 1));
    });
    const actor = { ...member, name, place, heard, greetings, send: (text: string) => member.send(`${name} ${text}`) };
    this.#open.add(actor);
    return actor;
  }
}

/** Counts the texts that did not arrive. Those that did must be whole, in order, and there once. */
function lost(texts: readonly string[], from: Actor, to: Actor): number {
  const heard = to.heard.get(from.name) ?? [];
  const arrived = new Set(heard);
  const wanted = texts.filter((text) => arrived.has(text));
  expect(heard.length, "no text comes twice, or changed").toBe(wanted.length);
  expect(
    heard.findIndex((text, i) => text !== wanted[i]),
    "no text is out of order",
  ).toBe(-1);
  return texts.length - heard.length;
}

const numbered = (count: number, rest = ""): string[] => Array.from({ length: count }, (_, i) => `${i} ${rest}`);
const sendAll = ({ stage }: Play, from: Actor, texts: readonly string[]) =>
  stage.until(Promise.all(texts.map(from.send)));

const scripts = {
  /** More than the 10,000 messages that may wait in `publish`. */
  async "a burst"(play) {
    const [one, other] = await play.start(2);
    const texts = numbered(11_000);
    await sendAll(play, one, texts);
    await play.meet(one, other);
    return lost(texts, one, other);
  },

  async "a large message"(play) {
    const [one, other] = await play.start(2);
    const texts = [`0 ${"ä€😀".repeat(230_000)}`];
    await sendAll(play, one, texts);
    await play.meet(one, other);
    return lost(texts, one, other);
  },

  async "the order of three senders"(play) {
    const all = await play.start(3);
    const texts = numbered(100).map((text, i) => text + "x".repeat(i === 50 ? 950_000 : i));
    await play.stage.until(Promise.all(texts.flatMap((text) => all.map((one) => one.send(text)))));
    await play.meet(...all);
    return all.reduce((sum, from, i) => sum + lost(texts, from, all[(i + 1) % 3]!), 0);
  },

  /** The only other member stalls until it counts as dead. */
  async "a frozen member"(play) {
    const [one, frozen] = await play.start(2);
    const texts = numbered(2);
    frozen.place.freeze();
    const began = Date.now();
    await sendAll(play, one, texts.slice(0, 1));
    // With peers, `Date` shows virtual time. A frozen peer is dead after more than three seconds.
    if (typeof one.place.carrier !== "number") expect(Date.now() - began, "the sender's wait").toBeLessThan(2_000);
    await play.stage.pass(10_000);
    await sendAll(play, one, texts.slice(1));
    frozen.place.restore();
    await play.meet(one, frozen);
    return lost(texts, one, frozen);
  },

  async "a killed member"(play) {
    const [one, other, killed] = await play.start(3);
    const texts = numbered(20);
    killed.place.kill();
    for (const text of texts) {
      await sendAll(play, one, [text]);
      await play.stage.pass(text === texts[10] ? 10_000 : 0);
    }
    await play.meet(one, other);
    return lost(texts, one, other);
  },

  "a partition": (play) => split(play, 10_000),
  /** Longer than the network remembers messages. */
  "a gap": (play) => split(play, 660_000),

  /**
   * Each member sends a few last messages and closes at once. A new one must receive everything since its start, and
   * nothing older.
   */
  async "a rolling restart"(play) {
    const [stays, ...old] = await play.start(2);
    let losses = 0;
    for (let leaves = old[0], round = 0; round < 2; round++) {
      const texts = numbered(10, `of round ${round}`);
      const [fresh] = await play.start(1);
      const words = Promise.all([...texts.map(stays.send), ...texts.map(leaves.send)]);
      await play.stage.until(words);
      await play.stop(leaves);
      await play.meet(stays, fresh);
      losses += lost(texts, leaves, stays) + lost(texts, leaves, fresh) + lost(texts, stays, fresh);
      leaves = fresh;
    }
    return losses;
  },
} satisfies Record<string, (play: Play) => Promise<number>>;

async function split(play: Play, forMs: number): Promise<number> {
  const [one, other, away] = await play.start(3);
  const texts = numbered(5);
  away.place.cut();
  await play.stage.pass(5_000);
  await sendAll(play, one, texts);
  await play.meet(one, other);
  await play.stage.pass(forMs);
  away.place.restore();
  await play.meet(one, other, away);
  return lost(texts, one, other) + lost(texts, one, away);
}

type ScriptName = keyof typeof scripts;

/** All losses with Hearsay. Moleculer sends nothing to a node that counts as dead. */
function lossesOf(library: LibraryName, script: ScriptName): number {
  const ofMoleculer: Partial<Record<ScriptName, number>> = { "a frozen member": 1, "a partition": 5 };
  return script === "a gap" ? 5 : ((library === "moleculer" ? ofMoleculer[script] : 0) ?? 0);
}

/** The cases in which Redis loses fewer messages, each with the phrase that documents it on the adapter's page. */
const admitted: Readonly<Record<string, string>> = { "moleculer: a frozen member": "Redis would keep them" };

let redisPort: number;
beforeAll(async () => {
  if (hasRedisServer) redisPort = (await startRedisServer()).port;
});

describe.each(libraryNames)("%s", (library) => {
  const run = (script: ScriptName, stage: Stage): Promise<number> => {
    const play = new Play(stage, libraries[library]);
    return scripts[script](play).finally(() => play.end());
  };
  const names = Object.keys(scripts) as ScriptName[];

  test.each(names)("%s", async (script) => {
    expect(await run(script, await virtualStage())).toBe(lossesOf(library, script));
  });

  // For Redis, a gap is a partition.
  const compared = names.filter((name) => name !== "a gap");
  test.runIf(hasRedisServer).each(compared)("%s: any loss beyond that of Redis is documented", async (script) => {
    const withRedis = await run(script, redisStage(redisPort));
    const words = admitted[`${library}: ${script}`];
    expect(withRedis < lossesOf(library, script)).toBe(words !== undefined);
    if (script === "a partition") expect(withRedis).toBe(5);
    if (words !== undefined) expect(readFileSync(`docs/adapters/${library}.md`, "utf8")).toContain(words);
  });
});
