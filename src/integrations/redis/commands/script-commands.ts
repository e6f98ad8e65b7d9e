/**
 * `EVAL`, for one script: the loop with which Laravel and ShareDB publish a payload on several channels. It is
 * recognized by its text. There is no Lua engine.
 */
import { createHash } from "node:crypto";
import { type Binary, integerOf } from "../resp/binary.ts";
import { array, bulk, error, integer, nil, ok } from "../resp/replies.ts";
import { requestMaxBytes } from "../resp/request-parser.ts";
import type { Command, Commands, Session } from "./session.ts";

/** `for i = 2, #ARGV do redis.call('publish', ARGV[i], ARGV[1]) end`, with any spaces, quotes and name of `i`. */
const publishLoop = new RegExp(
  [
    "^",
    "for\\s+([a-z_]\\w*)",
    "=",
    "2",
    ",",
    "#",
    "ARGV\\s+do\\s+redis\\.call",
    "\\(",
    "(['\"])(?:publish|PUBLISH)\\2",
    ",",
    "ARGV\\[\\1\\]",
    ",",
    "ARGV\\[1\\]",
    "\\)",
    "(?:;\\s*)?end",
    "$",
  ].join("\\s*"),
);
/** The loop has some 70 bytes, and the rest is room for indentation. */
const scriptMaxBytes = 1_024;
/** Maximum number of variants of the script whose digests are remembered. A client reloads a forgotten script. */
const digestsMax = 1_000;
const digestLength = 40;

/** Whether a script is the loop. */
function isPublishLoop(script: Binary): boolean {
  return script.length <= scriptMaxBytes && publishLoop.test(script);
}

/** Remembers a spelling of the loop. @returns its SHA-1, by which `EVALSHA` names it */
function load({ host }: Session, script: Binary): string {
  const digest = createHash("sha1").update(script, "latin1").digest("hex");
  if (!host.scriptDigests.has(digest) && host.scriptDigests.size >= digestsMax) host.scriptDigests.clear();
  host.scriptDigests.add(digest);
  return digest;
}

function isLoaded({ host }: Session, digest: Binary): boolean {
  return digest.length === digestLength && host.scriptDigests.has(digest.toLowerCase());
}

/** The payload is copied for each channel. */
function copiedBytes(words: readonly Binary[]): number {
  const payloadAt = 3 + (integerOf(words[2]!) ?? 0);
  return (words[payloadAt]?.length ?? 0) * (words.length - payloadAt - 1);
}

function runLoop(session: Session, words: readonly Binary[]): Binary {
  const keyCount = integerOf(words[2]!);
  if (keyCount === undefined) return error("ERR value is not an integer or out of range");
  if (keyCount > words.length - 3) return error("ERR Number of keys can't be greater than number of args");
  if (keyCount < 0) return error("ERR Number of keys can't be negative");
  if (copiedBytes(words) > requestMaxBytes) return error("ERR the messages are too large: the limit is 128 MiB in all");
  const [payload, ...channels] = words.slice(3 + keyCount);
  for (const channel of channels) session.host.hub.bridge.publish(session, "channel", channel, payload!);
  return nil(session.protocol);
}

const running = { arity: -3, copiedBytes } satisfies Partial<Command>;

/** The commands for scripts. */
export const scriptCommands: Commands = {
  eval: {
    ...running,
    accepts: (words) => isPublishLoop(words[1]!),
    run(session, words) {
      load(session, words[1]!);
      return runLoop(session, words);
    },
  },
  evalsha: {
    ...running,
    accepts: (words) => words[1]!.length === digestLength,
    // Clients answer this error with the script's text, which is then run or refused.
    run: (session, words) =>
      isLoaded(session, words[1]!) ? runLoop(session, words) : error("NOSCRIPT No matching script. Please use EVAL."),
  },
  "script|load": {
    arity: 3,
    usage: "script",
    accepts: (words) => isPublishLoop(words[2]!),
    run: (session, words) => bulk(load(session, words[2]!)),
  },
  "script|exists": {
    arity: -3,
    usage: "sha1 [sha1 ...]",
    run: (session, words) => array(words.slice(2).map((digest) => integer(isLoaded(session, digest) ? 1 : 0))),
  },
  "script|flush": {
    arity: -2,
    run({ host }) {
      host.scriptDigests.clear();
      return ok;
    },
  },
};
