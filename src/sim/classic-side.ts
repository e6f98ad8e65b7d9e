// biome-ignore-all lint/style/noRestrictedImports: a hash is pure, and browsers have no synchronous one.
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";
import { bridgeWith } from "../classic/bridge.js";
import type { MakeClassicSide } from "../core/classic.js";

/** Makes the classic side of a virtual peer. It needs nothing of Node.js. */
export const virtualClassicSide: MakeClassicSide = bridgeWith((bytes) => bytesToHex(sha256(bytes)));
