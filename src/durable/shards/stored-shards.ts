/** The `open` behind `serve`: a shard is the set of its keys that are in use. */
import { isBacklogFull, refusal } from "./held-calls.ts";
import { HandlerRunner, type HandlerSources } from "./key-handler.ts";
import { freshMs, type KeySources, StoredKey } from "./stored-key.ts";
import type { OpenShard } from "./types.ts";

/** The shards of one call of `serve`. */
export function storedShards(sources: HandlerSources): OpenShard {
  const { runtime, store } = sources;
  const runner = new HandlerRunner(sources);
  const keySources: KeySources = { runtime, store, run: (question, text) => runner.run(question, text) };
  const backlog = { calls: 0, bytes: 0 };
  return (_shard, { closingSignal }) => {
    const keys = new Map<string, StoredKey>();
    const unloadIdle = (): void => {
      for (const [name, key] of keys) if (key.isIdle) keys.delete(name);
      if (keys.size > 0) runtime.after(freshMs, unloadIdle);
    };
    const add = (name: string): StoredKey => {
      if (keys.size === 0) runtime.after(freshMs, unloadIdle);
      const key = new StoredKey(name, keySources);
      keys.set(name, key);
      return key;
    };
    closingSignal.addEventListener("abort", () => {
      for (const key of keys.values()) key.refuseWaiting("the shard is moving");
    });
    return {
      answer(question) {
        if (isBacklogFull(backlog)) return refusal("too many calls wait at its host");
        const bytes = question.payload.length;
        const reply = (keys.get(question.key) ?? add(question.key)).answer(question);
        const release = (): void => {
          backlog.calls--;
          backlog.bytes -= bytes;
        };
        backlog.calls++;
        backlog.bytes += bytes;
        reply.then(release, release);
        return reply;
      },
    };
  };
}
