/** The last write of each key of `cacheable`. Messages come late after a split, and must not replace newer values. */
import type { MessageHeaders, ReceivedMessage } from "../../../index.ts";

/** Number of keys that are remembered. The one that was written longest ago is forgotten first. */
const keysMax = 100_000;
/** The topics of `cacheable`. The capture group is the cache's namespace. */
const cacheTopic = /^(.*)cache:(?:set|delete)$/s;

/** Whether a cache reads its deletions from this topic. */
export function isDeletionTopic(topic: string): boolean {
  return topic.endsWith("cache:delete");
}

/** Orders writes by their time, and then by their writer, so that all caches keep the same value. */
export class CacheWrites {
  /** The last write of each key, indexed by `[namespace, key]` as JSON. */
  readonly #last = new Map<string, { readonly at: number; readonly by: string }>();

  /** Records a local write, and returns its headers. It is ordered after all known writes, even with clock skew. */
  stamp(topic: string, data: unknown, by: string): MessageHeaders | undefined {
    const name = nameOf(topic, data);
    if (name === undefined) return undefined;
    const at = Math.max(Date.now(), (this.#last.get(name)?.at ?? 0) + 1);
    this.#note(name, at, by);
    return { "written-at": `${at}` };
  }

  /** Notes a received write. Returns false if another process has made a later one. */
  accept(topic: string, data: unknown, { headers, publishedAt, origin }: ReceivedMessage): boolean {
    const name = nameOf(topic, data);
    if (name === undefined) return true;
    // A message that was published without the adapter has no header.
    const at = Number(headers["written-at"]) || publishedAt;
    const last = this.#last.get(name);
    if (last !== undefined && (at < last.at || (at === last.at && origin < last.by))) return origin === last.by;
    this.#note(name, at, origin);
    return true;
  }

  /** The known keys of the cache that reads its deletions from this topic. */
  *keysDeletedBy(topic: string): Iterable<string> {
    for (const name of [...this.#last.keys()]) {
      const [namespace, key] = JSON.parse(name) as [string, string];
      if (topic === `${namespace}cache:delete`) yield key;
    }
  }

  #note(name: string, at: number, by: string): void {
    this.#last.delete(name);
    this.#last.set(name, { at, by });
    if (this.#last.size < 1.1 * keysMax) return;
    // Evict in batches, because finding the first key of a Map gets slower with each deletion.
    for (const oldest of [...this.#last.keys()].slice(0, -keysMax)) this.#last.delete(oldest);
  }
}

function nameOf(topic: string, data: unknown): string | undefined {
  const namespace = cacheTopic.exec(topic)?.[1];
  const { key } = Object(data) as { readonly key?: unknown };
  return namespace === undefined || typeof key !== "string" ? undefined : JSON.stringify([namespace, key]);
}
