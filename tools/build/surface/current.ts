/** The public surface of this checkout. */
import { fileURLToPath } from "node:url";
import { makeProgram } from "../../../src/operate/cli/program.ts";
import { routesFor } from "../../../src/operate/http/routes.ts";
import { commandsOf } from "./commands.ts";
import type { Surface } from "./report.ts";
import { routesOf } from "./routes.ts";
import { typesOf } from "./types.ts";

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
