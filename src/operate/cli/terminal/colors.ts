/** The colors and styles of a command's output. */
import { styleText } from "node:util";

const styles = ["bold", "dim", "inverse", "green", "yellow", "red"] as const;

/** Functions that color a string. Without colors, they return it unchanged. */
export type Colors = Readonly<Record<(typeof styles)[number], (text: string) => string>>;

/** @param hasColors - see `wantsColor`, which replaces the check of the stream that `styleText` would make */
export function createColors(hasColors: boolean): Colors {
  const styled = (style: keyof Colors) => (text: string) =>
    hasColors ? styleText(style, text, { validateStream: false }) : text;
  return Object.fromEntries(styles.map((style) => [style, styled(style)])) as Colors;
}
