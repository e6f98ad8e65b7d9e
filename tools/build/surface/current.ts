/** The public surface of this checkout. */
import { fileURLToPath } from "node:url";
import { makeProgram } from "../../../src/operate/cli/program.js";
import { routesFor } from "../../../src/operate/http/routes.js";
import { commandsOf } from "./commands.js";
import type { Surface } from "./report.js";
import { routesOf } from "./routes.js";
import { typesOf } from "./types.js";

/** The checked-in report. */
export const reportFile = new URL("../../../test/released/surface.txt", import.meta.url);

/** Types, flags and routes, read from the sources. */
export function currentSurface(): Surface {
  return [
    ...typesOf(fileURLToPath(new URL("../../..", import.meta.url))),
    ["cli", commandsOf(makeProgram())],
    ["http", routesOf((["peer", "seed", "network"] as const).flatMap(routesFor))],
  ];
}
