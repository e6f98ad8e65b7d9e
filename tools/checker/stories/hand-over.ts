/**
 * The one fault that a build may have where its predecessor has none.
 *
 * Once one of three voters has been missing for ten minutes, a second one that drains passes its vote to the last. That
 * keeps a deployment of two machines running. The price is that the queue then needs the last voter's disk, and the
 * other two can't continue without it.
 */
import type { Action, Fault, Service, Story } from "./story.js";

const absenceMs = 600_000;

/** Whether the story has made such a hand-over and lost its last voter, and a call has failed with that explanation. */
export function isPriceOfHandOver(story: Story, { chapter, action, kind, message }: Fault): boolean {
  if (kind !== "rejection" || !message.includes("stopped last")) return false;
  const chapters = story.chapters.slice(0, chapter + 1).map(({ actions }) => actions);
  const failed = chapters.at(-1)![action]!;
  if (failed.do !== "check") return false;
  const directories = new Directories(candidatesFor(story, failed.queue));
  for (const earlier of [...chapters.slice(0, -1).flat(), ...chapters.at(-1)!.slice(0, action)]) {
    // A queue that works with several directories no longer depends on one.
    if (earlier.do === "check" && earlier.queue === failed.queue) directories.confirm();
    else directories.apply(earlier);
  }
  return directories.lacksLastVoter;
}

/** The services whose directories may vote in a queue. */
function candidatesFor({ services }: Story, queue: string): Service[] {
  return services.filter(
    ({ storage, isNamed, queues }) => storage === "directory" && (!isNamed || queues.includes(queue)),
  );
}

/** Follows the directories that run. It counts only the story's waits, so it never overstates an absence. */
class Directories {
  readonly #services: readonly Service[];
  readonly #processes = new Map<string, { readonly machine: string; readonly service: Service }>();
  /** For how long a third directory has been missing. Undefined while three run, or if three never have. */
  #missingMs: number | undefined;
  /** Who got the votes. If the last two drain at the same time, it can be either. */
  #lastVoters: readonly string[] = [];

  constructor(services: readonly Service[]) {
    this.#services = services;
  }

  get lacksLastVoter(): boolean {
    return this.#lastVoters.some((machine) => !this.#running.includes(machine));
  }

  confirm(): void {
    if (this.#running.length > 1) this.#lastVoters = [];
  }

  apply(action: Action): void {
    if (action.do === "wait" && this.#missingMs !== undefined) this.#missingMs += action.forMs;
    if (action.do === "stop" || action.do === "kill") this.#end(action.processes, action.do === "stop");
    if (action.do !== "start") return;
    const service = this.#services.find(({ name }) => name === action.service);
    if (service !== undefined) this.#processes.set(action.process, { machine: action.machine, service });
    if (this.#running.length > 2) this.#missingMs = undefined;
  }

  get #running(): string[] {
    return [...new Set([...this.#processes.values()].map(({ machine }) => machine))];
  }

  #end(processes: readonly string[], isGraceful: boolean): void {
    const before = this.#running;
    const drains = isGraceful && processes.some((one) => this.#processes.get(one)?.service.shutdown === "drain");
    for (const process of processes) this.#processes.delete(process);
    const after = this.#running;
    if (before.length > 2 && after.length <= 2) this.#missingMs = 0;
    const endsMajority = before.length === 2 && after.length < 2 && (this.#missingMs ?? 0) >= absenceMs;
    if (drains && endsMajority && this.#lastVoters.length === 0) this.#lastVoters = after.length > 0 ? after : before;
  }
}
