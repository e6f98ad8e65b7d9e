/** `hearsay up --overlay`: writes the peers and their links to a file, for Graphviz or for programs. */

import { appendFileSync, writeFileSync } from "node:fs";
import { extname } from "node:path";
import type { LocalNetwork } from "../../../local-network/local-network.ts";
import { exitUnwritable } from "../../exit-codes.ts";
import { Failure, usageFailure } from "../../failure.ts";

/** The content of a JSON file. Peers outside the network are named by their addresses. */
export interface Overlay {
  readonly seeds: readonly { readonly name: string; readonly address: string; readonly list: readonly string[] }[];
  readonly peers: readonly {
    readonly name: string;
    readonly address: string;
    readonly dialect: string;
    readonly status: string;
  }[];
  readonly links: readonly (readonly [string, string])[];
}

const formats: Record<string, (overlay: Overlay) => string> = {
  ".dot": dotOf,
  ".gv": dotOf,
  ".json": (overlay) => `${JSON.stringify(overlay, null, 2)}\n`,
};

/**
 * Checks the file before the run, so that a mistake costs no run. An existing file keeps its content until the returned
 * function replaces it.
 *
 * @throws {@link Failure} for an unknown extension, or if the file can't be written
 */
export function overlayWriter(path: string): (network: LocalNetwork) => void {
  const format = formats[extname(path).toLowerCase()];
  if (format === undefined) throw usageFailure(`--overlay ${path}: the name must end with .dot, .gv or .json`);
  const write = (how: typeof appendFileSync, text: string) => {
    try {
      how(path, text);
    } catch (error) {
      throw new Failure(`cannot write the overlay to ${path}: ${(error as Error).message}`, exitUnwritable);
    }
  };
  write(appendFileSync, "");
  return (network) => write(writeFileSync, format(overlayOf(network)));
}

function overlayOf(network: LocalNetwork): Overlay {
  return {
    seeds: network.running.seeds.map(({ name, address, seed }) => ({
      name,
      address,
      list: seed.peers().map((peer) => network.nameOf(peer)),
    })),
    peers: network.peers().map(({ name, address, dialect, status }) => ({ name, address, dialect, status })),
    links: [...network.links(), ...network.outsideLinks()],
  };
}

/** Names and addresses have no quotes or backslashes, so they need no escapes. */
function dotOf({ peers, links }: Overlay): string {
  const nodes = peers.map(({ name, address, status }) => {
    const [state, style] = status === "joined" ? ["", ""] : [` (${status})`, ", style=dashed"];
    return `  "${name}" [label="${name}${state}\\n${address}"${style}];`;
  });
  const edges = links.map(([a, b]) => `  "${a}" -- "${b}";`);
  return ["graph overlay {", "  layout=neato;", "  overlap=false;", ...nodes, ...edges, "}", ""].join("\n");
}
