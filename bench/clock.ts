/** The clock of the benchmarks. */

/** Milliseconds on a monotonic clock that all processes of a machine share. */
export function machineMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}
