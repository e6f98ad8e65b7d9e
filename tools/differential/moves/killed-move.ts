/**
 * A move whose process is killed: from some request on, nothing more reaches either backend, not even its cleanup. Or
 * one that loses a single request, and can clean up.
 */
import { type IQueueBackend, Queue } from "bullmq";
import { Redis } from "ioredis";
import { moveQueue } from "../../../src/integrations/bullmq/index.ts";
import { type AnyQueue, queueName, type Side } from "../side.ts";

/** The workers of a run have BullMQ's default limit for stalls. */
export const moveOptions = { maxStalledCount: 1 };

const killed = new Error("the process was killed");

// A killed process handles no error, so this one may go unhandled.
process.on("unhandledRejection", (reason) => {
  if (reason !== killed) throw reason;
});

/** Lets a number of requests through. */
class Fuse {
  readonly #sent: unknown[] = [];
  readonly #losesOne: boolean;
  #left = Number.POSITIVE_INFINITY;

  constructor(losesOne: boolean) {
    this.#losesOne = losesOne;
  }

  get isBlown(): boolean {
    return this.#left < 0;
  }

  arm(requests: number): void {
    this.#left = requests;
  }

  /** Counts a request. @returns whether it may be sent */
  admits(): boolean {
    this.#left--;
    return this.#losesOne ? this.#left !== -1 : this.#left >= 0;
  }

  /** Remembers the reply to a request that was sent, and returns it. */
  track<Reply>(reply: Reply): Reply {
    this.#sent.push(reply);
    return reply;
  }

  /** Resolves once the requests that were sent have taken effect. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#sent);
  }
}

/** The queue of a side, as the doomed process has opened it. */
interface Doomed {
  readonly queue: AnyQueue;
  close(): Promise<void>;
}

/** A move also uses Redis's client directly, so the fuse is in that client. */
async function onRedis(side: Side, fuse: Fuse): Promise<Doomed> {
  const client = new Redis({ ...side.backend.address, lazyConnect: true });
  await client.connect();
  const send = client.sendCommand.bind(client);
  // A pipeline is written at once, to a stream of its own, and so counts as one request.
  const verdicts = new WeakMap<object, boolean>();
  client.sendCommand = (command, stream) => {
    const request = stream ?? command;
    if (!verdicts.has(request)) verdicts.set(request, fuse.admits());
    if (verdicts.get(request)) return fuse.track(send(command, stream));
    command.reject(killed);
    return command.promise;
  };
  const queue: AnyQueue = new Queue(queueName, { prefix: side.prefix, connection: client }, side.backend.factory);
  return { queue, close: () => queue.close().finally(() => client.disconnect()) };
}

async function onHearsay(side: Side, fuse: Fuse): Promise<Doomed> {
  let real: IQueueBackend;
  const queue: AnyQueue = new Queue(queueName, side.options, (...args) => {
    real = side.backend.factory(...args);
    return new Proxy(real, {
      get(target, name) {
        const value = Reflect.get(target, name);
        if (typeof value !== "function" || name === "constructor") return value;
        return (...given: unknown[]) =>
          fuse.admits() ? fuse.track(value.apply(target, given)) : Promise.reject(killed);
      },
    });
  });
  return { queue, close: () => real.close() };
}

/**
 * Starts a move, and kills it after a number of requests.
 *
 * @param losesOne - fail only the next request instead
 * @returns false if it has ended before that
 */
export async function killMove(source: Side, target: Side, requests: number, losesOne = false): Promise<boolean> {
  const fuse = new Fuse(losesOne);
  const open = (side: Side): Promise<Doomed> => (side.backend.address === undefined ? onHearsay : onRedis)(side, fuse);
  const [from, to] = await Promise.all([open(source), open(target)]);
  try {
    await Promise.all([from.queue.getVersion(), to.queue.getVersion()]);
    fuse.arm(requests);
    await moveQueue(from.queue, to.queue, moveOptions);
  } catch (error) {
    if (!fuse.isBlown) throw error;
  } finally {
    await fuse.settled();
    await Promise.all([from.close(), to.close()]);
  }
  return fuse.isBlown;
}
