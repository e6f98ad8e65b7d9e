/** Runs the last release together with the build in `lib/`, each in its own process. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { isDeepStrictEqual } from "node:util";
import { expect } from "vitest";
import { createSecret } from "../../src/peer/net/security/secret.ts";
import { buildRelease, lastRelease } from "../../tools/build/release.ts";
import { killedAtEnd, tempFolder } from "../support/cleanup.ts";
import { inTime, patienceMs } from "../support/patience.ts";
import { freePorts } from "../support/ports.ts";

const script = fileURLToPath(new URL("./upgrade-program.mjs", import.meta.url));
const places = [0, 1, 2];
const addressOf = (port: number) => `127.0.0.1:${port}`;

/** What a program knows. A seed has only `faults` and `peers`. */
interface View {
  readonly faults: readonly string[];
  readonly peers: readonly string[];
  readonly id: string;
  readonly heard: Readonly<Record<string, number>>;
  readonly settings: Readonly<Record<string, string>>;
  readonly room: Readonly<Record<string, string>>;
}

/** What `upgrade-calls.mjs` adds to that. */
interface Calls {
  readonly live: Readonly<Record<string, readonly string[]>>;
  readonly ticks: Readonly<Record<string, number>>;
  readonly held: number;
}

/** One process of `upgrade-program.mjs`. */
class Program {
  readonly #child: ChildProcess;
  readonly #lines: AsyncIterator<string>;
  readonly name: string;

  constructor(library: string, name: string) {
    this.name = name;
    this.#child = spawn(process.execPath, [script, library], { stdio: ["pipe", "pipe", "inherit"] });
    killedAtEnd(this.#child);
    this.#lines = createInterface(this.#child.stdout!)[Symbol.asyncIterator]();
  }

  async order<Result>(...words: readonly unknown[]): Promise<Result> {
    this.#child.stdin!.write(`${JSON.stringify(words)}\n`);
    const { value, done } = await inTime(this.#lines.next(), `${this.name} has answered "${words[0]}"`);
    if (done) throw new Error(`${this.name} has ended during "${words[0]}"`);
    return JSON.parse(value) as Result;
  }

  /** Fails after any refusal, death, gap or trouble with a file. */
  async view(): Promise<View> {
    const view = await this.order<View>("tell");
    expect(view.faults, this.name).toEqual([]);
    return view;
  }

  async reaches<Part>(part: (view: View) => Part, wanted: Part): Promise<void> {
    const end = performance.now() + patienceMs;
    while (!isDeepStrictEqual(part(await this.view()), wanted) && performance.now() < end) await sleep(20);
    expect(part(await this.view()), this.name).toEqual(wanted);
  }

  /** Repeats a command until it returns this result. */
  async gives(words: readonly unknown[], wanted: unknown): Promise<void> {
    const message = `${this.name}: ${JSON.stringify(words)}`;
    await expect.poll(() => this.order(...words), { message, interval: 20, timeout: patienceMs }).toEqual(wanted);
  }

  async sees<Part>(part: (calls: Calls) => Part, wanted: Part): Promise<void> {
    const seen = async () => part(await this.order<Calls>("calls"));
    await expect.poll(seen, { message: this.name, interval: 20, timeout: patienceMs }).toEqual(wanted);
  }

  async leave(): Promise<void> {
    await this.view();
    this.#child.stdin!.end();
    expect(await inTime(once(this.#child, "exit"), `${this.name} has ended`), this.name).toEqual([0, null]);
  }
}

const namesOf = (programs: readonly Program[]) => programs.map(({ name }) => name).sort();
const find = (use: string, topic: string) => ["find", { [use]: topic, timeoutMs: patienceMs }];
const uses = ["subscribes", "answers", "works"];

/** Checks that each kind of call reaches the topic's only server at the first attempt. */
async function expectServed(topic: string, server: Program, callers: readonly Program[]): Promise<void> {
  const sent: string[] = [];
  for (const caller of callers) {
    const what = `${caller.name} to ${server.name} on ${topic}`;
    for (const to of [topic, `${topic}/below/this`]) {
      sent.push(`${caller.name} on ${to}`);
      expect(await caller.order("send", to, sent.at(-1)), what).toBe(1);
    }
    expect(await caller.order("request", topic, "hello"), what).toBe(`${server.name}: hello`);
    expect(await caller.order("stream", topic), what).toEqual([server.name, "and more"]);
    expect(await caller.order("dispatch", topic, "job"), what).toBe(`${server.name}: job`);
    for (const use of uses) expect(await caller.order(...find(use, topic)), `${what}: ${use}`).toEqual([server.name]);
  }
  await server.sees(({ live }) => live[topic]!.splice(-sent.length).sort(), sent.toSorted());
}

/** A peer begins to serve a topic while jobs wait for it, and then stops serving it. */
async function expectChangeKnown(topic: string, server: Program, callers: readonly Program[]): Promise<void> {
  for (const caller of callers) await caller.order("begin", "dispatch", topic, "early");
  await server.order("serve", topic);
  await expectServed(topic, server, callers);
  for (const caller of callers) expect(await caller.order("finish"), caller.name).toEqual([`${server.name}: early`]);
  await server.order("unserve", topic);
  for (const caller of callers) {
    expect(await caller.order("request", topic, "late"), caller.name).toBe("no-responder");
    for (const use of uses) await caller.gives(find(use, topic), []);
    await caller.gives(["send", topic, "late"], 0);
  }
}

/** A peer drains while it works for all others, and while their load goes on. */
async function drain(leaver: Program, others: readonly Program[]): Promise<void> {
  const lastTick = await leaver.order("stopCalls");
  for (const other of others) {
    for (const kind of ["request", "dispatch"]) await other.order("begin", kind, leaver.name, "hold");
    await other.sees(({ ticks }) => ticks[leaver.name], lastTick);
  }
  await leaver.sees(({ held }) => held, 2 * others.length);
  await leaver.order("drain");
  for (const other of others) {
    expect(await other.order("request", leaver.name, "late"), other.name).toBe("no-responder");
    for (const use of ["answers", "works"]) await other.gives(find(use, "shared"), namesOf(others));
  }
  await leaver.view();
  await leaver.order("release");
  const done = `${leaver.name}: hold`;
  for (const other of others) expect(await other.order("finish"), other.name).toEqual([done, done]);
}

interface Version {
  readonly name: string;
  readonly library: string;
}

/** Peers and seeds in fixed slots, each with its own port and files, and the state that all peers must have. */
class Network {
  readonly #peers: Program[] = [];
  readonly #seeds: Program[] = [];
  readonly #ids: string[] = [];
  readonly #published: Record<string, number> = {};
  readonly #settings: Record<string, string> = {};
  readonly #room: Record<string, string> = {};
  #starts = 0;
  #round = 0;
  readonly folder: string;
  readonly peerPorts: readonly number[];
  readonly seedPorts: readonly number[];
  readonly secret: string;

  constructor(folder: string, peerPorts: readonly number[], seedPorts: readonly number[], secret: string) {
    this.folder = folder;
    this.peerPorts = peerPorts;
    this.seedPorts = seedPorts;
    this.secret = secret;
  }

  /** Starts a seed in a slot, replacing the one that runs there. */
  async startSeed(place: number, { name, library }: Version): Promise<void> {
    await this.#seeds[place]?.leave();
    const seed = new Program(library, `${name}-seed-${place}`);
    this.#seeds[place] = seed;
    await seed.order("seed", { listen: { host: "127.0.0.1", port: this.seedPorts[place] }, secret: this.secret });
  }

  /** Starts a peer in a slot, replacing the one that runs there. */
  async startPeer(place: number, version: Version): Promise<void> {
    if (this.#peers[place] !== undefined) await this.#stopPeer(this.#peers[place]);
    const contacts =
      this.seedPorts.length > 0
        ? { seeds: this.seedPorts.map(addressOf) }
        : { peers: this.peerPorts.filter((_port, other) => other !== place && this.#peers[other]).map(addressOf) };
    await this.#nextPhase(this.#peers.filter((_peer, other) => other !== place));
    this.#peers[place] = await this.#open(place, version, { ...contacts, hasCalls: true });
    const address = addressOf(this.peerPorts[place]!);
    for (const seed of this.#seeds) await seed.reaches(({ peers }) => peers.includes(address), true);
  }

  /** Each peer asks the others and changes both maps. Afterwards all know the same. */
  async work(): Promise<void> {
    await this.#nextPhase(this.#peers);
    const names = this.#peers.map(({ name }) => name).sort();
    for (const peer of this.#peers) await peer.reaches(({ peers }) => peers.toSorted(), names);
    await this.#mapsAgree();
    const round = ++this.#round;
    for (const [place, peer] of this.#peers.entries()) {
      const question = `round ${round} of ${peer.name}`;
      const answers = names.filter((name) => name !== peer.name).map((name) => `${name}: ${question}`);
      expect(await peer.order("ask", question, patienceMs)).toEqual({ answers, missing: [] });

      // Turns change with each round, so a peer overwrites and deletes what another one wrote.
      const turn = (place + round) % places.length;
      for (const key of [`kept ${round} ${turn}`, `replaced ${turn}`, `deleted ${round} ${turn}`]) {
        await peer.order("set", key, question);
        this.#settings[key] = question;
      }
      await peer.order("delete", `deleted ${round - 1} ${turn}`);
      delete this.#settings[`deleted ${round - 1} ${turn}`];
      for (const key of [`${peer.name} stays ${round}`, `${peer.name} changes`, `${peer.name} visits ${round}`]) {
        await peer.order("track", key, question);
        this.#room[key] = question;
      }
      await peer.order("untrack", `${peer.name} visits ${round - 1}`);
      delete this.#room[`${peer.name} visits ${round - 1}`];
    }
    await this.#mapsAgree();
    await this.#call(round);
  }

  /** Each peer calls each other one: on a topic that it has served from its start, and on a new one. */
  async #call(round: number): Promise<void> {
    for (const server of this.#peers) {
      const callers = this.#peers.filter((peer) => peer !== server);
      await expectServed(server.name, server, callers);
      await expectChangeKnown(`${server.name}-in-${round}`, server, callers);
      for (const use of uses) expect(await server.order(...find(use, "shared"))).toEqual(namesOf(this.#peers));
    }
  }

  /** Ends all programs, once each peer has all messages, also those from before its start. */
  async stop(): Promise<void> {
    for (const peer of this.#peers) {
      const lastTick = await peer.order("stopCalls");
      for (const other of this.#peers) await other.sees(({ ticks }) => ticks[peer.name], lastTick);
    }
    for (const peer of this.#peers) this.#published[peer.name] = await peer.order("stop");
    for (const peer of this.#peers) await peer.reaches(({ heard }) => heard, this.#published);
    for (const program of [...this.#peers, ...this.#seeds]) await program.leave();
  }

  /** A peer that is alone has the settings from its file only. It changes one, so that its version writes the file. */
  async openAlone(place: number, version: Version): Promise<void> {
    const peer = await this.#open(place, version, {});
    expect((await peer.view()).settings, peer.name).toEqual(this.#settings);
    await peer.order("set", peer.name, "alone");
    this.#settings[peer.name] = "alone";
    await peer.leave();
  }

  async #open(place: number, version: Version, options: object): Promise<Program> {
    const peer = new Program(version.library, `${version.name}-${this.#starts++}`);
    await peer.order("peer", {
      ...options,
      name: peer.name,
      file: join(this.folder, `${place}.map`),
      identity: join(this.folder, `${place}.pem`),
      listen: { host: "127.0.0.1", port: this.peerPorts[place] },
      secret: this.secret,
      // Starting processes compete for the CPU. The timeouts of `wan` are long enough for a busy machine.
      preset: "wan",
    });
    const { id } = await peer.view();
    this.#ids[place] ??= id;
    expect(id).toBe(this.#ids[place]);
    return peer;
  }

  async #nextPhase(peers: readonly Program[]): Promise<void> {
    for (const peer of peers) await peer.order("nextPhase");
  }

  async #stopPeer(peer: Program): Promise<void> {
    await this.#nextPhase(this.#peers);
    this.#published[peer.name] = await peer.order("stop");
    await drain(
      peer,
      this.#peers.filter((other) => other !== peer),
    );
    await peer.leave();
    for (const key of Object.keys(this.#room)) if (key.startsWith(`${peer.name} `)) delete this.#room[key];
  }

  async #mapsAgree(): Promise<void> {
    const wanted = { settings: this.#settings, room: this.#room };
    for (const peer of this.#peers) await peer.reaches(({ settings, room }) => ({ settings, room }), wanted);
  }
}

const current: Version = { name: "new", library: resolve("lib/index.js") };
const built = async (): Promise<Version> => ({
  name: "old",
  library: await buildRelease(lastRelease, tempFolder()),
});

/** Replaces each process of the last release with today's, and then goes back. All features are used after each step. */
export async function upgradeAndRollBack({ hasSeeds }: { hasSeeds: boolean }): Promise<void> {
  const released = await built();
  const seeds = hasSeeds ? [0, 1] : [];
  const ports = await freePorts(places.length + seeds.length);
  const network = new Network(tempFolder(), ports.splice(0, places.length), ports, createSecret());
  for (const place of seeds) await network.startSeed(place, released);
  for (const place of places) await network.startPeer(place, released);
  await network.work();
  for (const version of [current, released]) {
    for (const place of places) {
      await network.startPeer(place, version);
      await network.work();
      if (place < seeds.length) await network.startSeed(place, version);
    }
  }
  await network.stop();
  for (const version of [current, released]) await network.openAlone(0, version);
}

/** A map that is larger than a link's queue goes from a peer of the last release to one of today, and back. */
export async function handOverLargeMap(): Promise<void> {
  const released = await built();
  const ports = await freePorts(3);
  const secret = createSecret();
  const start = async (place: number, { name, library }: Version) => {
    const program = new Program(library, `${name}-${place}`);
    const listen = { host: "127.0.0.1", port: ports[place] };
    const peers = ports.slice(0, place).map(addressOf);
    await program.order("peer", { name: program.name, listen, peers, secret, preset: "wan" });
    return program;
  };
  const old = await start(0, released);
  await old.order("fill", 1_500);
  const upgraded = await start(1, current);
  expect(await upgraded.order("count")).toBe(1_500);
  await old.leave();
  const back = await start(2, released);
  await expect.poll(() => back.order("count")).toBe(1_500);
}
