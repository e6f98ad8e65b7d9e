/** Maps views to URL fragments, which work under any path and behind any proxy. */

/** Parts of the page, with their names in a URL. Narrow screens show one at a time. */
const paths = {
  wall: "incidents",
  graph: "overlay",
  topics: "topics",
  queues: "queues",
  stores: "stores",
  messages: "messages",
  directory: "directory",
  seeds: "seeds",
  timeline: "timeline",
  values: "maps",
  actions: "actions",
} as const;

/** The tabs in the middle, on wide screens. */
export const stages = ["wall", "graph", "topics", "queues", "stores"] as const;
/** The tabs at the bottom, on wide screens. */
export const docks = ["directory", "seeds", "timeline", "values"] as const;
/** What the page of a queue can list. */
export const listings = ["waiting", "delayed", "running", "completed", "failed", "doubtful", "schedules"] as const;

/** The counts by which the list of all queues can be sorted. */
export const sortings = ["waiting", "delayed", "running", "failed"] as const;

/** A part of the page. */
export type View = keyof typeof paths;
/** One of {@link listings}. */
export type Listing = (typeof listings)[number];

/** The location within the Queues tab. Without a queue, the tab lists all queues. */
export interface QueuePlace {
  /** The count that sorts the list of queues, in descending order. Default: by name. */
  readonly sort?: (typeof sortings)[number] | undefined;
  readonly queue?: string | undefined;
  readonly list?: Listing | undefined;
  /** Counted from 1. */
  readonly page?: number | undefined;
  /** The time that the chart covers. Default: five minutes. */
  readonly range?: "1h" | undefined;
  /** A key or ID. That job is shown instead of the queue. */
  readonly job?: string | undefined;
}

/** The location within the Stores tab. Without a store, the tab lists all stores. */
export interface StorePlace {
  readonly store?: string | undefined;
  /** Only keys that begin with it are listed. */
  readonly prefix?: string | undefined;
}

/** The view state that a URL encodes. */
export interface Place {
  readonly view: View;
  readonly stage: (typeof stages)[number];
  readonly dock: (typeof docks)[number];
  /** The key of the peer or seed whose panel is open. */
  readonly peer: string | undefined;
  /** The topic whose messages are listed. Default: all. */
  readonly topic?: string | undefined;
  readonly inQueues: QueuePlace;
  readonly inStores?: StorePlace | undefined;
}

/** The fragment for a place, such as `#/queues?queue=mail&list=failed`. Values that the view implies are omitted. */
export function fragmentOf({ view, stage, dock, peer, topic, inQueues, inStores }: Place): string {
  const { sort, queue, list, page, range, job } = stage === "queues" ? inQueues : ({} as QueuePlace);
  const values = {
    stage: stage === (stages.find((one) => one === view) ?? "wall") ? undefined : paths[stage],
    dock: dock === (docks.find((one) => one === view) ?? "directory") ? undefined : paths[dock],
    sort,
    queue,
    list,
    page: page === 1 ? undefined : page,
    range,
    job,
    ...(stage === "stores" && inStores),
    peer,
    topic,
  };
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(values)) if (value !== undefined) query.set(name, String(value));
  return `#/${paths[view]}${query.size === 0 ? "" : `?${query}`}`;
}

/** The link to a place in the Queues tab. */
export function queueLink(inQueues: QueuePlace): string {
  return fragmentOf({ view: "queues", stage: "queues", dock: "directory", peer: undefined, inQueues });
}

/** The link to a place in the Stores tab. */
export function storeLink(inStores: StorePlace): string {
  return fragmentOf({ view: "stores", stage: "stores", dock: "directory", peer: undefined, inQueues: {}, inStores });
}

/** The reverse of {@link fragmentOf}. Undefined if it names no view. Values that make no sense are ignored. */
export function placeOf(fragment: string): Place | undefined {
  const [, path, rest] = /^#\/(\w+)(?:\?(.*))?$/.exec(fragment) ?? [];
  const view = (Object.keys(paths) as View[]).find((one) => paths[one] === path);
  if (view === undefined) return undefined;
  const query = new URLSearchParams(rest);
  const given = (name: string): string | undefined => query.get(name) || undefined;
  const tabOf = <Tab extends View>(tabs: readonly Tab[], name: string): Tab =>
    tabs.find((tab) => paths[tab] === given(name)) ?? tabs.find((tab) => tab === view) ?? tabs[0]!;
  const inQueues: QueuePlace = {
    sort: sortings.find((one) => one === given("sort")),
    queue: given("queue"),
    list: listings.find((one) => one === given("list")),
    page: /^[1-9]\d{0,8}$/.test(given("page") ?? "") ? Number(given("page")) : undefined,
    range: given("range") === "1h" ? "1h" : undefined,
    job: given("job"),
  };
  const inStores = given("store") === undefined ? undefined : { store: given("store"), prefix: given("prefix") };
  return {
    view,
    stage: tabOf(stages, "stage"),
    dock: tabOf(docks, "dock"),
    peer: given("peer"),
    topic: given("topic"),
    inQueues,
    inStores,
  };
}
