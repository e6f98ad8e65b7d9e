// biome-ignore-all lint/style/noRestrictedImports: a hash is pure, and browsers have no synchronous one.
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";
import { bridgeWith } from "../classic/bridge.js";
import type { MakeClassicSide } from "../core/classic.js";

/** Makes the bridge to the classic protocol for a virtual peer. It needs nothing of Node.js, so it runs in browsers. */
export const virtualClassicSide: MakeClassicSide = bridgeWith((bytes) => bytesToHex(sha256(bytes)));
