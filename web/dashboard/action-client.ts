import type {
  ActionName,
  AddedJobAnswer,
  AddedPeersAnswer,
  AddJobRequest,
  ChangedJobsAnswer,
  DeletedQueueAnswer,
  DoneAnswer,
  JobAnswer,
  PublishedAnswer,
  PurgedJobsAnswer,
  RetriedJobsAnswer,
} from "../../src/operate/http/schemas.ts";
import { type Endpoint, RequestError } from "./endpoint.ts";
import { printableText } from "./escapes.ts";
import { counted, sentence } from "./format.ts";
import { restButtons } from "./guarded-button.tsx";
import { noteAction } from "./queues/job-fate.ts";
import { ending, type Note, selected, showNote } from "./state.ts";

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

const jobWords: Readonly<Record<JobAction, { done(jobs: string): string; participle: string; none: string }>> = {
  retry: {
    done: (jobs) => `Retried ${jobs}.`,
    participle: "retried",
    none: "Nothing was retried: no such job is failed or doubtful any more.",
  },
  promote: {
    done: (jobs) => `Moved ${jobs} to the front.`,
    participle: "moved",
    none: "This job has already started, or was removed.",
  },
  remove: {
    done: (jobs) => `Removed ${jobs}.`,
    participle: "removed",
    none: "This job has already run, or was removed.",
  },
};

/** The timeout of actions on all jobs of a queue. The endpoint applies a shorter one to each page of jobs. */
const wholeQueueMs = 600_000;

/** Removing a job fires its signal, but nothing can stop a handler from outside. */
export const handlerGoesOn = "Its handler goes on, unless it heeds the job’s signal.";

/** What a response means. `isVoid`: the action has done nothing, and its form must keep the input. */
type Verdict = string | { readonly tone: Note["tone"]; readonly text: string; readonly isVoid?: boolean };

/** One request, and the words for its outcomes. */
interface Action<Answer> {
  readonly path: string;
  readonly body: object;
  /** What to say if the outcome is unknown. */
  readonly doubt: string;
  readonly describe: (answer: Answer) => Verdict;
  /** What to say instead of the endpoint's message, by error code. */
  readonly refusals?: Readonly<Record<string, string>>;
  readonly timeoutMs?: number;
}

/** Sends actions to the endpoint, and shows a note with the result. Each resolves to whether it is known to have worked. */
export class ActionClient {
  readonly #endpoint: Endpoint;
  readonly #onEnd: () => void;

  /** @param onEnd - called after each action. Even a refusal may show that the page is out of date */
  constructor(endpoint: Endpoint, onEnd: () => void) {
    this.#endpoint = endpoint;
    this.#onEnd = onEnd;
  }

  /** Publishes a message. `peer` chooses the publisher in a network. A classic one needs no topic. */
  async publish(topic: string | undefined, text: string, peer: string | undefined): Promise<boolean> {
    return this.#attempt({
      path: "publish",
      body: { topic, text, peer },
      doubt: "The message may have been published",
      describe({ neighbors, peer: by }: PublishedAnswer) {
        const who = by === null ? "Published" : `${by} has published it`;
        return neighbors === 0
          ? `${who}, but there is no neighbor to send it to.`
          : `${who}, to ${counted(neighbors, "neighbor")} first.`;
      },
    });
  }

  async addPeers(count: number): Promise<boolean> {
    const describe = ({ peers }: AddedPeersAnswer) => `${peers.join(", ")} started.`;
    return this.#attempt({ path: "peers", body: { count }, doubt: "A peer may have been started", describe });
  }

  async peer(action: PeerAction, name: string): Promise<boolean> {
    const isEnd = action === "kill" || action === "leave";
    if (isEnd) ending.value = new Set([...ending.value, name]);
    const hasWorked = await this.#attempt({
      path: `peers/${encodeURIComponent(name)}/${action}`,
      body: {},
      doubt: `The action on ${name} may have taken effect`,
      describe: ({ done: isDone }: DoneAnswer) =>
        isDone ? `${name} ${done[action]}.` : `${name}: there was nothing to do.`,
    });
    if (isEnd && !hasWorked) ending.value = new Set([...ending.value].filter((one) => one !== name));
    return hasWorked;
  }

  async cut(a: string, b: string): Promise<boolean> {
    const describe = ({ done: isDone }: DoneAnswer) =>
      isDone ? `The path between ${a} and ${b} is cut.` : `This path was already cut.`;
    return this.#attempt({ path: "links/cut", body: { a, b }, doubt: "The path may have been cut", describe });
  }

  /** Cuts these peers and seeds off from all others. */
  async partition(group: readonly string[]): Promise<boolean> {
    if (group.length === 0) {
      showNote("bad", "A partition needs at least two peers.");
      return false;
    }
    return this.#attempt({
      path: "partition",
      body: { groups: [group] },
      doubt: "The network may have been partitioned",
      describe: () => "The network is partitioned.",
    });
  }

  async heal(): Promise<boolean> {
    const describe = ({ done: isDone }: DoneAnswer) => (isDone ? "All paths are restored." : "No path was cut.");
    return this.#attempt({ path: "heal", body: {}, doubt: "The paths may have been restored", describe });
  }

  async queue(action: "pause" | "resume", queue: string): Promise<boolean> {
    return this.#attempt({
      path: `queues/${action}`,
      body: { queue },
      doubt: `The queue may have been ${action}d`,
      describe: () => `${action === "pause" ? "Paused" : "Resumed"} ${printableText(queue)}.`,
    });
  }

  async jobs(action: JobAction, queue: string, jobs: readonly JobAnswer[]): Promise<boolean> {
    const words = jobWords[action];
    return this.#attempt({
      path: `queues/${action}`,
      body: { queue, ids: jobs.map(({ id }) => id) },
      doubt: `The ${jobs.length === 1 ? "job" : "jobs"} may have been ${words.participle}`,
      describe({ changed, missing, running }: ChangedJobsAnswer): Verdict {
        for (const job of jobs) if (!missing.includes(job.id)) noteAction(queue, job, action);
        if (changed === 0) return { tone: "open", text: words.none };
        if (running !== undefined) return { tone: "open", text: `Removed a running job. ${handlerGoesOn}` };
        return words.done(counted(changed, "job"));
      },
    });
  }

  async addJob(request: AddJobRequest): Promise<boolean> {
    const key = printableText(request.key ?? "");
    return this.#attempt({
      path: "queues/add",
      body: request,
      doubt: "The job may have been added",
      describe: ({ id, isDuplicate }: AddedJobAnswer): Verdict =>
        isDuplicate
          ? { tone: "bad", text: `Nothing was added: the key “${key}” is taken by the job ${id}.`, isVoid: true }
          : `Added the job ${id}.`,
    });
  }

  /** @param ifSha256 - that of the payload which the user has agreed to replace */
  async updateJob(queue: string, job: string, text: string, ifSha256: string | undefined): Promise<boolean> {
    return this.#attempt({
      path: "queues/update",
      body: { queue, job, text, ifSha256 },
      doubt: "The payload may have been saved",
      describe: () => "Saved the payload for the next attempt.",
      refusals: {
        "no-job": "This job has already run, or was removed.",
        changed: "Nothing was saved, because somebody has just changed this payload. Save again to see their version.",
      },
    });
  }

  async schedule(action: "run" | "remove", queue: string, schedule: string): Promise<boolean> {
    return this.#attempt({
      path: `queues/schedules/${action}`,
      body: { queue, schedule },
      doubt: action === "run" ? "A run may have been added" : "The schedule may have been removed",
      describe: () => `${action === "run" ? "Added a run of" : "Removed the schedule"} ${printableText(schedule)}.`,
    });
  }

  async purge(queue: string, state: JobAnswer["state"]): Promise<boolean> {
    return this.#attempt({
      path: "queues/purge",
      body: { queue, state },
      doubt: "Some or all of the jobs may have been removed",
      describe: ({ removed }: PurgedJobsAnswer) => `Removed ${counted(removed, "job")}.${purgeRemark(state)}`,
      timeoutMs: wholeQueueMs,
    });
  }

  async retryAll(queue: string): Promise<boolean> {
    return this.#attempt({
      path: "queues/retry-all",
      body: { queue },
      doubt: "Some or all of the jobs may have been retried",
      describe: ({ changed }: RetriedJobsAnswer) => jobWords.retry.done(counted(changed, "job")),
      timeoutMs: wholeQueueMs,
    });
  }

  async deleteQueue(queue: string): Promise<boolean> {
    const name = printableText(queue);
    return this.#attempt({
      path: "queues/delete",
      body: { queue, confirm: queue },
      doubt: "The queue or some of its jobs may have been deleted",
      describe: ({ isGone }: DeletedQueueAnswer) =>
        isGone
          ? `Deleted ${name}.`
          : `Emptied ${name}. It stays listed while a process has it open, or a replica is down.`,
      timeoutMs: wholeQueueMs,
    });
  }

  async #attempt<Answer>({ path, body, doubt, describe, refusals, timeoutMs }: Action<Answer>): Promise<boolean> {
    restButtons();
    try {
      const verdict = describe(await this.#endpoint.act<Answer>(path, body, timeoutMs));
      if (typeof verdict === "string") showNote("good", verdict);
      else showNote(verdict.tone, verdict.text);
      return typeof verdict === "string" || !verdict.isVoid;
    } catch (error) {
      const reason = printableText(error instanceof Error ? error.message : String(error));
      if (error instanceof RequestError && !error.isInDoubt)
        showNote("bad", refusals?.[error.code] ?? sentence(reason));
      else
        showNote("open", `${sentence(`${doubt}, but that is not confirmed: ${reason}`)} Check before you try again.`);
      return false;
    } finally {
      restButtons();
      this.#onEnd();
    }
  }
}

/** What a purge of this state leaves as it is. It begins with a space, or is empty. */
export function purgeRemark(state: JobAnswer["state"]): string {
  if (state === "running") return " Their handlers go on, unless they heed the jobs’ signals.";
  return state === "waiting" || state === "delayed" ? " The next runs of schedules are kept." : "";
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
