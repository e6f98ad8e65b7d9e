// biome-ignore-all lint/style/noRestrictedImports: a hash is pure.
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";
import { bridgeWith } from "../protocol/classic/bridge.ts";
import type { MakeClassicSide } from "../protocol/core/classic.ts";

/** Makes the bridge for a virtual peer that meets classic programs, in tests and experiments. */
export const virtualClassicSide: MakeClassicSide = bridgeWith((bytes) => bytesToHex(sha256(bytes)));
