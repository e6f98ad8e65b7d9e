import type { Directory } from "../directory/directory.ts";
import { smallNetworkMax } from "../model/members.ts";
import type { Plumtree } from "./plumtree.ts";

interface Sources {
  readonly self: { readonly epoch: number };
  readonly directory: Pick<Directory, "table" | "partitions">;
  readonly plumtree: Pick<Plumtree, "trees">;
  readonly fanout: { readonly routes: { readonly isSmall: boolean } };
}

/**
 * Builds a tree ahead of time, once the network is too large for connections between all peers. Without one, each of
 * the first publishers would flood. The peer with the lowest id becomes the root. Where direct fan-out is off, the
 * first messages build the trees, as in Plumtree.
 */
export function plantFirstTree(now: number, { self, directory, plumtree, fanout }: Sources): void {
  if (!fanout.routes.isSmall || directory.table.present <= smallNetworkMax) return;
  plumtree.trees.plant(now, self.epoch, () => directory.partitions.hasLowestId);
}
