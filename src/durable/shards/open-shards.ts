/** `openShards`: checks the arguments, and connects the caller and the host of one set of shards. */
import { closedError, HearsayError } from "../../peer/api/errors.ts";
import { text } from "../../peer/api/messages/payload.ts";
import { checkedCount, timeLimit } from "../../peer/api/options/limits.ts";
import { checkNames, type Known } from "../../peer/api/options/option-names.ts";
import type { Peer } from "../../peer/api/peer.ts";
import { checkTopic } from "../../peer/api/topics/topic.ts";
import { checkCanStore } from "../keys/internal.ts";
import { shardOfKey } from "./assignment.ts";
import { Caller } from "./caller.ts";
import { Effects } from "./effects.ts";
import { refusal } from "./held-calls.ts";
import { Host, type HostSettings } from "./host.ts";
import { readPlacement } from "./placement.ts";
import { checkKey, countMax, publicName } from "./protocol.ts";
import { Reporter } from "./reporter.ts";
import { Roster } from "./roster.ts";
import { Runtime } from "./runtime.ts";
import { StateStore } from "./state-store.ts";
import { storedShards } from "./stored-shards.ts";
import type { HostOptions, KeyHandler, Shards, ShardsOptions } from "./types.ts";

/** The name must fit into a topic, behind a prefix. */
const nameMaxBytes = 200;
/** With `serve`, it must also fit into the name of a store. */
const servedNameMaxBytes = 173;
/** What one shard can add to the reply to a survey, and room for the rest of that reply. */
const surveyBytes = { perShard: 10, rest: 8_192 };

const opened = new WeakMap<object, Map<string, { readonly shards: Shards; readonly atLeast: number | undefined }>>();

/**
 * Opens a set of shards, to call them or to host them. A shard has one host at a time, and with `serve` each key has a
 * stored state.
 *
 * ```ts
 * const peer = await createPeer({ dataDir: "/var/lib/shop" });
 * const rooms = openShards(peer, "rooms", { count: 64 });
 * rooms.serve<number>((call) => {
 *   call.state = (call.state ?? 0) + 1;
 *   return json(call.state);
 * });
 * const reply = await rooms.request("room-7");
 * ```
 *
 * @param name - 1 to 200 bytes of UTF-8, without `*` at the end. The same name is the same set in all processes, and
 *   returns the same object for one peer
 * @throws HearsayError `bad-topic` for the name; `bad-option`, also if this peer has opened the name with other options,
 *   or if peers know only their neighbors; `closed`
 */
// biome-ignore lint/suspicious/noExplicitAny: shards use topics of their own, whatever those of the peer are.
export function openShards(peer: Peer<any>, name: string, options: ShardsOptions): Shards {
  const runtime = new Runtime(peer);
  checkName(name, nameMaxBytes);
  checkNames(options, { count: true, atLeast: true } satisfies Known<ShardsOptions>);
  const count = checkedCount("count", options.count);
  const atLeast = options.atLeast === undefined ? undefined : checkedCount("atLeast", options.atLeast);
  if (count > countMax) throw new HearsayError("bad-option", `count is ${count}, and the limit is ${countMax}`);
  if (runtime.isEnded) throw closedError();
  const known = opened
    .getOrInsertComputed(peer, () => new Map())
    .getOrInsertComputed(name, () => ({ shards: shardsOf(runtime, name, count, atLeast), atLeast }));
  if (known.shards.count === count && known.atLeast === atLeast) return known.shards;
  throw new HearsayError("bad-option", `this peer has opened the shards ${JSON.stringify(name)} with other options`);
}

function shardsOf(runtime: Runtime, name: string, count: number, atLeast: number | undefined): Shards {
  const { peer } = runtime;
  const roster = new Roster(runtime, name, count);
  let host: Host | undefined;
  const caller = new Caller(runtime, roster, name, (shard) => host?.isOpen(shard) === true);
  function checkedSettings(options: HostOptions): Omit<HostSettings, "open" | "isStored"> {
    const settings = { name, count, atLeast: atLeast ?? 1, ...checkedHostOptions(options) };
    if (runtime.isEnded) throw closedError();
    checkPeer(runtime, count);
    if (host?.isEnded !== false) return settings;
    throw new HearsayError("bad-option", `this peer already hosts the shards ${JSON.stringify(name)}`);
  }
  function start(settings: HostSettings): () => Promise<void> {
    // The responder outlasts its host. Otherwise a responder for `*` would get the calls that are still on their way.
    if (host === undefined) {
      peer.answer(publicName(name), (question) =>
        host?.isEnded === false ? host.answer(question) : refusal("its host has gone"),
      );
    }
    const started = new Host(runtime, roster, settings);
    host = started;
    return () => started.leave();
  }
  return {
    name,
    count,
    host(open, options = {}) {
      if (typeof open !== "function") throw new HearsayError("bad-option", "host needs a function that opens a shard");
      const settings = checkedSettings(options);
      if (atLeast === undefined) runtime.exclusion.require(`a shard of ${JSON.stringify(name)}`, "openShards");
      return start({ ...settings, open, isStored: false, mayLock: atLeast === undefined });
    },
    serve(handler, options = {}) {
      if (typeof handler !== "function") throw new HearsayError("bad-option", "serve needs a function that answers");
      const settings = checkedSettings(options);
      checkName(name, servedNameMaxBytes);
      checkCanStore(peer);
      const reporter = new Reporter(runtime, name, settings.onError);
      const store = new StateStore(runtime, reporter, name);
      const effects = new Effects(runtime, reporter, name);
      const open = storedShards({ ...settings, runtime, reporter, store, effects, handler: handler as KeyHandler });
      const leave = start({ ...settings, open, isStored: true });
      return async () => {
        await leave();
        await effects.finish(settings.timeoutMs);
        // The last host keeps answering its own calls while its peer drains, and the store then ends with the peer.
        if (!peer.isDraining) await store.close();
      };
    },
    request: (key, payload = "", options = {}) => caller.request(key, payload, options),
    shardOf(key) {
      checkKey(key);
      return shardOfKey(key, count);
    },
    placement: () => (runtime.isEnded ? [] : readPlacement(peer, name)),
  };
}

function checkName(name: string, maxBytes: number): void {
  checkTopic(name, "name");
  const bytes = text(name).length;
  if (bytes > maxBytes) {
    throw new HearsayError("bad-topic", `the name has ${bytes} bytes of UTF-8, and the limit is ${maxBytes}`);
  }
  if (name.endsWith("*")) throw new HearsayError("bad-topic", "the name of shards can't end with *");
}

function checkedHostOptions(options: HostOptions) {
  checkNames(options, { timeoutMs: true, onError: true } satisfies Known<HostOptions>);
  const { timeoutMs = 10_000, onError } = options;
  if (onError !== undefined && typeof onError !== "function") {
    throw new HearsayError("bad-option", "onError must be a function");
  }
  return { timeoutMs: timeLimit(timeoutMs), onError };
}

function checkPeer({ peer, maxPayloadBytes }: Runtime, count: number): void {
  if (peer.peers({ where: { isSelf: true, isObserver: true } }).length > 0) {
    throw new HearsayError("bad-option", "an observer can't host shards");
  }
  const needed = surveyBytes.rest + count * surveyBytes.perShard;
  if (maxPayloadBytes >= needed) return;
  throw new HearsayError("bad-option", `hosting ${count} shards needs a maxPayloadBytes of at least ${needed}`);
}
