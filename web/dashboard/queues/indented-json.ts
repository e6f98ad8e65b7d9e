/** Indents JSON for reading. Parsing and writing it again would round large numbers, and drop repeated keys. */

/** Without a limit, the output would grow quadratically with the nesting depth. */
const depthMax = 20;
const charactersMax = 200_000;
const tokens = /"(?:[^"\\]+|\\.)*"|[{[]\s*[}\]]|[{}[\],:]|\s+/g;

/** The same tokens, with one value on each line. Anything that is not JSON stays as it is. */
export function indentedJson(text: string): string {
  if (text.length > charactersMax) return text;
  try {
    JSON.parse(text);
  } catch {
    return text;
  }
  let depth = 0;
  const newLine = (step: number): string => {
    depth += step;
    return `\n${"  ".repeat(Math.min(depth, depthMax))}`;
  };
  return text.replace(tokens, (token) => {
    if (token === "{" || token === "[") return token + newLine(1);
    if (token === "}" || token === "]") return newLine(-1) + token;
    if (token === ",") return token + newLine(0);
    return token === ":" ? ": " : token.trim();
  });
}
