/** The names of peers on the page. */
import type { DirectoryEntryAnswer } from "../../src/http/schemas.js";
import { isEnded } from "../graph/picture.js";
import { shortIdOf } from "./incidents.js";

/** What a peer's name is made of. */
export type Named = Pick<DirectoryEntryAnswer, "id" | "name" | "address" | "status" | "tags">;

/** As long as a label of DNS, and so the usual name of a host or pod. It can't look like an address. */
const plainWord = /^[\w.-]{1,63}$/;

/**
 * The name of each peer, by the first digits of its id: its tag `name`, if that is a plain word. If others have the
 * same, the address follows, so that no peer can pass for another. Ended peers leave the bare name to their successor.
 */
export function labelsOf(peers: readonly Named[]): ReadonlyMap<string, string> {
  const all = new Map<string, Set<string>>();
  const living = new Map<string, Set<string>>();
  const tagOf = ({ tags }: Named) => (Object.hasOwn(tags, "name") ? tags.name! : "");
  for (const peer of peers) {
    for (const uses of isEnded(peer.status) ? [all] : [all, living]) {
      uses.set(tagOf(peer), (uses.get(tagOf(peer)) ?? new Set()).add(peer.address));
    }
  }
  const labelOf = (peer: Named) => {
    const tag = tagOf(peer);
    if (!plainWord.test(tag)) return peer.name ?? peer.address;
    return (isEnded(peer.status) ? all : living).get(tag)!.size === 1 ? tag : `${tag} (${peer.address})`;
  };
  return new Map(peers.flatMap((peer) => (peer.id === null ? [] : [[shortIdOf(peer.id), labelOf(peer)]])));
}
