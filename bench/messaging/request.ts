/** The benchmark `request`: one process calls as fast as two others respond. */
import type { Command } from "commander";
import type { Load } from "../harness/harness.js";
import { assign } from "../harness/loads.js";
import { catalog, type Systems } from "../systems/catalog.js";
import { durationsOf, measure, type TimedFlags, timedCommand } from "./command.js";

const systems: Systems = { hearsay: catalog.hearsay, nats: catalog.nats, mesh: catalog.mesh };

/** The command. */
export const requestCommand: Command = timedCommand("request", { rounds: 5, seconds: 2, warmUpSeconds: 5 })
  .description("requests to one of two responders with a secret, compared with a NATS queue group with TLS (Linux)")
  .action((flags: TimedFlags) =>
    measure([{ systems, loads: [loadOf(1, flags), loadOf(64, flags)] }], flags, ["messagesPerS"]),
  );

function loadOf(inFlight: number, flags: TimedFlags): Load {
  const roles = assign([{ responds: true }, { responds: true }, { calls: "request", pace: "awaited", inFlight }]);
  return { name: `${inFlight}-in-flight`, roles, ...durationsOf(flags) };
}
