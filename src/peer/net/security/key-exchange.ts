/**
 * Prefers X25519 among the groups that OpenSSL's configuration allows. With P-384, which some configurations list
 * first, a handshake takes three times as long.
 *
 * Node.js can set the groups, but not read them. A ClientHello lists them, so one is written into a buffer.
 */

import { Duplex } from "node:stream";
import tls, { type SecureContext } from "node:tls";
import { hasOpenSsl } from "../../api/js-runtime.ts";

/** OpenSSL's names for the groups of TLS 1.3, by their numbers in RFC 8446, 4.2.7. None is post-quantum. */
const groupNames: Readonly<Record<number, string>> = {
  23: "P-256",
  24: "P-384",
  25: "P-521",
  29: "X25519",
  30: "X448",
  256: "ffdhe2048",
  257: "ffdhe3072",
  258: "ffdhe4096",
  259: "ffdhe6144",
  260: "ffdhe8192",
};
const x25519 = 29;
const supportedGroupsExtension = 10;

/** The allowed groups with X25519 first, as `ecdhCurve`. Undefined if the runtime's own order should stay. */
export function preferredGroups(context: SecureContext): string | undefined {
  // The operator has chosen the groups for this process, or the runtime has its own TLS library.
  if (tls.DEFAULT_ECDH_CURVE !== "auto" || !hasOpenSsl) return undefined;
  return reordered(groupsOf(clientHelloOf(context)));
}

/** Moves X25519 to the front. Undefined if that is unnecessary, or if an unknown group might be post-quantum. */
export function reordered(groups: readonly number[]): string | undefined {
  if (groups.indexOf(x25519) <= 0 || !groups.every((group) => group in groupNames)) return undefined;
  return [x25519, ...groups.filter((group) => group !== x25519)].map((group) => groupNames[group]).join(":");
}

/** Captures the ClientHello of a context. Empty if the runtime does not write it synchronously. */
export function clientHelloOf(secureContext: SecureContext): Buffer {
  const chunks: Buffer[] = [];
  const socket = new Duplex({ read() {}, write: (chunk: Buffer, _encoding, done) => done(void chunks.push(chunk)) });
  const client = tls.connect({ socket, secureContext });
  client.on("error", () => {
    // The client has no server and is destroyed at once, so errors are expected.
  });
  client.destroy();
  return Buffer.concat(chunks);
}

/** The extension `supported_groups` of a ClientHello in its record (RFC 8446, 4.1.2). Empty if there is none. */
export function groupsOf(hello: Buffer): number[] {
  if (hello.length < 5 || hello.length < 5 + hello.readUInt16BE(3)) return [];
  // Skip the record and message headers, the version and the random bytes. Then skip session id, ciphers and
  // compression.
  let at = 5 + 4 + 2 + 32;
  at += 1 + hello.readUInt8(at);
  at += 2 + hello.readUInt16BE(at);
  at += 1 + hello.readUInt8(at);
  for (at += 2; at < hello.length; at += 4 + hello.readUInt16BE(at + 2)) {
    if (hello.readUInt16BE(at) !== supportedGroupsExtension) continue;
    return Array.from({ length: hello.readUInt16BE(at + 4) / 2 }, (_, i) => hello.readUInt16BE(at + 6 + 2 * i));
  }
  return [];
}
