/** Right-aligns the columns of a table. The last column holds names and is not padded, so a long name needs no cut. */
export function tableLines(rows: readonly (readonly string[])[]): string[] {
  const widths = (rows[0] ?? [])
    .slice(0, -1)
    .map((_, index) => rows.reduce((most, row) => Math.max(most, row[index]!.length), 0));
  return rows.map((row) => row.map((cell, index) => cell.padStart(widths[index] ?? 0)).join("  "));
}
