/** Names the limit that decides the capacity of the queues in a process. */

/** The limit of the JavaScript heap, or the memory of the container. */
export type MemoryLimit = "heap" | "container";

/**
 * The setting that an operator must raise to get more capacity. If the container's memory is the limit, a larger heap
 * would not help.
 */
export function settingOf(limit: MemoryLimit | undefined): string {
  return limit === "container" ? "the container's memory limit" : "--max-old-space-size";
}
