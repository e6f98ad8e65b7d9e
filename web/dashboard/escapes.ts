/**
 * Invisible characters, and those that change the reading direction. A peer could use them to look like another one:
 * "p3" with an invisible character looks like "p3". U+200C and U+200D are allowed, because Persian and emoji need them.
 */
const unseen = /(?![\u200c\u200d])\p{Cf}/gu;

/** Replaces these characters in JSON by visible codes such as `\x202e`. They can occur only inside its strings. */
export function printableJson(json: string): string {
  return json.replace(unseen, (character) => `\\\\x${character.codePointAt(0)!.toString(16)}`);
}

/** Like {@link printableJson}, for one string. */
export function printableText(text: string): string {
  return JSON.parse(printableJson(JSON.stringify(text))) as string;
}
