/** Draws a curve with block characters. */
import type { Size } from "../../terminal/terminal.ts";

const blocks = [" ", "▁", "▂", "▃", "▄", "▅", "▆", "▇", "█"];

/** Draws a curve over time, filled below. The values are from 0 to 1. */
export function curve(values: readonly number[], { columns, rows }: Size): string[] {
  const lines: string[] = [];
  for (let row = rows - 1; row >= 0; row--) {
    let line = "";
    for (let column = 0; column < columns; column++) {
      const value = values[Math.floor((column * values.length) / columns)] ?? 0;
      const eighths = Math.round(Math.min(1, Math.max(0, value * rows - row)) * 8);
      line += blocks[eighths]!;
    }
    lines.push(line.trimEnd());
  }
  return lines;
}
