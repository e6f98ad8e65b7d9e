/** The unit of work of a search, and where it comes from. */

/** Something that a job has found. */
export interface Failure {
  readonly message: string;
  /** A shell command, for the root of the repository. */
  readonly reproduce: string;
}

/** How a job has ended. A job can find failures before it is cut off. */
export interface Outcome {
  readonly isCutOff: boolean;
  readonly failures: readonly Failure[];
}

/** One command: a test file, or a range of seeds. */
export interface Job {
  readonly name: string;
  /** Real processes declare each other dead if simulations starve them, so system tests run alone. */
  readonly runsAlone: boolean;
  /** @param signal - cuts the job off */
  run(signal: AbortSignal): Promise<Outcome>;
}

/** One kind of work. The sources share the time. */
export interface Source {
  /** Takes the next job, if there is one at the moment. */
  next(): Job | undefined;
  /** The names of the work that was never taken. */
  notReached(): string[];
}
