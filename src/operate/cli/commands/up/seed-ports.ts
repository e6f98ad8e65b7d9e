/** `hearsay up --config`: runs the seeds that a list names, so that peers which read that list can join. */

import { once } from "node:events";
import { existsSync } from "node:fs";
import { createServer } from "node:net";
import { listen } from "../../../../peer/net/addresses/listen.ts";
import { ListenError } from "../../../../peer/net/errors.ts";
import { withoutKeys } from "../../../../peer/net/security/key-text.ts";
import { readSeedsFile } from "../../../../peer/storage/seeds-file.ts";
import { splitAddress } from "../../../../protocol/core/model/address.ts";
import { loopback } from "../../../local-network/local-peer.ts";
import { upSeedsMax } from "../../options/flags.ts";

/** The ports of the listed seeds, or why they can't be used. */
export interface SeedPorts {
  readonly ports?: readonly number[];
  readonly obstacle?: string;
}

/**
 * The network also works on other ports, and stays on loopback. So a missing list, or a seed that it can't run, is no
 * error.
 *
 * @throws SeedsFileError as a rejection, if there is a list that can't be read
 */
export async function seedPortsOf(path: string): Promise<SeedPorts> {
  if (!existsSync(path)) return { obstacle: `${withoutKeys(path)}: no such file` };
  try {
    const seeds = (await readSeedsFile(path)).map((address) => ({ address, ...splitAddress(address) }));
    const elsewhere = seeds.find(({ ip }) => ip !== loopback && ip !== "localhost");
    if (elsewhere !== undefined) return { obstacle: `${path} names ${elsewhere.address}, which is not on ${loopback}` };
    const ports = [...new Set(seeds.map(({ port }) => port))];
    if (ports.length > upSeedsMax) return { obstacle: `${path} names more than ${upSeedsMax} seeds` };
    for (const port of ports) await mustBeFree(port);
    return { ports };
  } catch (error) {
    if (error instanceof ListenError) return { obstacle: `${path}: ${error.message.split(": ")[0]}` };
    throw error;
  }
}

async function mustBeFree(port: number): Promise<void> {
  const server = createServer((socket) => socket.destroy());
  await listen(server, { host: loopback, port });
  await once(server.close(), "close");
}
