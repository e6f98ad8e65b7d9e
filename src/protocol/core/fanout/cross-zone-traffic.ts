import type { ByteCounter, LinkId } from "../effects.ts";
import type { PooledConnection } from "../links/connection.ts";
import { zoneOf } from "../model/reserved-tags.ts";
import type { SessionContext } from "../session/session.ts";

/**
 * Counts the bytes that this peer sends to peers of other zones, which cloud providers bill. The core does not know the
 * size of a frame, so it only selects the connections, and the driver counts.
 */
export class CrossZoneTraffic {
  readonly #context: SessionContext;
  readonly #countBytes: (link: LinkId, counter: ByteCounter) => void;
  readonly #counter: ByteCounter = { bytes: 0 };
  readonly #zone: string | undefined;
  /** The connections to processes whose records, and so whose zones, are still unknown. */
  readonly #unknown = new Set<PooledConnection>();

  /** @param countBytes - see `Effects.countBytes` */
  constructor(context: SessionContext, countBytes: (link: LinkId, counter: ByteCounter) => void) {
    this.#context = context;
    this.#countBytes = countBytes;
    this.#zone = zoneOf({ tags: context.self.tags ?? {} });
  }

  /** Undefined if this peer has no zone. */
  get bytes(): number | undefined {
    return this.#zone === undefined ? undefined : this.#counter.bytes;
  }

  /** A pooled connection has opened, closed, or stopped being congested. */
  onConnectionChanged(connection: PooledConnection): void {
    if (this.#zone === undefined) return;
    if (this.#context.links.isOpen(connection)) this.#classify(connection);
    else this.#unknown.delete(connection);
  }

  onMembersChanged(): void {
    for (const connection of this.#unknown) this.#classify(connection);
  }

  #classify(connection: PooledConnection): void {
    const { self, epoch } = connection.hello;
    const record = this.#context.members.get(self.id);
    if (record?.epoch !== epoch) this.#unknown.add(connection);
    else {
      this.#unknown.delete(connection);
      if ((zoneOf(record) ?? this.#zone) !== this.#zone) this.#countBytes(connection.link, this.#counter);
    }
  }
}
