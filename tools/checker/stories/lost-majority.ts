/**
 * Decides where a story's operator may recover a queue: only after the story has taken a majority of its directories for
 * good. That follows from the actions alone, so a build that chooses its voters badly gets no recovery.
 *
 * It happens in a deployment of one or two directories, which includes one whose third has been missing for ten minutes.
 * One of two that stops gracefully passes its vote to the other. Any other directory that ends there is needed again.
 *
 * It also happens if the last directory to end has a throwaway disk. Services without names share their voters, so one
 * that stops last has got the votes of the other.
 */
import type { Action, Service, Story } from "./story.ts";

const absenceMs = 600_000;

/** Whether a queue needs a directory that does not run after these actions. */
export function hasLostMajority(story: Story, actions: readonly Action[], queue: string): boolean {
  const directories = new Directories(candidatesFor(story, queue));
  let isFounded = story.services.some(({ queues, isLazy }) => !isLazy && queues.includes(queue));
  for (const action of actions) {
    if (!("queue" in action)) directories.apply(action);
    else if (action.queue === queue) {
      if (!isFounded) directories.forgetThird();
      isFounded = true;
      if (action.do === "check") directories.confirm();
    }
  }
  return directories.lacksNeeded;
}

/** The services whose directories may vote in a queue. Of named services, that is the first to open it. */
function candidatesFor({ services }: Story, queue: string): Service[] {
  const stores = services.filter(({ storage }) => storage === "directory");
  const home = stores.find(({ queues }) => queues.includes(queue));
  return stores.filter((service) => !service.isNamed || service === home);
}

/** Follows the directories that run. It counts only the story's waits, so it never overstates an absence. */
class Directories {
  readonly #services: readonly Service[];
  readonly #processes = new Map<string, { readonly machine: string; readonly service: Service }>();
  /** For how long a third directory has been missing. Infinite if three have never run. */
  #missingMs = Number.POSITIVE_INFINITY;
  #needed: readonly string[] = [];

  constructor(services: readonly Service[]) {
    this.#services = services;
  }

  get lacksNeeded(): boolean {
    return this.#needed.some((machine) => !this.#running.includes(machine));
  }

  /** The queue has worked, so it needs no directory that has ended. */
  confirm(): void {
    this.#needed = [];
  }

  /** The queue is created now, and knows nothing of a directory that has ended. */
  forgetThird(): void {
    if (this.#running.length < 3) this.#missingMs = Number.POSITIVE_INFINITY;
  }

  apply(action: Action): void {
    if (action.do === "wait" && this.#running.length < 3) this.#missingMs += action.forMs;
    if (action.do === "stop" || action.do === "kill") this.#end(action.processes, action.do === "stop");
    if (action.do !== "start") return;
    const service = this.#services.find(({ name }) => name === action.service);
    if (service !== undefined) this.#processes.set(action.process, { machine: action.machine, service });
    if (this.#running.length > 2) this.#missingMs = 0;
  }

  get #running(): string[] {
    return [...new Set([...this.#processes.values()].map(({ machine }) => machine))];
  }

  #end(processes: readonly string[], isGraceful: boolean): void {
    const before = this.#running;
    // Without a drain, only a machine's sole process offers its votes, because it can't know that the others end too.
    const passesVote = processes.every((process) => {
      const { machine, service } = this.#processes.get(process) ?? {};
      const onMachine = [...this.#processes.values()].filter((one) => one.machine === machine);
      return isGraceful && (service?.shutdown !== "exit" || onMachine.length === 1);
    });
    const isThrownAway = processes.some((process) => this.#processes.get(process)?.service.hasLastingDisks === false);
    for (const process of processes) this.#processes.delete(process);
    const after = this.#running;
    if (isThrownAway && after.length === 0) this.#needed = [...this.#needed, ...before];
    if (this.#missingMs < absenceMs || (passesVote && after.length > 0)) return;
    this.#needed = [...this.#needed, ...before.filter((machine) => !after.includes(machine))];
  }
}
