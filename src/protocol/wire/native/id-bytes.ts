/** A cache for the bytes of the peer ids that are written into frames. Parsing an id costs more than looking it up. */
import { type PeerId, peerIdBytes } from "../../core/model/identity.ts";

const cached = new Map<PeerId, Uint8Array>();
/** The cache is cleared at this size, which is about 130 kB. */
const cachedMax = 512;
/**
 * Each deployment brings new ids, and those of the replaced peers would stay for months. So a new id also clears the
 * cache after this many lookups. That is several times its size, so parsing the ids in use again costs little.
 */
const lookupsPerClear = 8 * cachedMax;
let lookupsLeft = lookupsPerClear;

/** The bytes of an id on the wire. The caller must not change them. */
export function bytesOfId(id: PeerId): Uint8Array {
  if (lookupsLeft > 0) lookupsLeft--;
  return cached.get(id) ?? parseAndCache(id);
}

function parseAndCache(id: PeerId): Uint8Array {
  const bytes = new Uint8Array(peerIdBytes);
  for (let i = 0; i < peerIdBytes; i++)
    bytes[i] = (hexValue(id.charCodeAt(2 * i)) << 4) | hexValue(id.charCodeAt(2 * i + 1));
  if (cached.size >= cachedMax || lookupsLeft === 0) {
    cached.clear();
    lookupsLeft = lookupsPerClear;
  }
  cached.set(id, bytes);
  return bytes;
}

function hexValue(code: number): number {
  return code < 58 ? code - 48 : code - 87;
}
