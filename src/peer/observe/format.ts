/** Makes text for logs and terminals. */

import type { Tags } from "../../protocol/core/model/record.ts";
import type { ReceivedMessage } from "../api/messages/received-message.ts";

/** Formats a count with its noun, such as `1 peer` or `2 peers`. */
export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/** The payload as text. Undefined if it is not UTF-8. */
export function textOf(message: Pick<ReceivedMessage, "text">): string | undefined {
  try {
    return message.text();
  } catch {
    return undefined;
  }
}

/**
 * Invisible characters, such as those that change the reading direction. The zero-width joiner and non-joiner are
 * exempt, because Persian and emoji need them.
 */
const unseen = /(?![\u200c\u200d])\p{Cf}/u;

/** Makes control characters visible: text from strangers must not control a terminal, or imitate other lines. */
export function printable(text: string): string {
  if (/^[ -~]*$/.test(text)) return text;
  let result = "";
  for (const character of text) {
    const code = character.codePointAt(0)!;
    const isBreak = code === 0x2028 || code === 0x2029;
    const control = code < 0x20 || (code >= 0x7f && code < 0xa0) || isBreak || (code >= 0xa0 && unseen.test(character));
    result += control ? `\\x${code.toString(16).padStart(2, "0")}` : character;
  }
  return result;
}

/**
 * Formats tags, such as `role=worker zone=a`. Other peers choose their tags, so control characters are made visible.
 */
export function tagsText(tags: Tags): string {
  const texts = Object.entries(tags).map(([name, value]) => `${name}=${value}`);
  return printable(texts.join(" "));
}
