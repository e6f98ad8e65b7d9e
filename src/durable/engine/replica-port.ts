/** A host's end of the channel to its replica, and the replica that runs on the host's own event loop. */
import type { Schedule } from "../../peer/api/scheduling/schedule.ts";
import type { Input, Output, ReplicaOptions, Runtime } from "../deployment/channel.ts";
import { Replica } from "../deployment/replica.ts";
import type { Summary } from "../deployment/service.ts";
import type { Volume } from "../storage/types.ts";
import { services } from "./services.ts";

/** Carries inputs to a replica. */
export interface ReplicaPort {
  /** Inputs arrive in order. Their bytes are copied at once, so the caller may use that memory again. */
  send(input: Input): void;
  /** Set if the replica can be asked without waiting. */
  summaryOf?(name: string): Summary | undefined;
  /** Frees what is left after the replica has stopped, or when its process ends without that. */
  end(): void;
}

/** Starts a replica. */
export type PortOpener = (options: ReplicaOptions, take: (output: Output) => void) => ReplicaPort;

/** Runs a replica without a thread: one in memory, which never waits for a disk, or a simulated one. */
export function localPort(schedule: Schedule, volume: Volume): PortOpener {
  return portTo(schedule, (runtime, options) => new Replica(volume, services, runtime, options));
}

/** Runs whatever stands for a replica on the host's own event loop. */
export function portTo(
  schedule: Schedule,
  create: (runtime: Runtime, options: ReplicaOptions) => Pick<Replica, "handle" | "summaryOf">,
): PortOpener {
  return (options, take) => {
    const { runner } = schedule;
    const runtime: Runtime = {
      monotonicMs: runner.monotonicMs ?? (() => schedule.now),
      wallMs: schedule.clockMs,
      hasOneClock: runner.monotonicMs === undefined,
      after: (delayMs, code) => schedule.after(delayMs, code),
      nextTurn: (code) => void runner.nextTurn().then(() => schedule.isEnded || code()),
      post(outputs) {
        schedule.slices.markActive();
        if (!schedule.isEnded) for (const output of outputs) take(output);
      },
    };
    const replica = create(runtime, options);
    let inputs: Input[] = [];
    const deliver = schedule.once(() => {
      const batch = inputs;
      inputs = [];
      runner.isolated(() => replica.handle(batch));
    });
    return {
      send(input) {
        inputs.push(
          "bytes" in input && input.bytes !== undefined ? { ...input, bytes: Buffer.from(input.bytes) } : input,
        );
        deliver();
      },
      summaryOf: (name) => replica.summaryOf(name),
      end() {
        // A replica on this event loop ends with the peer's timers.
      },
    };
  };
}
