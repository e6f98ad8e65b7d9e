import type { PeerRef } from "../../../src/operate/http/schemas.js";
import { keyOf } from "../../graph/picture.js";
import { open } from "../action-client.js";
import { printableText } from "../escapes.js";
import { shortIdOf } from "../incidents.js";
import { nameOf } from "../state.js";
import { localNameOf } from "./surveyed.js";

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
