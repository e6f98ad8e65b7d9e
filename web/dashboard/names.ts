/** The names of peers on the page. */
import type { DirectoryEntryAnswer } from "../../src/operate/http/schemas.ts";
import { isEnded } from "../graph/picture.ts";
import { shortIdOf } from "./incidents.ts";

/** What a peer's name is made of. */
export type Named = Pick<DirectoryEntryAnswer, "id" | "name" | "address" | "status" | "tags">;

/** Fits a DNS label, and so the usual name of a host or pod. It can't be mistaken for an address. */
const plainWord = /^[\w.-]{1,63}$/;

/**
 * Maps short peer IDs to display names. A name is the `name` tag, if that is a plain word. Duplicates get the address
 * appended, so that no peer can pose as another. An ended peer leaves the bare name to its successor.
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
