/** How much the runs have compared. A search that finds nothing is only as good as these numbers. */
export class Totals {
  /** The calls whose outcome was equal on both sides. */
  calls = 0;
  /** The calls that had no job to act on, or would have shown an accepted difference. */
  leftOut = 0;
  /** The moves that were completed, and those of them whose target had an application already. */
  moves = 0;
  overlaps = 0;
  /** The moves that were killed before their end. */
  kills = 0;
  /** The moves that have lost a request or met a full target, and the jobs that Redis has evicted before a move. */
  setbacks = 0;
  evictions = 0;
  /** The pending jobs, and the runs of jobs, that were compared after a move. */
  movedJobs = 0;
  laterRuns = 0;
}
