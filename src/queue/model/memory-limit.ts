/** Names the limit that decides the capacity of the queues in a process. */

/** The limit of the JavaScript heap, or the memory of the container. */
export type MemoryLimit = "heap" | "container";

/** What an operator must raise. Where the container decides, a larger heap would add no capacity. */
export function settingOf(limit: MemoryLimit | undefined): string {
  return limit === "container" ? "the container's memory limit" : "--max-old-space-size";
}
