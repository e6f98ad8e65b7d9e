/** Inline commands: a line of words, as people type them into `telnet`. */
import type { Binary } from "./binary.ts";

const escapes: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t", b: "\b", a: "\x07" };

/** The words of a line. Undefined if a quote is not closed, or if no space follows it. */
export function wordsOf(line: Binary): Binary[] | undefined {
  const word = /[ \t\r\v\f]*([^ \t\r"']*)(?:"((?:\\.|[^"\\])*)"|'((?:\\'|\\(?!')|[^'\\])*)')?/sy;
  const words: Binary[] = [];
  while (word.lastIndex < line.length) {
    const [, bare = "", doubleQuoted, singleQuoted] = word.exec(line)!;
    if (!" \t\r\v\f".includes(line[word.lastIndex] ?? " ")) return undefined;
    if (doubleQuoted !== undefined) words.push(bare + unescaped(doubleQuoted));
    else if (singleQuoted !== undefined) words.push(bare + singleQuoted.replaceAll("\\'", "'"));
    else if (bare !== "") words.push(bare);
  }
  return words;
}

function unescaped(text: Binary): Binary {
  return text.replace(/\\(?:x([\da-fA-F]{2})|(.))/gs, (_all, hex: string | undefined, letter: string) =>
    hex === undefined ? (escapes[letter] ?? letter) : String.fromCharCode(Number.parseInt(hex, 16)),
  );
}
