import type {
  ActionName,
  AddedJobAnswer,
  AddedPeersAnswer,
  AddJobRequest,
  ChangedJobsAnswer,
  DeletedQueueAnswer,
  DoneAnswer,
  JobAnswer,
  PartitionRequest,
  PublishedAnswer,
  PurgedJobsAnswer,
  RetriedJobsAnswer,
} from "../../src/http/schemas.js";
import type { Endpoint } from "./endpoint.js";
import { printableText } from "./escapes.js";
import { counted } from "./format.js";
import { ending, selected, showNote } from "./state.js";

/** The actions on one peer. */
export type PeerAction = Extract<ActionName, "kill" | "freeze" | "thaw" | "leave">;

const done: Readonly<Record<PeerAction, string>> = {
  kill: "was killed without a graceful shutdown",
  freeze: "is frozen",
  thaw: "has resumed",
  leave: "leaves the network",
};

/** The actions on some jobs. */
export type JobAction = "retry" | "promote" | "remove";

const jobWords: Readonly<Record<JobAction, { done(jobs: string): string; none: string }>> = {
  retry: { done: (jobs) => `Retried ${jobs}.`, none: "Already retried or removed." },
  promote: { done: (jobs) => `Moved ${jobs} to the front.`, none: "Already started or removed." },
  remove: { done: (jobs) => `Removed ${jobs}.`, none: "Already completed or removed." },
};

/** The timeout of actions on all jobs of a queue. The endpoint applies a shorter one to each page of jobs. */
const wholeQueueMs = 600_000;

/** Sends actions to the endpoint, and shows a note with the result. Each resolves to whether it worked. */
export class ActionClient {
  readonly #endpoint: Endpoint;
  readonly #onSuccess: () => void;

  /** @param onSuccess - called after each successful action */
  constructor(endpoint: Endpoint, onSuccess: () => void) {
    this.#endpoint = endpoint;
    this.#onSuccess = onSuccess;
  }

  /** Publishes a message. `peer` chooses the publisher in a network. A classic one needs no topic. */
  async publish(topic: string | undefined, text: string, peer: string | undefined): Promise<boolean> {
    const body = { topic, text, ...(peer === undefined ? {} : { peer }) };
    return this.#attempt("publish", body, ({ neighbors, peer: by }: PublishedAnswer) => {
      const who = by === null ? "Published" : `${by} has published it`;
      return neighbors === 0
        ? `${who}, but there is no neighbor to send it to.`
        : `${who}, to ${counted(neighbors, "neighbor")} first.`;
    });
  }

  async addPeers(count: number): Promise<boolean> {
    return this.#attempt("peers", { count }, ({ peers }: AddedPeersAnswer) => `${peers.join(", ")} started.`);
  }

  async peer(action: PeerAction, name: string): Promise<boolean> {
    const isEnd = action === "kill" || action === "leave";
    if (isEnd) ending.value = new Set([...ending.value, name]);
    const path = `peers/${encodeURIComponent(name)}/${action}`;
    const hasWorked = await this.#attempt(path, {}, ({ done: isDone }: DoneAnswer) =>
      isDone ? `${name} ${done[action]}.` : `${name}: there was nothing to do.`,
    );
    if (isEnd && !hasWorked) ending.value = new Set([...ending.value].filter((one) => one !== name));
    return hasWorked;
  }

  async cut(a: string, b: string): Promise<boolean> {
    return this.#attempt("links/cut", { a, b }, ({ done: isDone }: DoneAnswer) =>
      isDone ? `The path between ${a} and ${b} is cut.` : `This path was already cut.`,
    );
  }

  async partition(request: PartitionRequest): Promise<boolean> {
    return this.#attempt("partition", request, () => "The network is partitioned.");
  }

  async heal(): Promise<boolean> {
    return this.#attempt("heal", {}, ({ done: isDone }: DoneAnswer) =>
      isDone ? "All paths are restored." : "No path was cut.",
    );
  }

  async queue(action: "pause" | "resume", queue: string): Promise<boolean> {
    const verb = action === "pause" ? "Paused" : "Resumed";
    return this.#attempt(`queues/${action}`, { queue }, () => `${verb} ${printableText(queue)}.`);
  }

  async jobs(action: JobAction, queue: string, ids: readonly string[]): Promise<boolean> {
    return this.#attempt(`queues/${action}`, { queue, ids }, ({ changed }: ChangedJobsAnswer) =>
      changed === 0 ? jobWords[action].none : jobWords[action].done(counted(changed, "job")),
    );
  }

  async addJob(request: AddJobRequest): Promise<boolean> {
    const mayBeKnown = request.key === undefined ? "" : ", unless its key was taken";
    return this.#attempt("queues/add", request, ({ id }: AddedJobAnswer) => `Added the job ${id}${mayBeKnown}.`);
  }

  async updateJob(queue: string, job: string, text: string): Promise<boolean> {
    return this.#attempt("queues/update", { queue, job, text }, () => "Saved the payload for the next attempt.");
  }

  async schedule(action: "run" | "remove", queue: string, schedule: string): Promise<boolean> {
    const verb = action === "run" ? "Added a run of" : "Removed the schedule";
    return this.#attempt(
      `queues/schedules/${action}`,
      { queue, schedule },
      () => `${verb} ${printableText(schedule)}.`,
    );
  }

  async purge(queue: string, state: JobAnswer["state"]): Promise<boolean> {
    const spared = state === "waiting" || state === "delayed" ? " The next runs of schedules are kept." : "";
    return this.#attempt(
      "queues/purge",
      { queue, state },
      ({ removed }: PurgedJobsAnswer) => `Removed ${counted(removed, "job")}.${spared}`,
      wholeQueueMs,
    );
  }

  async retryAll(queue: string): Promise<boolean> {
    return this.#attempt(
      "queues/retry-all",
      { queue },
      ({ changed }: RetriedJobsAnswer) => jobWords.retry.done(counted(changed, "job")),
      wholeQueueMs,
    );
  }

  async deleteQueue(queue: string): Promise<boolean> {
    const name = printableText(queue);
    const describe = ({ isGone }: DeletedQueueAnswer): string =>
      isGone
        ? `Deleted ${name}.`
        : `Emptied ${name}. It stays listed while a process has it open, or a replica is down.`;
    return this.#attempt("queues/delete", { queue, confirm: queue }, describe, wholeQueueMs);
  }

  async #attempt<Answer>(
    path: string,
    body: object,
    describe: (answer: Answer) => string,
    timeoutMs?: number,
  ): Promise<boolean> {
    try {
      showNote("good", describe(await this.#endpoint.act<Answer>(path, body, timeoutMs)));
      this.#onSuccess();
      return true;
    } catch (error) {
      showNote("bad", error instanceof Error ? sentence(printableText(error.message)) : String(error));
      return false;
    }
  }
}

/** The element that had the focus when the panel was opened. */
let opener: Element | null = null;

/** Opens the panel of a peer or seed, and moves the focus there. Undefined closes it, and moves the focus back. */
export function open(key: string | undefined): void {
  const before = document.activeElement;
  if (key !== undefined && before?.closest(".panel") === null) opener = before;
  selected.value = key;
  // Only an element that is already on the page can get the focus.
  requestAnimationFrame(() => {
    const place = key === undefined ? opener : document.querySelector(".panel h2");
    if (place instanceof HTMLElement) place.focus();
  });
}

function sentence(text: string): string {
  const whole = text.charAt(0).toUpperCase() + text.slice(1);
  return /[.!?]$/.test(whole) ? whole : `${whole}.`;
}
