/** Errors in the use of the virtual network, or in a core that runs in it. */
export type SimulationErrorCode =
  /** Another running process listens at this address. */
  | "address-taken"
  /** The input was given to a process that has crashed. */
  | "process-dead"
  /** The input was given to a frozen process, whose application could not be running either. */
  | "process-frozen"
  /** An effect called back into its core, which was still busy with another input. */
  | "core-busy"
  /** The core sent on a link, or ended it, before the dial had succeeded. */
  | "link-not-up"
  /** The core sent on a link after it had ended its side. */
  | "link-ended"
  /** The core used a link that never existed. */
  | "link-unknown"
  /** The condition of a test was not met in the virtual time allowed. */
  | "out-of-time"
  /** The core requests wake-ups endlessly within one millisecond, or at a time that is not a number. */
  | "wake-loop";

/** A mistake in a test or in a core. Simulated faults never cause it. */
export class SimulationError extends Error {
  /** The kind of mistake, such as `out-of-time`. */
  readonly code: SimulationErrorCode;

  constructor(code: SimulationErrorCode, message: string) {
    super(message);
    this.name = "SimulationError";
    this.code = code;
  }
}
