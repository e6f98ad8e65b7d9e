/** Replies in RESP2 and RESP3: https://redis.io/docs/latest/develop/reference/protocol-spec/ */
import type { Binary } from "./binary.ts";

/** The version of the protocol that a connection speaks. */
export type Protocol = 2 | 3;

/** The reply of a command that has nothing else to say. */
export const ok = "+OK\r\n";

/** An error. The message begins with its code, such as `ERR`. It may quote the client, so line breaks become spaces. */
export function error(message: Binary): Binary {
  return `-${message.replace(/[\r\n]/g, " ")}\r\n`;
}

/** A whole number. */
export function integer(value: number): Binary {
  return `:${value}\r\n`;
}

/** Any bytes. */
export function bulk(value: Binary): Binary {
  return `$${value.length}\r\n${value}\r\n`;
}

/** No value. */
export function nil(protocol: Protocol): Binary {
  return protocol === 3 ? "_\r\n" : "$-1\r\n";
}

/** A list of replies. */
export function array(items: readonly Binary[]): Binary {
  return `*${items.length}\r\n${items.join("")}`;
}

/** Replies by name. RESP2 has only a flat list. */
export function map(protocol: Protocol, values: Readonly<Record<string, Binary>>): Binary {
  const pairs = Object.entries(values).map(([name, value]) => bulk(name) + value);
  return (protocol === 3 ? `%${pairs.length}\r\n` : `*${2 * pairs.length}\r\n`) + pairs.join("");
}

/** Text for people. */
export function verbatim(protocol: Protocol, text: Binary): Binary {
  return protocol === 3 ? `=${text.length + 4}\r\ntxt:${text}\r\n` : bulk(text);
}

/** The beginning of a message or a confirmation, which `count` items follow. */
export function pushHeader(protocol: Protocol, count: number): Binary {
  return `${protocol === 3 ? ">" : "*"}${count}\r\n`;
}
