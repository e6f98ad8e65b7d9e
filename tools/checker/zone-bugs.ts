/** Planted bugs that only plans with zones reveal. */
import type { Guarantee } from "./common/checks/violation.ts";
import type { Plan } from "./common/plan.ts";
import type { Edit } from "./edits.ts";

interface ZoneBug {
  readonly violates: Guarantee;
  readonly foundBy: number;
  readonly needs: (plan: Plan) => boolean;
  readonly edits: readonly Edit[];
}

/** The bugs, by their names for `--plant`. */
export const zoneBugs: Readonly<Record<string, ZoneBug>> = {
  // A zone relay's ack counts for its whole zone, so backpressure ends at the relay.
  "early-relay-ack": {
    violates: "no false gap",
    foundBy: 900_021,
    needs: ({ slots, retainedMaxBytes }) =>
      retainedMaxBytes !== undefined && slots.some(({ zone }) => zone !== undefined),
    edits: [
      {
        file: "src/protocol/core/fanout/receiver.ts",
        from: "if (frame.version > 0) interest.acked(now, frame.version);",
        to: `if (frame.version > 0) interest.acked(now, frame.version);
          for (const { broadcastOut: lane } of this.#table.all)
            if (lane.zonePath.via === broadcastOut.zonePath) lane.acked(now, frame.heard);`,
      },
    ],
  },
};
