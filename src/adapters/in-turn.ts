/** A queue in front of the peer, so that adapters may send many messages at once. */
import type { Peer, PeerId } from "../index.js";

/**
 * Highest total cost of messages that are sent but not acknowledged. Others wait in this queue. The peer's own limits
 * are 4,096 messages and 4 MiB. Beyond them, messages wait in the peer, and fail after 5 seconds.
 */
const openCostMax = 4_000_000;
/** Cost of each message, besides its payload bytes. It allows at most 4,000 messages at a time. */
const messageCost = 1_000;
/** Highest total cost of one queue: 256 MiB, which are four of the largest messages. */
const costMax = 268_435_456;

interface Line {
  readonly waiting: Set<{ readonly cost: number; send(): Promise<void> }>;
  /** Total cost of sent messages that are not acknowledged. */
  openCost: number;
  /** Total cost of sent and waiting messages. */
  cost: number;
}

/** Queues of each peer, by receiver. Undefined: messages that are published to all. */
const linesOf = new WeakMap<Peer, Map<PeerId | undefined, Line>>();

/**
 * Publishes the parts of a message, or sends them to one peer. Messages to the same receiver go out in the order of the
 * calls. Settles like `publish` with `allowAlone`, or like `send`. If the queue is full, it rejects with the code
 * `busy`, and sends no part.
 */
export async function sendInTurn(
  peer: Peer,
  to: PeerId | undefined,
  topic: string,
  parts: readonly Uint8Array[],
): Promise<void> {
  const lines = linesOf.get(peer) ?? new Map<PeerId | undefined, Line>();
  linesOf.set(peer, lines);
  const line = lines.get(to) ?? { waiting: new Set(), openCost: 0, cost: 0 };
  if (line.cost >= costMax) {
    const message = `${line.waiting.size} messages already wait to be sent: send more slowly, or await each one`;
    throw Object.assign(new Error(message), { code: "busy" });
  }
  lines.set(to, line);
  const goOn = () => {
    for (const next of line.waiting) {
      if (line.openCost >= openCostMax) return;
      line.waiting.delete(next);
      line.openCost += next.cost;
      void next.send().then(() => {
        line.openCost -= next.cost;
        line.cost -= next.cost;
        goOn();
      });
    }
    if (line.openCost === 0) lines.delete(to);
  };
  const queue = (payload: Uint8Array) =>
    new Promise<void>((resolve, reject) => {
      const cost = payload.length + messageCost;
      line.cost += cost;
      const send = () =>
        to === undefined ? peer.publish(topic, payload, { allowAlone: true }) : peer.send(to, topic, payload);
      line.waiting.add({ cost, send: () => send().then(() => resolve(), reject) });
      goOn();
    });
  await Promise.all(parts.map(queue));
}
