/** Reads from BullMQ's option `connection` where a queue would be on Redis. Hearsay connects to none of it. */

import { isLoopback } from "../../protocol/core/model/address.ts";

/** Where a connection points. */
export interface RedisAddress {
  /** The number of the database. */
  readonly db: number;
  /** The server in one spelling, or each given node of a cluster or of Sentinel. Empty if the connection names none. */
  readonly servers: readonly string[];
}

type Fields = Record<string, unknown>;

/** Further names that lead to loopback: those of RFC 6761 and of Linux's hosts files, and the wildcard addresses. */
const loopbackAlias =
  /^(?:.+\.localhost|localhost[46]?(?:\.localdomain[46]?)?|ip6-(?:localhost|loopback)|0\.0\.0\.0|::)$/;
const defaultPort = 6379;

/** Whether a connection is a client of ioredis or node-redis, instead of its options. */
export function isRedisClient(connection: unknown): boolean {
  const { connect, duplicate } = Object(connection);
  return typeof connect === "function" && typeof duplicate === "function";
}

/** Reads options, a URL or a client. ioredis and node-redis name the fields differently, and both prefer the URL's. */
export function redisAddressOf(connection: unknown): RedisAddress {
  const options = fieldsOf(isRedisClient(connection) ? Object(connection).options : connection);
  const { sentinels, name, rootNodes = Object(connection).startupNodes } = options;
  const db = Number(options.db ?? options.database);
  const servers = Array.isArray(sentinels)
    ? sentinels.map((sentinel) => `${name} at ${serverOf(fieldsOf(sentinel))}`)
    : (Array.isArray(rootNodes) ? rootNodes.map(fieldsOf) : [options]).flatMap((node) => serverOf(node) ?? []);
  return { db: Number.isSafeInteger(db) && db > 0 ? db : 0, servers };
}

function fieldsOf(given: unknown): Fields {
  const options: Fields = typeof given === "string" ? { url: given } : Object(given);
  return { ...options, ...Object(options.socket), ...(typeof options.url === "string" && fieldsOfUrl(options.url)) };
}

/** Only the fields that a URL has. ioredis also takes one without a scheme, and the path of a socket. */
function fieldsOfUrl(text: string): Fields {
  const full = /^[a-z]+:\/\//i.test(text) ? text : `${text.startsWith("/") ? "unix" : "redis"}://${text}`;
  if (!URL.canParse(full)) return {};
  const { protocol, hostname, port, pathname, searchParams } = new URL(full);
  const db = searchParams.get("db");
  const fields = protocol === "unix:" ? { path: pathname, db } : { host: hostname, port, db: pathname.slice(1) || db };
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value));
}

function serverOf({ host, port, path }: Fields): string | undefined {
  if (path) return String(path);
  if (!host && !port) return undefined;
  const name = String(host || "localhost")
    .toLowerCase()
    .replace(/^\[|[\].]$/g, "");
  return `${isLoopback(name) || loopbackAlias.test(name) ? "localhost" : name}:${Number(port) || defaultPort}`;
}
