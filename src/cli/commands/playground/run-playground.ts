/** `hearsay playground`: serves the simulator to a browser on this machine. */
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { ListenError } from "../../../net/errors.js";
import { exitFine } from "../../exit-codes.js";
import { Departure } from "../../terminal/departure.js";
import { Output, type OutputOptions } from "../../terminal/output.js";
import { fileServer, readServedFiles } from "./files.js";

/** The options of `hearsay playground`. */
export interface PlaygroundCommandOptions extends OutputOptions {
  readonly port: number;
}

const loopback = "127.0.0.1";
/** Folders of the page, relative to this module: as built code in `lib`, and as source in `src`. */
const folders = { built: "../playground/", source: "../../../lib/playground/" };

/** Serves the page until stopped. Resolves with the exit code. */
export async function runPlayground(options: PlaygroundCommandOptions): Promise<number> {
  const departure = new Departure();
  const output = new Output(options, () => departure.requestOnce());
  const isSource = import.meta.url.endsWith(".ts");
  const server = fileServer(readServedFiles(new URL(isSource ? folders.source : folders.built, import.meta.url)));
  server.listen(options.port, loopback);
  try {
    await once(server, "listening");
  } catch (error) {
    throw ListenError.from(error as NodeJS.ErrnoException, loopback, options.port);
  }
  const { port } = server.address() as AddressInfo;
  const address = `http://${loopback}:${port}/`;
  output.line(`The playground is at ${address}`);
  output.line(`New to gossip? ${address}story.html explains it in eight steps`);
  output.event("listening", { address, port });
  await departure.requested;
  server.close();
  server.closeAllConnections();
  output.event("left");
  await output.flush();
  return exitFine;
}
