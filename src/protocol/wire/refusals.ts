/** Every reason for which a reader refuses bytes. `net/connections/refusals.ts` has the other reasons to refuse a connection. */

/** Why native bytes were not read. Close the connection, and log this. */
export interface NativeRefusal {
  /**
   * - `no-preamble`: the connection does not begin with the preamble.
   * - `untrusted`: this program has no secret that the other side accepts.
   * - `other-version`: the preamble is that of another version of the frames.
   * - `unknown-type`: a type below 128 that this version does not have.
   * - `too-long`: a frame or a payload above its limit. No memory was allocated for it.
   * - `truncated`: a body ends in the middle of a field.
   * - `trailing-bytes`: a body continues after its last field.
   * - `bad-number`: not in its shortest form, or above the field's limit.
   * - `bad-text`: not UTF-8.
   * - `bad-address`: of unknown kind, at port 0, or not in its canonical form.
   * - `bad-value`: a value without a meaning.
   * - `too-many`: a list above its limit.
   * - `incomplete`: the other side ended in the middle of a frame.
   */
  readonly reason:
    | "no-preamble"
    | "untrusted"
    | "other-version"
    | "unknown-type"
    | "too-long"
    | "truncated"
    | "trailing-bytes"
    | "bad-number"
    | "bad-text"
    | "bad-address"
    | "bad-value"
    | "too-many"
    | "incomplete";
  /** One sentence for a log. It quotes nothing that the other side has sent, except numbers. */
  readonly message: string;
}

/** Thrown where a field is read, and caught where its frame is read. */
export class Malformed extends Error {
  readonly reason: NativeRefusal["reason"];

  constructor(reason: NativeRefusal["reason"], message: string) {
    super(message);
    this.name = "Malformed";
    this.reason = reason;
  }
}

/** Why classic bytes were not read. Close the connection, and log this. */
export interface ClassicRefusal {
  /**
   * - `not-a-message`: no further bytes can make it a message.
   * - `ambiguous`: registrations without a separator, which can be split in several ways.
   * - `too-long`: a message of more than `maxClassicMessageBytes`, or a peer list of more than 1 MiB.
   * - `not-utf8`: a byte that belongs to no character.
   * - `incomplete`: the other side ended in the middle of a message.
   */
  readonly reason: "not-a-message" | "ambiguous" | "too-long" | "not-utf8" | "incomplete";
  /** The number of discarded bytes, which includes all bytes that had not been parsed. */
  readonly bytes: number;
  /** The first of these bytes in printable ASCII, others as `\xhh`. At most 80 characters, safe in a log. */
  readonly preview: string;
}
