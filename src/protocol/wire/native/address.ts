/** Encodes an address compactly, as its kind, its IP or name, and its port. Each address has exactly one encoding. */
import { type Address, isIPv4, joinAddress, splitAddress } from "../../core/model/address.ts";
import type { ByteReader } from "./byte-reader.ts";
import { ByteWriter } from "./byte-writer.ts";
import { RecentTexts } from "./texts.ts";

const nameKind = 0;
const ipv4Kind = 4;
const ipv6Kind = 6;

const octets = 4;
const portBytes = 2;

/** Caches IPv4 addresses with their ports, because the same few come with every message. */
const recentIPv4 = new RecentTexts((bytes) => {
  const [a, b, c, d, high, low] = bytes;
  return joinAddress(`${a}.${b}.${c}.${d}`, high! * 256 + low!) ?? "";
});

/**
 * Caches the last encoded address. A publisher writes its own into every batch, and parsing it costs more than the rest
 * of the header.
 */
let last: { readonly value: Address | undefined; readonly bytes: Uint8Array } = {
  value: undefined,
  bytes: new Uint8Array(0),
};
const scratch = new ByteWriter();

/** The address of a peer. */
export const address = {
  write(to: ByteWriter, value: Address): void {
    if (value !== last.value) last = { value, bytes: scratch.alone((own) => writeSpelled(own, value)).slice() };
    to.raw(last.bytes);
  },

  /** Reads an address. Refuses port 0, and every spelling but the canonical one. */
  read(from: ByteReader): Address {
    const kind = from.u8();
    if (kind === ipv4Kind) {
      const known = from.known(recentIPv4, octets + portBytes);
      return known === "" ? from.fail("bad-address", "port 0") : (known as Address);
    }
    const spelled = readSpelled(from, kind);
    const joined = joinAddress(spelled, from.u16());
    // A name must not be an IP, and must have its canonical spelling. An IPv6 address must not contain an IPv4 one.
    if (joined === undefined || (kind === ipv6Kind ? !joined.startsWith("[") : splitAddress(joined).ip !== spelled)) {
      return from.fail("bad-address", "an address that is impossible, or not in its one form");
    }
    if (kind === nameKind && (isIPv4(spelled) || joined.startsWith("["))) {
      return from.fail("bad-address", "an IP in the place of a name");
    }
    return joined;
  },
};

function writeSpelled(to: ByteWriter, value: Address): void {
  const { ip, port } = splitAddress(value);
  if (ip.includes(":")) {
    to.u8(ipv6Kind);
    for (const group of groupsOf(ip)) to.u16(group);
  } else if (isIPv4(ip)) {
    to.u8(ipv4Kind);
    for (const octet of ip.split(".")) to.u8(Number(octet));
  } else {
    to.u8(nameKind);
    to.text(ip);
  }
  to.u16(port);
}

function readSpelled(from: ByteReader, kind: number): string {
  switch (kind) {
    case ipv6Kind: {
      const groups = Array.from({ length: 8 }, () => from.u16().toString(16));
      return groups.join(":");
    }
    case nameKind:
      return from.text();
    default:
      return from.fail("bad-address", `an address of kind ${kind}`);
  }
}

/** The eight groups of an IPv6 address in canonical spelling, which has no dotted end, and one `::` at most. */
function groupsOf(ip: string): number[] {
  const [head, tail] = ip.split("::").map((half) => (half === "" ? [] : half.split(":")));
  const before = head!.map((group) => Number.parseInt(group, 16));
  const after = (tail ?? []).map((group) => Number.parseInt(group, 16));
  return [...before, ...new Array<number>(8 - before.length - after.length).fill(0), ...after];
}
