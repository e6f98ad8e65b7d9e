/** Makes SVG elements as text, and estimates the width of texts without a browser. */
import { escaped } from "../../../src/sim/trace/spacetime-svg.ts";

/** The value of an attribute. */
export type AttributeValue = string | number | undefined;

/** An element. Children must be markup, with all texts escaped by {@link escaped}. */
export function element(
  name: string,
  attributes: Readonly<Record<string, AttributeValue>>,
  ...children: readonly string[]
): string {
  let open = name;
  for (const [key, value] of Object.entries(attributes)) {
    if (value !== undefined) open += ` ${key}="${escaped(typeof value === "number" ? place(value) : value)}"`;
  }
  return children.length === 0 ? `<${open}/>` : `<${open}>${children.join("")}</${name}>`;
}

/** A text element. */
export function textElement(text: string, attributes: Readonly<Record<string, AttributeValue>>): string {
  return element("text", attributes, escaped(text));
}

/** The approximate width of a string in pixels. A letter of a usual font is a bit wider than half of its size. */
export function widthOf(text: string, sizePx: number): number {
  return text.length * sizePx * 0.56;
}

/** Truncates a string that is too wide, with an ellipsis. */
export function fitted(text: string, sizePx: number, maxPx: number): string {
  const letters = Math.max(2, Math.floor(maxPx / (sizePx * 0.56)));
  return text.length <= letters ? text : `${text.slice(0, letters - 1)}…`;
}

/** Formats a number with three significant digits, or one if it is very small. Shares become per cent. */
export function figureText(value: number, isShare = false): string {
  const shown = isShare ? value * 100 : value;
  const size = Math.abs(shown);
  const digits = size >= 1_000 ? { maximumFractionDigits: 0 } : { maximumSignificantDigits: size < 0.01 ? 1 : 3 };
  return `${shown.toLocaleString("en", digits)}${isShare ? " %" : ""}`;
}

function place(value: number): string {
  return String(Math.round(value * 10) / 10);
}
