import type { DirectoryConfig } from "../config.ts";
import { capabilitiesOf } from "../model/capabilities.ts";
import type { Hello } from "../model/message.ts";
import type { PeerSelf } from "../peer-events.ts";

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

/** The option `directory` of a hello's sender. Seeds and diagnostic tools have none, and work with either. */
export function directoryOf(sender: Pick<HelloSelf, "capabilities">): DirectoryConfig["directory"] | undefined {
  const { isPeer, topicTable } = capabilitiesOf(sender);
  if (!isPeer) return undefined;
  return topicTable ? "full" : "neighbors";
}

/**
 * Whether a hello names this peer's network, and the same `directory`. A peer that lists only its neighbors passes on
 * neither the member list nor the topic table, so the peers behind it would miss members, responders and subscribers.
 */
export function isOfSameNetwork(self: HelloSelf, hello: Hello): boolean {
  const [ours, theirs] = [directoryOf(self), directoryOf(hello)];
  return hello.network === self.network && (ours === undefined || theirs === undefined || ours === theirs);
}
