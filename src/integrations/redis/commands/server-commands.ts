/** What clients and tools ask about the server. */
import { globMatcher } from "../../../index.ts";
import { type Binary, bytesOf } from "../resp/binary.ts";
import { array, bulk, error, integer, map, ok } from "../resp/replies.ts";
import { info } from "./info-command.ts";
import { type Command, type Commands, keywordOf, type Session } from "./session.ts";

function getConfig({ host, protocol }: Session, words: readonly Binary[]): Binary {
  const settings = { appendonly: "no", databases: 16, maxclients: host.maxClients, save: "", timeout: 0 };
  const matchers = words.slice(2).map((pattern) => globMatcher(bytesOf(pattern.toLowerCase())));
  const found = Object.entries(settings).filter(([name]) => matchers.some((matches) => matches(name)));
  return map(protocol, Object.fromEntries(found.map(([name, value]) => [name, bulk(`${value}`)])));
}

function time(): Binary {
  const nowMs = Date.now();
  return array([bulk(`${Math.floor(nowMs / 1000)}`), bulk(`${(nowMs % 1000) * 1000}`)]);
}

/**
 * A flush command that does nothing. Test suites flush their server first, and this server has no keys or functions to
 * delete.
 */
function flush(ownWords: number): Command {
  return {
    arity: -ownWords,
    run(_session, words) {
      const modes = words.slice(ownWords).map(keywordOf);
      return modes.length === 0 || /^a?sync$/.test(modes.join(" ")) ? ok : error("ERR syntax error");
    },
  };
}

/** The commands about the server, without `COMMAND`. */
export const serverCommands: Commands = {
  info: { arity: -1, run: info },
  time: { arity: 1, run: time },
  role: { arity: 1, run: () => array([bulk("master"), integer(0), array([])]) },
  cluster: { arity: -2, run: () => error("ERR This instance has cluster support disabled") },
  "config|get": { arity: -3, usage: "pattern [pattern ...]", run: getConfig },
  // redis_exporter sends these commands at each scrape. The replies are those of Redis with its slow log and latency
  // tracking turned off.
  "slowlog|get": { arity: -2, run: () => array([]) },
  "slowlog|len": { arity: 2, run: () => integer(0) },
  "latency|latest": { arity: 2, run: () => array([]) },
  "latency|histogram": { arity: -2, run: ({ protocol }) => map(protocol, {}) },
  flushall: flush(1),
  flushdb: flush(1),
  "function|flush": flush(2),
};
