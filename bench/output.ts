/** What the benchmarks print. */

/** Writes a line to stderr, with the time since the start. */
export function progress(line: string): void {
  process.stderr.write(`${(performance.now() / 1000).toFixed(0)} s: ${line}\n`);
}

/** Prints a table or JSON lines, and sets the exit code to 1 if a figure is not met. */
export function report<Figure extends { readonly met: boolean | null }>(
  figures: readonly Figure[],
  table: (figures: readonly Figure[]) => string,
  json = false,
): void {
  const lines = json ? figures.map((figure) => JSON.stringify(figure)) : [table(figures)];
  process.stdout.write(`${lines.join("\n")}\n`);
  if (figures.some(({ met }) => met === false)) process.exitCode = 1;
}
