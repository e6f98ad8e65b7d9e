/**
 * A peer's identity: an Ed25519 key (RFC 8032). Other peers know the peer by a hash of the public key. Without the
 * private key, nobody can pretend to be this peer.
 */
import { createHash, createPrivateKey, type KeyObject, randomBytes } from "node:crypto";
import { type PeerId, parsePeerId, peerIdBytes } from "../../../protocol/core/model/identity.ts";

/** A peer's key, and its id. */
export interface Identity {
  /** The first 16 bytes of the SHA-256 of the public key, in hex. */
  readonly id: PeerId;
  /** The 32 bytes of the public key. */
  readonly publicKey: Uint8Array;
  /** The key for signing. It never leaves this process and the file that it was loaded from. */
  readonly privateKey: KeyObject;
}

/** Creates a new, random identity. */
export function createIdentity(): Identity {
  return identityOf(ed25519KeyOf(randomBytes(32)));
}

/** The Ed25519 key for its 32 secret bytes. In PKCS #8 they follow a fixed header (RFC 8410). */
export function ed25519KeyOf(secretBytes: Uint8Array): KeyObject {
  const head = Buffer.from("302e020100300506032b657004220420", "hex");
  return createPrivateKey({ key: Buffer.concat([head, secretBytes]), format: "der", type: "pkcs8" });
}

/** The id for an Ed25519 key, private or public. */
export function idOfKey(key: KeyObject): PeerId {
  return identityOf(key).id;
}

/** The identity for an Ed25519 key. */
export function identityOf(privateKey: KeyObject): Identity {
  const { x } = privateKey.export({ format: "jwk" });
  const publicKey = new Uint8Array(Buffer.from(x!, "base64url"));
  return { id: idOfKeyBytes(publicKey), publicKey, privateKey };
}

/** The id for the 32 bytes of a public key. */
export function idOfKeyBytes(publicKey: Uint8Array): PeerId {
  const hash = createHash("sha256").update(publicKey).digest("hex");
  return parsePeerId(hash.slice(0, 2 * peerIdBytes))!;
}
