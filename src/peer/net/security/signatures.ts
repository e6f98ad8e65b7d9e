/**
 * Ed25519 signatures (RFC 8032). The hash of the signer's key is its peer id. Each signature comes with the public key,
 * so others can check it without knowing the peer.
 */
import { createPublicKey, type KeyObject, sign, verify } from "node:crypto";
import { lruSet } from "../../../protocol/core/collections/lru.ts";
import type { PeerId } from "../../../protocol/core/model/identity.ts";
import { proofBytes } from "../../../protocol/core/model/record.ts";
import type { Signatures, Verdict } from "../../../protocol/core/model/signatures.ts";
import { sealedBatch } from "../../../protocol/wire/native/batch.ts";
import { signedPartOf, withProof } from "../../../protocol/wire/native/signed.ts";
import { now } from "../platform/clock.ts";
import { type Identity, idOfKeyBytes } from "./keys.ts";

const keyBytes = 32;

/** Limit of cached keys. Beyond it, a signature check must first create its key, which makes it slightly slower. */
const keysMax = 1_024;
const keys = new Map<string, { readonly id: PeerId; readonly key: KeyObject }>();
/**
 * Each deployment brings new keys, and those of the replaced peers would stay for months. So a new key clears a cache
 * that is older than this. The keys that are still in use come back with their next signature.
 */
const keysMaxAgeMs = 3_600_000;
let keysClearedAt = Number.NEGATIVE_INFINITY;

/** The public key, followed by the signature on these bytes. @param proof - where to write them */
export function proofOf(
  { publicKey, privateKey }: Identity,
  bytes: Uint8Array,
  proof: Uint8Array = new Uint8Array(proofBytes),
): Uint8Array {
  proof.set(publicKey);
  proof.set(sign(null, bytes, privateKey), keyBytes);
  return proof;
}

/**
 * Public keys of small order, without the sign in the last bit. Anybody can sign for such a key, and runtimes disagree
 * on whether the signature is valid. So one peer would pass on what another one considers forged.
 */
const weakKeys = new Set([
  "00".repeat(32),
  `01${"00".repeat(31)}`,
  "26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc05",
  "c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac037a",
  `ec${"ff".repeat(30)}7f`,
  `ed${"ff".repeat(30)}7f`,
  `ee${"ff".repeat(30)}7f`,
]);

/** Whether `proof` is the {@link proofOf} the peer with this id. */
export function isProven(id: PeerId, bytes: Uint8Array, proof: Uint8Array): boolean {
  const known = knownKey(Buffer.from(proof.buffer, proof.byteOffset, Math.min(keyBytes, proof.length)));
  return known?.id === id && verify(null, bytes, known.key, proof.subarray(keyBytes));
}

/** The key for these bytes; undefined if they are not a key, or a weak one. */
function knownKey(bytes: Buffer): { readonly id: PeerId; readonly key: KeyObject } | undefined {
  const x = bytes.toString("base64url");
  const before = keys.get(x);
  if (before !== undefined) return before;
  const id = idOfKeyBytes(bytes);
  const unsigned = Buffer.from(bytes);
  unsigned[keyBytes - 1]! &= 0x7f;
  if (weakKeys.has(unsigned.toString("hex"))) return undefined;
  try {
    const key = createPublicKey({ key: { kty: "OKP", crv: "Ed25519", x }, format: "jwk" });
    const known = { id, key };
    clearOldKeys();
    lruSet(keys, x, known, keysMax);
    return known;
  } catch {
    // Half of all numbers are not points of the curve. Deno notices that here, and Node.js when it checks a signature.
    return undefined;
  }
}

function clearOldKeys(): void {
  if (now() - keysClearedAt < keysMaxAgeMs) return;
  keys.clear();
  keysClearedAt = now();
}

/**
 * How a peer with a secret or certificate signs statements, and checks those of others.
 *
 * @param trustsUnsigned - for a network that changes from plain to encrypted links
 */
export function signaturesOf(identity: Identity, trustsUnsigned: boolean): Signatures {
  return {
    isSigning: true,
    sign: (statement) => withProof(statement, (bytes, room) => proofOf(identity, bytes, room)),
    seal: sealedBatch,
    verify(statement): Verdict {
      const { signer, bytes, proof } = signedPartOf(statement);
      if (proof === undefined) return trustsUnsigned ? "believed" : "ignored";
      if (isProven(signer, bytes, proof)) return "believed";
      // Peers without a secret forward everything, because they can't check signatures. So don't blame them for a
      // forgery.
      return trustsUnsigned ? "ignored" : "forged";
    },
  };
}
