/** Plays a story on one build, until its end or its first fault. */
import { setImmediate } from "node:timers/promises";
import { StoryApp, type StoryLibrary, type World } from "./app.ts";
import { describeAction } from "./describe.ts";
import { hasLostMajority } from "./lost-majority.ts";
import type { Action, Ending, Fault, Program, Service, Story } from "./story.ts";

/** Far longer than every default timeout, so that a call which takes this long hangs. */
const hangMs = 200_000;
const jobsPerCheck = 3;

class WrongCount extends Error {
  readonly kind: Fault["kind"];

  constructor(queue: string, found: number, added: number) {
    super(`the queue ${queue} has ${found} of ${added} jobs`);
    this.kind = found < added ? "missing jobs" : "extra jobs";
  }
}

/** Plays the story in a test network of its own. */
export async function play(story: Story, library: StoryLibrary): Promise<Ending> {
  const { randomSeed } = story;
  const network = await library.createTestNetwork({ ...contactsOf(story), randomSeed, latencyMs: [1, 5] });
  const player = new Player(story, { library, network });
  const ending = { fault: await player.play(), recoveries: player.recoveries, log: [...player.log] };
  await player.close();
  return ending;
}

/**
 * How the machines find each other. With a seed, fewer than three directories would found no deployment. So those have
 * fixed addresses, and join through a peer that does nothing else.
 */
function contactsOf({ isOneMachine, services, chapters }: Story): { peers: number; seeds: number } {
  if (isOneMachine) return { peers: 0, seeds: 0 };
  const starts = chapters[0]!.actions.filter((action) => action.do === "start");
  const isSmall = ({ name, storage }: Service): boolean =>
    storage === "directory" &&
    new Set(starts.filter(({ service }) => service === name).map(({ machine }) => machine)).size < 3;
  return services.some(isSmall) ? { peers: 1, seeds: 0 } : { peers: 0, seeds: 1 };
}

class Player {
  readonly log: string[] = [];
  readonly recoveries: number[] = [];
  readonly #story: Story;
  readonly #world: World;
  readonly #startedAt: number;
  readonly #apps = new Map<string, StoryApp>();
  /** The name of each process that was ever started, by its address. */
  readonly #names = new Map<string, string>();
  readonly #added = new Map<string, number>();

  constructor(story: Story, world: World) {
    this.#story = story;
    this.#world = world;
    this.#startedAt = world.network.now;
  }

  async play(): Promise<Fault | undefined> {
    for (const [chapter, { title, actions }] of this.#story.chapters.entries()) {
      this.#note(`== ${title}`);
      for (const [index, action] of actions.entries()) {
        try {
          if (action.do === "stop" || action.do === "kill" || action.do === "check") this.#noteReplicas();
          this.#note(describeAction(action));
          if (action.do === "check") await this.#recoverIfLost(chapter, index, action.process, action.queue);
          await this.#perform(action);
          await setImmediate();
        } catch (error) {
          const { kind, message } = faultOf(error);
          this.#noteReplicas();
          this.#note(`${kind}: ${message}`);
          return { chapter, action: index, kind, message };
        }
      }
    }
    return undefined;
  }

  async close(): Promise<void> {
    for (const app of this.#apps.values()) app.kill();
    await this.#world.network.close();
  }

  async #perform(action: Action): Promise<void> {
    switch (action.do) {
      case "start":
        return await this.#start(action.process, action.service, action.machine, action.program);
      case "retire":
      case "reinstate":
        return void (await this.#until(Promise.all(action.processes.map((one) => this.#apps.get(one)![action.do]()))));
      case "stop":
      case "kill":
        await this.#until(Promise.all(action.processes.map((process) => this.#apps.get(process)![action.do]())));
        for (const process of action.processes) this.#apps.delete(process);
        return;
      case "wait":
        return await this.#world.network.advance(action.forMs);
      case "open":
        return void (await this.#until(this.#apps.get(action.process)!.open(action.queue)));
      case "check":
        return await this.#check(this.#apps.get(action.process)!, action.queue);
    }
  }

  async #start(process: string, serviceName: string, machine: string, program?: Program): Promise<void> {
    const service = this.#story.services.find(({ name }) => name === serviceName)!;
    const app = new StoryApp(this.#world, service, machine, program);
    this.#apps.set(process, app);
    this.#names.set(app.peer.address, process);
    for (const type of ["storage", "queue-trouble"] as const)
      app.peer.on(type, ({ message }) => this.#note(`  ${process} reports: ${message}`));
    if (program?.opensQueues ?? !service.isLazy)
      await this.#until(Promise.all(service.queues.map((queue) => app.open(queue))));
  }

  /** Recovers a queue if the story has taken its majority for good, and a read fails with that advice. */
  async #recoverIfLost(chapter: number, index: number, process: string, name: string): Promise<void> {
    const { chapters } = this.#story;
    const earlier = chapters.slice(0, chapter).flatMap(({ actions }) => actions);
    if (!hasLostMajority(this.#story, [...earlier, ...chapters[chapter]!.actions.slice(0, index)], name)) return;
    const app = this.#apps.get(process)!;
    try {
      await this.#until(app.open(name).then((queue) => queue.count()));
    } catch (error) {
      if (!String(error).includes("hearsay queue recover")) throw error;
      this.#note(`recover ${name} in ${process}`);
      this.recoveries.push(chapter);
      await this.#until(app.recover(name));
    }
  }

  async #check(app: StoryApp, name: string): Promise<void> {
    const queue = await this.#until(app.open(name));
    await this.#until(Promise.all(Array.from({ length: jobsPerCheck }, queue.add)));
    const added = (this.#added.get(name) ?? 0) + jobsPerCheck;
    this.#added.set(name, added);
    const found = await this.#until(queue.count());
    if (found !== added) throw new WrongCount(name, found, added);
  }

  #until<Value>(promise: Promise<Value>): Promise<Value> {
    return this.#world.network.until(promise, { limitMs: hangMs });
  }

  /** Notes what each process knows of its own replicas. That sends nothing, so it does not change the run. */
  #noteReplicas(): void {
    const byQueue = new Map<string, string[]>();
    for (const [process, { peer }] of this.#apps) {
      for (const { name, role, storedJobs, status } of this.#world.library.localQueues(peer)) {
        if (role === "client") continue;
        const voters = status?.voting?.voters.map(({ address }) => this.#names.get(address) ?? address);
        const text = `${process} ${role} with ${storedJobs} jobs${voters ? ` (voters: ${voters.join(", ")})` : ""}`;
        byQueue.set(name, [...(byQueue.get(name) ?? []), text]);
      }
    }
    for (const [name, replicas] of byQueue) this.#note(`  ${name}: ${replicas.join(", ")}`);
  }

  #note(text: string): void {
    this.log.push(`${((this.#world.network.now - this.#startedAt) / 1_000).toFixed(3).padStart(9)} s  ${text}`);
  }
}

function faultOf(error: unknown): Pick<Fault, "kind" | "message"> {
  if (error instanceof WrongCount) return error;
  const { code, message, stack } = Object(error);
  if (code === "out-of-time") return { kind: "hang", message: `no result within ${hangMs / 1_000} s` };
  return { kind: "rejection", message: code === undefined ? (stack ?? String(error)) : `${code}: ${message}` };
}
