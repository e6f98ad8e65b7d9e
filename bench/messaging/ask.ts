/** The benchmark `ask`: one query after the other between two processes. Only the mesh is encrypted. */
import type { Command } from "commander";
import type { Comparison } from "../harness/harness.js";
import { assign } from "../harness/loads.js";
import { catalog } from "../systems/catalog.js";
import { type HarnessFlags, harnessCommand, measure } from "./command.js";

const roles = assign([{ responds: true }, { calls: "ask", pace: "awaited" }]);
const comparison: Comparison = {
  systems: {
    hearsay: catalog.plain,
    nats: { ...catalog.nats, isPlain: true },
    socket: { ...catalog.mesh, isPlain: true },
    mesh: catalog.mesh,
  },
  loads: [{ name: "ask", roles, turnMs: 200, warmUpMs: 2_000 }],
};

/** The command. */
export const askCommand: Command = harnessCommand("ask", 20)
  .description("a query between two processes without a secret, compared with NATS and a bare socket (Linux)")
  .action((flags: HarnessFlags) => measure([comparison], flags));
