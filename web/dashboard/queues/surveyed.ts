/** Follows the status of all queues, or of all stores, for every view that shows some of it. */
import { computed, type Signal, signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import type { PeerRef, QueueAnswer, ReplicationAnswer } from "../../../src/operate/http/schemas.ts";
import { isEnded, statusOf } from "../../graph/picture.ts";
import type { Endpoint } from "../endpoint.ts";
import { counted, formatNumber } from "../format.ts";
import { Poller } from "../poller.ts";
import { connection, directory, ending, network } from "../state.ts";

const pace = { soonMs: 0, restMs: 2_200 };

/** One queue or store. */
export type Surveyed<Status = ReplicationAnswer> = Omit<QueueAnswer, "status"> & { readonly status: Status | null };

/** A lasting trouble, with what has it. */
export type NamedTrouble = QueueAnswer["troubles"][number] & {
  readonly name: string;
  readonly kind: "queue" | "store";
  /** See {@link deploymentOf}. */
  readonly deployment: string | undefined;
};

/** The state of one kind of survey. */
export class Survey<Status extends ReplicationAnswer> {
  readonly #kind: "queue" | "store";
  /** The latest response. */
  readonly answer = signal<{ readonly total: number; readonly all: readonly Surveyed<Status>[] } | undefined>(
    undefined,
  );
  /** Why the latest request failed. */
  readonly failure = signal<string | undefined>(undefined);
  /** Whether the statuses are current. Otherwise any leader may have died since. */
  readonly isCurrent = computed(() => connection.value.type === "live" && this.failure.value === undefined);
  /** Events report a death sooner than the next reading, so the status of a dead leader is dropped here. */
  readonly all = computed(() =>
    (this.answer.value?.all ?? []).map((one): Surveyed<Status> => {
      const leader = one.status && leaderOf(one.status);
      return leader && hasEnded(leader) ? { ...one, status: null, error: "its leader has just stopped" } : one;
    }),
  );
  readonly troubles = computed((): NamedTrouble[] =>
    this.all.value.flatMap(({ name, status, troubles }) => {
      const deployment = status === null ? undefined : deploymentOf(status);
      return troubles.map((trouble) => ({ name, kind: this.#kind, deployment, ...trouble }));
    }),
  );

  constructor(kind: "queue" | "store") {
    this.#kind = kind;
  }

  /** Why a name is not in the list. */
  whyUnlisted(name: string): string {
    const kind = this.#kind;
    if (this.answer.value === undefined) return "Loading …";
    const { all, total } = this.answer.value;
    if (all.length === total || name < all.at(-1)!.name)
      return kind === "queue" ? "No running peer stores or processes this queue." : "No running peer keeps this store.";
    return `The dashboard shows the first ${formatNumber(all.length)} of ${counted(total, kind)}. For this one, use the command line.`;
  }

  async read(endpoint: Endpoint): Promise<void> {
    if (document.visibilityState !== "visible") return;
    const path = `${this.#kind}s` as const;
    try {
      const answer = await endpoint.readExact<{ total: number } & Record<typeof path, Surveyed<Status>[]>>(path);
      this.answer.value = { total: answer.total, all: answer[path] };
      this.failure.value = undefined;
    } catch (error) {
      this.failure.value = (error as Error).message;
    }
  }
}

/** Keeps a survey up to date while a component is shown, and reads it again when `changes` does. */
export function useSurvey<Status extends ReplicationAnswer>(
  survey: Survey<Status>,
  endpoint: Endpoint,
  changes?: Signal<number>,
): void {
  const isLive = connection.value.type === "live";
  useEffect(() => {
    const poller = new Poller(() => survey.read(endpoint), pace);
    if (isLive) poller.start();
    const stopFollowing = changes?.subscribe(() => poller.soon());
    return () => {
      stopFollowing?.();
      poller.stop();
    };
  }, [survey, endpoint, changes, isLive]);
  // A view that opens later must not begin with old numbers.
  useEffect(
    () => () => {
      survey.answer.value = undefined;
    },
    [survey],
  );
}

/** The peer that has sent a status. */
export function leaderOf({ replicas }: ReplicationAnswer): PeerRef | undefined {
  return replicas.find(({ role }) => role === "leader")?.peer;
}

/** Tells deployments apart, by the process that leads them. Undefined for a queue in memory, which has voters of its own. */
export function deploymentOf(status: ReplicationAnswer): string | undefined {
  return status.replicas.every(({ hasFile }) => hasFile) ? (leaderOf(status)?.id ?? undefined) : undefined;
}

/** A leader knows its replicas by id, but the panels and actions of `hearsay up` go by name. */
export function localNameOf({ id }: PeerRef): string | undefined {
  return network.value?.peers.find((peer) => peer.id === id)?.name;
}

function hasEnded({ id }: PeerRef): boolean {
  const local = network.value?.peers.find((peer) => peer.id === id);
  if (local === undefined) return directory.value?.endedIds.has(id) === true;
  return isEnded(statusOf(local)) || ending.value.has(local.name);
}
