/** Defines `hearsay playground` for commander. */
import { Command } from "commander";
import { portValue } from "../../options/values.js";

/** `hearsay playground`, without its action. */
export function playgroundCommand(): Command {
  return new Command("playground")
    .summary("run the simulator in a browser")
    .description("Serves a page with the simulator to browsers on this machine, and prints its address.")
    .option("--port <number>", "port to listen on; 0 takes any free port", portValue, 0);
}
