/**
 * The data of a log entry: the leader's time and random seed, and any number of changes.
 *
 * Specification: docs/internals/protocol/formats.md, "Entries".
 */

/** The version of this format, and of the state machines that apply it. */
export const machineVersion = 1;

/** The version, two times and the seed. */
const headBytes = 21;
/** The resource, and the length. */
const changeHeadBytes = 8;

/** The resource of the changes that concern the deployment itself. */
export const deploymentResource = 0;

/** What the leader decides for all changes of an entry. */
export interface EntryHead {
  readonly now: number;
  readonly wallMs: number;
  /** 32 random bits. */
  readonly seed: number;
}

/** One change in an entry. */
export interface EncodedChange {
  readonly resource: number;
  readonly bytes: Uint8Array;
}

/** The data of an entry with these changes. */
export function encodeEntry({ now, wallMs, seed }: EntryHead, changes: readonly EncodedChange[]): Uint8Array {
  let length = headBytes;
  for (const { bytes } of changes) length += changeHeadBytes + bytes.length;
  const data = Buffer.allocUnsafe(length);
  data[0] = machineVersion;
  data.writeDoubleBE(now, 1);
  data.writeDoubleBE(wallMs, 9);
  let end = data.writeUInt32BE(seed, 17);
  for (const { resource, bytes } of changes) {
    data.writeUInt32BE(resource, end);
    data.writeUInt32BE(bytes.length, end + 4);
    data.set(bytes, end + changeHeadBytes);
    end += changeHeadBytes + bytes.length;
  }
  return data;
}

/** The changes share their memory with the data. @throws Error if a later release has written the entry */
export function decodeEntry(bytes: Uint8Array): EntryHead & { readonly changes: readonly EncodedChange[] } {
  const data = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  if (data[0] !== machineVersion) throw laterVersionError(data[0]!);
  const changes: EncodedChange[] = [];
  for (let start = headBytes; start < data.length;) {
    const end = start + changeHeadBytes + data.readUInt32BE(start + 4);
    changes.push({ resource: data.readUInt32BE(start), bytes: data.subarray(start + changeHeadBytes, end) });
    start = end;
  }
  return { now: data.readDoubleBE(1), wallMs: data.readDoubleBE(9), seed: data.readUInt32BE(17), changes };
}

/** The error for data that this release can't apply. */
export function laterVersionError(version: number): Error {
  return new Error(
    `its data has version ${version}, and this release reads version ${machineVersion}: upgrade Hearsay`,
  );
}
