/** Aligns rows of numbers to the right. The last cell is a name and is not padded, so a long one needs no cut. */
export function tableLines(rows: readonly (readonly string[])[]): string[] {
  const widths = (rows[0] ?? [])
    .slice(0, -1)
    .map((_, index) => rows.reduce((most, row) => Math.max(most, row[index]!.length), 0));
  return rows.map((row) => row.map((cell, index) => cell.padStart(widths[index] ?? 0)).join("  "));
}
