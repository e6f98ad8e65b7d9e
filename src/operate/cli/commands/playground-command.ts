/** `hearsay playground`: serves the simulator to a browser on this machine. */

import type { AddressInfo } from "node:net";
import { Command } from "commander";
import { packageFile } from "../../package-files.ts";
import { action } from "../action.ts";
import { exitFailed, exitFine } from "../exit-codes.ts";
import { Failure } from "../failure.ts";
import { portValue } from "../options/values.ts";
import type { OutputOptions } from "../terminal/output.ts";
import { takeTerminal } from "../terminal/shutdown-signal.ts";

interface PlaygroundCommandOptions extends OutputOptions {
  readonly port: number;
}

const loopback = "127.0.0.1";

/** Defines `hearsay playground`, which listens on loopback only. */
export function playgroundCommand(): Command {
  return new Command("playground")
    .summary("run the simulator in a browser")
    .description("Serves a page with the simulator to browsers on this machine, and prints its address.")
    .option("--port <number>", "port to listen on; 0 picks a free port", portValue, 0)
    .addHelpText("after", playgroundHelp)
    .action(action(runPlayground));
}

/** Serves the page until stopped. Resolves with the exit code. */
async function runPlayground(options: PlaygroundCommandOptions): Promise<number> {
  const { fileServer } = await import("../../http/file-server.ts");
  const { output, shutdown } = takeTerminal(options);
  const folder = packageFile("../../lib/playground/");
  if (folder === undefined) {
    throw new Failure(
      "the playground is not in this installation: in a clone of Hearsay, run npm run build",
      exitFailed,
    );
  }
  const server = fileServer(folder);
  const { listen } = await import("../../../peer/net/addresses/listen.ts");
  await listen(server, { host: loopback, port: options.port });
  const { port } = server.address() as AddressInfo;
  const address = `http://${loopback}:${port}/`;
  output.line(`The playground is at ${address}`);
  output.line(`New to gossip? ${address}story.html explains it step by step`);
  output.event("listening", { address, port });
  await shutdown.requested;
  server.close();
  server.closeAllConnections();
  output.event("left");
  return exitFine;
}

const playgroundHelp = `
The protocol's code runs in the page, with up to 5,000 peers. story.html at the
same address is a ten-minute tutorial. The dashboards of hearsay up, peer and
seed serve both too.

To host the playground yourself, copy lib/playground from the package. Its files
work under any path, and load no external resources.

Examples:
  hearsay playground
  hearsay playground --port 8080`;
