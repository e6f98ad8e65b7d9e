import type { Hello } from "../model/message.js";
import type { PeerSelf } from "../peer-events.js";

/** The version of the protocol that this code speaks. */
export const nativeVersion = 1;

/** The sender of a hello. */
export interface HelloSelf extends Pick<PeerSelf, "contact" | "epoch" | "network"> {
  /** Capability bits. Default: 0. */
  readonly capabilities?: number;
}

/** The first message on every link, from both sides. */
export function helloOf({ contact, epoch, network, capabilities = 0 }: HelloSelf): Hello {
  return { type: "hello", version: nativeVersion, network, capabilities, self: contact, epoch };
}
