/** The `CLIENT` subcommands, which set a connection's name and options, and let operators list and kill connections. */
import { type Binary, copyOf, integerOf } from "../resp/binary.ts";
import { bulk, error, integer, nil, ok, verbatim } from "../resp/replies.ts";
import { type Command, type Commands, isSubscribed, keywordOf, quoted, type Session } from "./session.ts";

const syntaxError = error("ERR syntax error");

/** Sets a name of a client. `CLIENT LIST` and the log show it, so it must be one printable word. */
export function setLabel(session: Session, label: keyof Session["labels"], value: Binary): Binary {
  if (/[^!-~]/.test(value)) {
    const subject = label === "name" ? "Client names" : label;
    return error(`ERR ${subject} cannot contain spaces, newlines or special characters.`);
  }
  session.labels[label] = copyOf(value);
  return ok;
}

function setInfo(session: Session, words: readonly Binary[]): Binary {
  const label = keywordOf(words[2]!);
  if (label !== "lib-name" && label !== "lib-ver") return error(`ERR Unrecognized option ${quoted(words[2]!)}`);
  return setLabel(session, label, words[3]!);
}

function setReplies({ silence }: Session, words: readonly Binary[]): Binary | undefined {
  switch (keywordOf(words[2]!)) {
    case "on":
      silence.isOff = silence.skipsThis = false;
      return ok;
    case "off":
      silence.isOff = true;
      return undefined;
    case "skip":
      silence.skipsNext ||= !silence.isOff;
      return undefined;
    default:
      return syntaxError;
  }
}

function lineOf(session: Session): Binary {
  const { id, address, labels, names, transaction } = session;
  const fields = {
    id,
    addr: address,
    name: labels.name,
    age: Math.floor((performance.now() - session.connectedAt) / 1000),
    flags: (isSubscribed(session) ? "P" : "") + (transaction === undefined ? "" : "x") || "N",
    db: session.database,
    sub: names.channel.size,
    psub: names.pattern.size,
    ssub: names.shard.size,
    multi: transaction?.queued.length ?? -1,
    // Clients that parse this line expect Redis' numbers for its buffers.
    qbuf: 0,
    "qbuf-free": 0,
    "argv-mem": 0,
    obl: 0,
    oll: 0,
    omem: session.unreadBytes,
    "tot-mem": session.unreadBytes,
    idle: Math.floor((performance.now() - session.activeAt) / 1000),
    user: "default",
    resp: session.protocol,
    "lib-name": labels["lib-name"],
    "lib-ver": labels["lib-ver"],
  };
  const pairs = Object.entries(fields).map(([name, value]) => `${name}=${value}`);
  return `${pairs.join(" ")}\n`;
}

type Filter = (client: Session) => boolean;

/** Parses a filter of `CLIENT LIST` or `CLIENT KILL`. Returns an error reply if the filter is invalid. */
function filterOf(asker: Session, name: Binary, value: Binary): Filter | Binary {
  const word = keywordOf(value);
  switch (keywordOf(name)) {
    case "id": {
      const id = integerOf(value) ?? 0;
      return id > 0 ? (client) => client.id === id : error("ERR client-id should be greater than 0");
    }
    case "type":
      if (!["normal", "pubsub", "master", "replica", "slave"].includes(word)) {
        return error(`ERR Unknown client type ${quoted(value)}`);
      }
      return (client) => word === (isSubscribed(client) ? "pubsub" : "normal");
    case "addr":
      return (client) => client.address === value;
    case "user":
      return value === "default" ? () => true : error(`ERR No such user ${quoted(value)}`);
    case "skipme":
      return word === "yes" || word === "no" ? (client) => word === "no" || client !== asker : syntaxError;
    default:
      return syntaxError;
  }
}

function list(session: Session, words: readonly Binary[]): Binary {
  const option = keywordOf(words[2] ?? "");
  let filter: Filter | Binary = words.length === 2 ? () => true : syntaxError;
  if (option === "type" && words.length === 4) filter = filterOf(session, option, words[3]!);
  if (option === "id" && words.length > 3) {
    const ids = new Set(words.slice(3).map(integerOf));
    filter = ids.has(undefined) ? error("ERR Invalid client ID") : ({ id }) => ids.has(id);
  }
  if (typeof filter === "string") return filter;
  return verbatim(session.protocol, [...session.host.clients].filter(filter).map(lineOf).join(""));
}

function kill(session: Session, words: readonly Binary[]): Binary | undefined {
  const isOldForm = words.length === 3;
  const pairs = isOldForm ? ["addr", words[2]!, "skipme", "no"] : ["skipme", "yes", ...words.slice(2)];
  if (pairs.length % 2 !== 0) return syntaxError;
  // A later filter replaces an earlier one with the same name.
  const filters = new Map<string, Filter>();
  for (let at = 0; at < pairs.length; at += 2) {
    const filter = filterOf(session, pairs[at]!, pairs[at + 1]!);
    if (typeof filter === "string") return filter;
    filters.set(keywordOf(pairs[at]!), filter);
  }
  const victims = [...session.host.clients].filter((client) => [...filters.values()].every((fits) => fits(client)));
  if (isOldForm && victims.length === 0) return error("ERR No such client");
  session.reply(isOldForm ? ok : integer(victims.length));
  for (const victim of victims) victim.end();
  return undefined;
}

/** Accepts `ON` or `OFF`, and does nothing. It serves the switches that only affect keys. */
const idleSwitch: Command = {
  arity: 3,
  usage: "ON|OFF",
  run: (_session, words) => (["on", "off"].includes(keywordOf(words[2]!)) ? ok : syntaxError),
};

/** The subcommands of `CLIENT`. */
export const clientCommands: Commands = {
  "client|id": { arity: 2, run: ({ id }) => integer(id) },
  "client|getname": { arity: 2, run: ({ labels, protocol }) => (labels.name ? bulk(labels.name) : nil(protocol)) },
  "client|setname": { arity: 3, usage: "name", run: (session, words) => setLabel(session, "name", words[2]!) },
  "client|setinfo": { arity: 4, usage: "LIB-NAME|LIB-VER value", run: setInfo },
  "client|reply": { arity: 3, usage: "ON|OFF|SKIP", run: setReplies },
  "client|info": { arity: 2, run: (session) => verbatim(session.protocol, lineOf(session)) },
  "client|list": { arity: -2, usage: "[TYPE type | ID id ...]", run: list },
  "client|kill": { arity: -3, usage: "[ID id] [TYPE type] [ADDR ip:port] [SKIPME YES|NO]", run: kill },
  "client|no-evict": idleSwitch,
  "client|no-touch": idleSwitch,
};
