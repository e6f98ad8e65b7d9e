/**
 * Documents that live in memory, and survive a crash in PostgreSQL. `POST /<name>` appends the line in the body, and
 * `GET /<name>` shows the lines. The status 200 confirms that a line is stored, and 413 that the document is too full for
 * it. After any other outcome, it may or may not be stored. Run `npm install pg`, and set `PGHOST` and its other variables.
 * Start several, each with its own `PORT`, and with the others' addresses in `HEARSAY_PEERS`. Runs until SIGTERM or Ctrl-C.
 *
 * After a freeze or in a partition, two hosts can run one shard. So each write names the version that it replaces, and
 * the database refuses it if the document has changed. A read comes from memory, and can lack the other host's lines
 * until the document is next written or unloaded.
 */
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { AnswerError, createPeer, type HearsayError, json } from "hearsay";
import { openShards } from "hearsay/shards";
import pg from "pg";

type Document = { version: number; lines: string[] };
/** A key in use. `last` settles after its latest call. */
type Entry = { last: Promise<unknown>; document?: Document | undefined; idleTimer?: NodeJS.Timeout };

const idleMs = Number(process.env.IDLE_MS ?? 60_000);
const timeoutMs = Number(process.env.DATABASE_TIMEOUT_MS ?? 30_000);
/** A reply holds the whole document, so it must fit into the peer's `maxPayloadBytes`. */
const documentMaxBytes = 1_000_000;

// The server enforces `statement_timeout`, so only `query_timeout` ends a query whose connection has gone silent.
const timeouts = { connectionTimeoutMillis: timeoutMs, statement_timeout: timeoutMs, query_timeout: timeoutMs };
const database = new pg.Pool({ ...timeouts, allowExitOnIdle: true });
database.on("error", (error: Error) => console.error(`an idle connection to PostgreSQL has failed: ${error.message}`));
// Without the lock, hosts that start together would collide in creating the table.
await database.query(`SELECT pg_advisory_xact_lock(hashtext('documents'));
  CREATE TABLE IF NOT EXISTS documents (key text PRIMARY KEY, version integer NOT NULL, lines text[] NOT NULL)`);

async function load(key: string): Promise<Document> {
  const { rows } = await database.query("SELECT version, lines FROM documents WHERE key = $1", [key]);
  return rows[0] ?? { version: 0, lines: [] };
}

/** Returns false, and stores nothing, if the database does not have the version before this one. */
async function store(key: string, { version, lines }: Document): Promise<boolean> {
  const { rowCount } = await database.query(
    `INSERT INTO documents VALUES ($1, $2, $3)
     ON CONFLICT (key) DO UPDATE SET version = $2, lines = $3 WHERE documents.version = $2 - 1`,
    [key, version, lines],
  );
  return rowCount === 1;
}

/** Appends a line, unless it is empty. If another host has written first, it starts again from that host's version. */
async function append(key: string, entry: Entry, line: string): Promise<string[]> {
  for (;;) {
    entry.document ??= await load(key);
    if (line === "") return entry.document.lines;
    const next = { version: entry.document.version + 1, lines: [...entry.document.lines, line] };
    if (json(next.lines).length > documentMaxBytes) throw new AnswerError("full", "the document is full");
    // After a conflict or an error, only the database knows the document.
    entry.document = undefined;
    if (!(await store(key, next))) continue;
    entry.document = next;
    return next.lines;
  }
}

const peer = await createPeer();
const documents = openShards(peer, "documents", { count: 64 });

documents.host(() => {
  const entries = new Map<string, Entry>();
  return {
    async answer(question) {
      const { key } = question;
      const line = question.text();
      const entry = entries.get(key) ?? { last: Promise.resolve() };
      entries.set(key, entry);
      clearTimeout(entry.idleTimer);
      // A shard's calls run concurrently, so each one waits for the previous call of its key.
      const result = entry.last.then(() => append(key, entry, line));
      const settled = Promise.allSettled([result]).then(() => {
        if (entry.last === settled) entry.idleTimer = setTimeout(() => entries.delete(key), idleMs).unref();
      });
      entry.last = settled;
      return json(await result);
    },
  };
});

const server = createServer(async (request, response) => {
  // A keep-alive connection that stays in use would hold up `server.close`, and so the drain.
  const reply = (status: number, body: string | Uint8Array): void =>
    void response.writeHead(status, server.listening ? {} : { connection: "close" }).end(body);
  try {
    const line = request.method === "POST" ? await text(request) : "";
    reply(200, (await documents.request(request.url!.slice(1), line)).payload);
  } catch (error) {
    reply((error as HearsayError).detail?.code === "full" ? 413 : 503, String(error));
  }
});
server.listen(Number(process.env.PORT ?? 0), "127.0.0.1", () => {
  console.log(`http://127.0.0.1:${(server.address() as AddressInfo).port} is the peer ${peer.address}`);
});

peer.onDrain(() => new Promise((resolve) => server.close(resolve)));
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => peer.drain());
