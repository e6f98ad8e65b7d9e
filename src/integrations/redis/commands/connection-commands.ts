/** The commands that begin, test and end a connection. */
import { type Binary, integerOf } from "../resp/binary.ts";
import { array, bulk, error, integer, map, ok } from "../resp/replies.ts";
import { setLabel } from "./client-commands.ts";
import { type Commands, isSubscribed, keywordOf, quoted, redisVersion, type Session, wrongArity } from "./session.ts";

const databases = 16;
const always = { worksBeforeAuth: true, worksSubscribed: true, isNeverQueued: true };

/**
 * Checks a user and password. A failure does not undo an earlier login.
 *
 * @returns the error reply, if the check fails
 */
function authenticate(session: Session, user: Binary, password: Binary): Binary | undefined {
  if (user !== "default" || !session.host.isPassword(password)) {
    session.host.warn(`the Redis client ${session.address} gave a wrong user or password`);
    return error("WRONGPASS invalid username-password pair or user is disabled.");
  }
  session.isAuthenticated = true;
  return undefined;
}

function auth(session: Session, words: readonly Binary[]): Binary {
  if (words.length > 3) return error("ERR syntax error");
  if (words.length === 2 && !session.host.hasPassword) {
    return error(
      "ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?",
    );
  }
  return authenticate(session, words.length === 3 ? words[1]! : "default", words.at(-1)!) ?? ok;
}

function hello(session: Session, words: readonly Binary[]): Binary {
  const protocol = words.length > 1 ? integerOf(words[1]!) : session.protocol;
  if (protocol === undefined) return error("ERR Protocol version is not an integer or out of range");
  if (protocol !== 2 && protocol !== 3) return error("NOPROTO unsupported protocol version");
  let credentials: readonly Binary[] | undefined;
  let name: Binary | undefined;
  for (let at = 2; at < words.length; at += 2) {
    const option = keywordOf(words[at]!);
    if (option === "auth" && at + 2 < words.length) credentials = words.slice(++at, at + 2);
    else if (option === "setname" && at + 1 < words.length) name = words[at + 1];
    else return error(`ERR Syntax error in HELLO option ${quoted(words[at]!)}`);
  }
  const refusal = credentials && authenticate(session, credentials[0]!, credentials[1]!);
  if (refusal !== undefined) return refusal;
  if (!session.isAuthenticated) {
    return error(
      "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time",
    );
  }
  const named = name === undefined ? ok : setLabel(session, "name", name);
  if (named !== ok) return named;
  session.protocol = protocol;
  return map(protocol, {
    server: bulk("redis"),
    version: bulk(redisVersion),
    proto: integer(protocol),
    id: integer(session.id),
    mode: bulk("standalone"),
    role: bulk("master"),
    modules: array([]),
  });
}

function ping(session: Session, words: readonly Binary[]): Binary {
  if (words.length > 2) return error(wrongArity("ping"));
  if (session.protocol === 2 && isSubscribed(session)) return array([bulk("pong"), bulk(words[1] ?? "")]);
  return words.length === 1 ? "+PONG\r\n" : bulk(words[1]!);
}

function select(session: Session, words: readonly Binary[]): Binary {
  const database = integerOf(words[1]!);
  if (database === undefined) return error("ERR value is not an integer or out of range");
  if (database !== (database | 0)) {
    return error("ERR value is out of range, value must between -2147483648 and 2147483647");
  }
  if (database < 0 || database >= databases) return error("ERR DB index is out of range");
  session.database = database;
  return ok;
}

function reset(session: Session): Binary {
  session.host.hub.subscriptions.removeAll(session);
  session.transaction = undefined;
  session.protocol = 2;
  session.database = 0;
  session.labels.name = "";
  session.silence.isOff = false;
  session.isAuthenticated = !session.host.hasPassword;
  return "+RESET\r\n";
}

function quit(session: Session): undefined {
  session.reply(ok);
  session.end();
}

/** The commands of a connection. */
export const connectionCommands: Commands = {
  auth: { arity: -2, worksBeforeAuth: true, run: auth },
  hello: { arity: -1, worksBeforeAuth: true, run: hello },
  ping: { arity: -1, worksSubscribed: true, run: ping },
  echo: { arity: 2, run: (_session, words) => bulk(words[1]!) },
  select: { arity: 2, run: select },
  reset: { arity: 1, ...always, run: reset },
  quit: { arity: -1, ...always, run: quit },
};
