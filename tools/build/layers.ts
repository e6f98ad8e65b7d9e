/**
 * Five folders of `src/` only group their parts into layers. The package has the same parts without
 * those folders, so tools translate between the two kinds of path.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";

const layers = ["protocol", "peer", "durable", "integrations", "operate"];

/** A path below `src/` without its layer: `durable/queue/index.ts` becomes `queue/index.ts`. */
export function withoutLayer(path: string): string {
  const [first, ...rest] = path.split("/");
  return layers.includes(first!) ? rest.join("/") : path;
}

/** The reverse of {@link withoutLayer}, for a file below this folder. */
export function withLayer(folder: string, path: string): string {
  return layers.map((layer) => `${layer}/${path}`).find((one) => existsSync(join(folder, one))) ?? path;
}

/**
 * The source file in another checkout that an import of `src/` names. Undefined for any other import.
 *
 * @param id - such as `../../src/peer/api/peer.ts`
 */
export function sourceIn(checkout: string, id: string): string | undefined {
  const path = /^(?:\.\.\/)+src\/(.*\.ts)$/.exec(id)?.[1];
  return path && join(checkout, "src", path);
}
