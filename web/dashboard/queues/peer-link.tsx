import type { PeerRef } from "../../../src/operate/http/schemas.ts";
import { keyOf } from "../../graph/picture.ts";
import { open } from "../action-client.ts";
import { printableText } from "../escapes.ts";
import { shortIdOf } from "../incidents.ts";
import { nameOf } from "../state.ts";
import { localNameOf } from "./surveyed.ts";

/** The name of a replica or a worker. Of one that the member list has forgotten, only the id is known. */
export function peerName(peer: PeerRef): string {
  return printableText(localNameOf(peer) ?? (nameOf(peer) || shortIdOf(peer.id ?? "")));
}

/** A button that opens a peer's panel. */
export function PeerLink({ peer }: { readonly peer: PeerRef }) {
  return (
    <button type="button" class="link" onClick={() => open(localNameOf(peer) ?? keyOf(peer))}>
      {peerName(peer)}
    </button>
  );
}
