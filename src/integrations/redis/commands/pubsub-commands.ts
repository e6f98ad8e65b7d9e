/** Subscribing, publishing, and `PUBSUB`. */
import type { LateReply } from "../output.ts";
import type { Binary } from "../resp/binary.ts";
import { array, bulk, error, integer, nil, pushHeader } from "../resp/replies.ts";
import type { ChannelKind, Kind } from "../subscriptions.ts";
import { type Command, type Commands, quoted, type Session } from "./session.ts";

function confirm(session: Session, word: string, kind: Kind, name: Binary | undefined): void {
  const { protocol, names } = session;
  const count = kind === "shard" ? names.shard.size : names.channel.size + names.pattern.size;
  const subject = name === undefined ? nil(protocol) : bulk(name);
  session.confirm(pushHeader(protocol, 3) + bulk(word) + subject + integer(count));
}

function subscribe(word: string, kind: Kind): Command {
  return {
    arity: -2,
    worksSubscribed: true,
    run(session, words) {
      if (kind === "shard" && session.transaction !== undefined) {
        return error("ERR SSUBSCRIBE isn't allowed for a DENY BLOCKING client");
      }
      for (const name of words.slice(1)) {
        // Stop if the client was just disconnected for too much unread output, or it would be subscribed again.
        if (!session.host.clients.has(session)) break;
        session.host.hub.subscriptions.add(session, kind, name);
        confirm(session, word, kind, name);
      }
      return undefined;
    },
  };
}

function unsubscribe(word: string, kind: Kind): Command {
  return {
    arity: -1,
    worksSubscribed: true,
    run(session, words) {
      const names = words.length > 1 ? words.slice(1) : [...session.names[kind]];
      for (const name of names) {
        session.host.hub.subscriptions.remove(session, kind, name);
        confirm(session, word, kind, name);
      }
      if (names.length === 0) confirm(session, word, kind, undefined);
      return undefined;
    },
  };
}

/**
 * Wraps a reply that needs answers from other peers. RESP can't mark a count or list as partial, so an incomplete
 * result becomes an error.
 */
function completeOrError({ host }: Session, reply: () => Promise<Binary>, problem = "incomplete result"): LateReply {
  return () =>
    reply().catch((cause: Error) => {
      const text = `${problem}: ${cause.message}`.replace(/[^ -~]/g, "?");
      host.statistics.errorReplies++;
      host.warn(`a Redis command failed: ${text}`);
      return error(`ERR ${text}`);
    });
}

function publish(kind: ChannelKind): Command {
  return {
    arity: 3,
    run(session, words) {
      const { hub, countsNetwork } = session.host;
      const here = hub.bridge.publish(session, kind, words[1]!, words[2]!);
      if (!countsNetwork) return integer(here);
      const count = async (): Promise<Binary> => integer(here + (await hub.census.receivers(kind, words[1]!)));
      // Start counting now, so that the commands of a pipeline share one request.
      const reply = completeOrError(session, count, "the message was published, but its count is incomplete")();
      return () => reply;
    },
  };
}

/** This peer's own subscribers are counted at once, so that the reply fits its place in a pipeline or a transaction. */
function countSubscribers(kind: ChannelKind): Command {
  return {
    arity: -2,
    usage: "[channel ...]",
    run(session, words) {
      const { hub } = session.host;
      const names = words.slice(2);
      const here = names.map((name) => hub.subscriptions.count(kind, name));
      return completeOrError(session, async () => {
        const elsewhere = await hub.census.counts(kind, names);
        return array(names.flatMap((name, index) => [bulk(name), integer(here[index]! + (elsewhere.get(name) ?? 0))]));
      });
    },
  };
}

function namesInNetwork({ host: { hub } }: Session, kind: Kind, pattern?: Binary): () => Promise<Binary[]> {
  const here = hub.subscriptions.names(kind, pattern);
  return async () => [...new Set([...here, ...(await hub.census.names(kind, pattern))])];
}

function listChannels(kind: ChannelKind): Command {
  return {
    arity: -2,
    usage: "[pattern]",
    run(session, words) {
      if (words.length > 3) {
        return error(`ERR unknown subcommand or wrong number of arguments for ${quoted(words[1]!)}. Try PUBSUB HELP.`);
      }
      const names = namesInNetwork(session, kind, words[2]);
      return completeOrError(session, async () => array((await names()).map(bulk)));
    },
  };
}

/** The commands of pub/sub. */
export const pubsubCommands: Commands = {
  subscribe: subscribe("subscribe", "channel"),
  psubscribe: subscribe("psubscribe", "pattern"),
  ssubscribe: subscribe("ssubscribe", "shard"),
  unsubscribe: unsubscribe("unsubscribe", "channel"),
  punsubscribe: unsubscribe("punsubscribe", "pattern"),
  sunsubscribe: unsubscribe("sunsubscribe", "shard"),
  publish: publish("channel"),
  spublish: publish("shard"),
  "pubsub|channels": listChannels("channel"),
  "pubsub|shardchannels": listChannels("shard"),
  "pubsub|numsub": countSubscribers("channel"),
  "pubsub|shardnumsub": countSubscribers("shard"),
  "pubsub|numpat": {
    arity: 2,
    run(session) {
      const names = namesInNetwork(session, "pattern");
      return completeOrError(session, async () => integer((await names()).length));
    },
  },
};
