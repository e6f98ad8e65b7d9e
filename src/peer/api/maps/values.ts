/** The values of shared maps, as applications see them. */
import type { Entry } from "../../../protocol/core/model/message.ts";
import type { PeerState } from "../../../protocol/core/model/record.ts";
import { type Bytes, copyOf, isTransferred, readJson, readText, WithPayload } from "../messages/payload.ts";

/**
 * A value keeps its bytes under this symbol. Reactive stores wrap values in proxies, through which a `#private` field
 * is unreadable.
 */
const held: unique symbol = Symbol("bytes");

/**
 * Copies `payload` lazily, because most values are read only as text. The getter is defined on each instance, since
 * `{ ...value }` would skip a getter on the prototype.
 */
const payloadProperty: PropertyDescriptor = {
  enumerable: true,
  get(this: SharedValue): Bytes {
    const own = heldBy(this);
    if (!own.isCopy || isTransferred(own.bytes)) Object.assign(own, { bytes: copyOf(own.stored), isCopy: true });
    return own.bytes as Bytes;
  },
};

/**
 * A value's bytes. `stored` belongs to the map's entry, and `bytes` is the same array until the application asks for
 * its copy.
 */
interface Held {
  readonly stored: Uint8Array;
  bytes: Uint8Array;
  isCopy: boolean;
}

/** The class does not declare this member, because a program's declarations could not name it in `{ ...value }`. */
function heldBy(value: SharedValue): Held {
  return (value as SharedValue & { readonly [held]: Held })[held];
}

/**
 * All readers of a map get the same object for a value. If one of them transfers the copy to a worker thread, the copy
 * becomes empty, and the others must get the stored bytes again.
 */
function bytesOf({ stored, bytes }: Held): Uint8Array {
  return isTransferred(bytes) ? stored : bytes;
}

/** One value of a shared map. */
export class SharedValue extends WithPayload {
  /** Name of the map. */
  readonly map: string;
  /** The key under which the value is stored. */
  readonly key: string;
  /** A copy for this application. Writing into it does not change what other peers get. */
  declare readonly payload: Bytes;
  /**
   * When the value was written, in milliseconds since 1970. A `set` is always later than the value that it replaced. A
   * default has a time at the start of 1970.
   */
  readonly writtenAt: number;

  constructor({ map, key, value, time }: Entry) {
    super();
    this.map = map;
    this.key = key;
    this.writtenAt = time;
    Object.defineProperty(this, held, { value: { stored: value, bytes: value, isCopy: false }, writable: true });
    Object.defineProperty(this, "payload", payloadProperty);
  }

  override text(): string {
    return readText(bytesOf(heldBy(this)));
  }

  override json<T = unknown>(): T {
    return readJson<T>(bytesOf(heldBy(this)));
  }
}

/** An entry of a presence map: something that is present at one peer. */
export class Present extends SharedValue {
  /** The peer that tracks this entry. */
  readonly peer: PeerState;

  constructor(entry: Entry, peer: PeerState) {
    super(entry);
    this.peer = peer;
  }
}

/** The application's object for an entry with a value. `peer`: the owner of a presence entry. */
export function sharedValueOf(entry: Entry, peer: PeerState | undefined): SharedValue {
  return peer === undefined ? new SharedValue(entry) : new Present(entry, peer);
}
