/** The base of component-level tests: a context without a network, which records what one component does. */

import type { ComponentContext } from "../../../src/protocol/core/component.ts";
import type { LinkId } from "../../../src/protocol/core/effects.ts";
import type { Address } from "../../../src/protocol/core/model/address.ts";
import type { Neighbor } from "../../../src/protocol/core/model/identity.ts";
import type { Message } from "../../../src/protocol/core/model/message.ts";
import { seededRandom } from "../../../src/protocol/core/random.ts";
import { createTiming } from "../../../src/protocol/core/timing/timing.ts";

/** @param emit - receives the component's events */
export function partIo<Event>(emit: (now: number, event: Event) => void = () => {}) {
  const sent: [link: LinkId, message: Message][] = [];
  const dialed: Address[] = [];
  const closed: LinkId[] = [];
  const neighbors: Neighbor[] = [];
  const io: ComponentContext<Event> = {
    ...createTiming(),
    random: seededRandom(1),
    neighbors,
    dial: (address) => (dialed.push(address) - 1) as LinkId,
    send: (link, message) => void sent.push([link, message]),
    close: (link) => void closed.push(link),
    emit,
  };
  return {
    io,
    /** Everything that was sent, in order. */
    sent,
    dialed,
    neighbors,
    closed,
    /** Lets time pass: runs the component's timers when they are due. */
    run(until: number, from = 0): void {
      for (let now = from; io.timers.next <= until;) {
        now = Math.max(now, io.timers.next);
        io.timers.run(now);
      }
    },
  };
}
