/** The code under test. Plans, the application, the network and the checks are the same for every version of it. */
import { AnswerError } from "../../../src/peer/api/errors.ts";
import { ownTags } from "../../../src/peer/api/membership/peer-filter.ts";
import { peerConfig } from "../../../src/protocol/core/config.ts";
import { SeedCore, seedDefaults } from "../../../src/protocol/seed/seed-core.ts";
import { virtualClassicSide } from "../../../src/sim/classic-side.ts";
import { messageBytes } from "../../../src/sim/message-bytes.ts";
import { trustingSignatures } from "../../../src/sim/trusting-signatures.ts";
import { VirtualPeer } from "../../../src/sim/virtual-peer.ts";

/** What a simulated run takes from the version that it checks. `--release` finds the same names in the last release. */
export interface Library {
  /** The version of the last release, if this is its library. Histories record it. */
  readonly release?: string | undefined;
  readonly VirtualPeer: typeof VirtualPeer;
  readonly AnswerError: typeof AnswerError;
  readonly ownTags: typeof ownTags;
  readonly peerConfig: typeof peerConfig;
  readonly SeedCore: typeof SeedCore;
  readonly seedDefaults: typeof seedDefaults;
  readonly virtualClassicSide: typeof virtualClassicSide;
  readonly messageBytes: typeof messageBytes;
  readonly trustingSignatures: typeof trustingSignatures;
}

/** The code under test, taken from these sources. */
export const ownLibrary: Library = {
  VirtualPeer,
  AnswerError,
  ownTags,
  peerConfig,
  SeedCore,
  seedDefaults,
  virtualClassicSide,
  messageBytes,
  trustingSignatures,
};
