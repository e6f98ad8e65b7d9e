/** `hearsay up --demo`: keeps the shop running on a local network whose peers come and go. */

import { localQueues, openQueue, type Queue } from "../../../durable/queue/index.ts";
import { HearsayError } from "../../../peer/api/errors.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import type { LocalNetwork, RunningPeer } from "../local-network.ts";
import { mailQueue, placeOrder, priceTopic, serveShop, setUpShop } from "./shop.ts";

/** All peers share one process, so in a large network only the oldest ones run the shop. */
const instancesMax = 16;
/** One more than the two copies of a job, so that the queue stays available through a crash. */
const replicaCount = 3;
const orderIntervalMs = 250;

/** The shop on one peer. */
interface Instance {
  readonly running: RunningPeer;
  readonly peer: Peer;
  readonly mail: Promise<Queue>;
  isReplica: boolean;
  /**
   * Whether an order is in progress. A frozen peer's timeouts never fire, so orders would pile up without a limit of
   * one.
   */
  isOrdering: boolean;
}

/** Gives the native peers their roles in the shop, and lets them place orders in turn. */
export class Demo {
  readonly #network: LocalNetwork;
  readonly #copies: number;
  readonly #timer: NodeJS.Timeout;
  #instances: readonly Instance[] = [];
  #orders = 0;
  #leader: string | undefined;
  /** The shop is set up only once, so that a schedule which the user removes does not come back. */
  #isSetUp = false;

  /** Runs until {@link stop}. */
  constructor(network: LocalNetwork) {
    this.#network = network;
    this.#copies = this.#nativePeers().length > 1 ? 2 : 1;
    this.#timer = setInterval(() => {
      this.#assignRoles();
      this.#setUp();
      this.#announceLeader();
      this.#order();
    }, orderIntervalMs);
  }

  /** Places no more orders. Responders, workers and replicas end with their peers. */
  stop(): void {
    clearInterval(this.#timer);
  }

  #nativePeers(): RunningPeer[] {
    return this.#network.running.peers.filter(({ peer }) => peer.native !== undefined && peer.isJoined);
  }

  /**
   * Starts the shop on new peers, and replaces replicas that have ended. Otherwise the queue would stop after the
   * second kill.
   */
  #assignRoles(): void {
    const staying = this.#instances.filter(({ running }) => !running.hasEnded);
    const idle = this.#nativePeers().filter((one) => !staying.some(({ running }) => running === one));
    this.#instances = [...staying, ...idle.slice(0, instancesMax - staying.length).map(startInstance)];
    for (const instance of this.#instances.slice(0, replicaCount)) {
      if (instance.isReplica) continue;
      instance.isReplica = true;
      openQueue(instance.peer, mailQueue, { store: true, copies: this.#copies }).catch(ignoreFault);
    }
  }

  #setUp(): void {
    const [first] = this.#instances;
    if (this.#isSetUp || first === undefined) return;
    this.#isSetUp = true;
    first.mail.then(setUpShop).catch((error: unknown) => {
      ignoreFault(error);
      this.#isSetUp = false;
    });
  }

  #announceLeader(): void {
    const leaders = this.#instances.filter(isLeading);
    // Each side of a partition may have a leader, so only an undisputed one is named.
    if (leaders.length !== 1) return;
    const { name } = leaders[0]!.running;
    if (name === this.#leader) return;
    const isFirst = this.#leader === undefined;
    this.#leader = name;
    if (isFirst) this.#network.announce(name, `peers send requests to "${priceTopic}", and add jobs`);
    const hint = isFirst ? "; kill it, and watch the jobs continue" : "";
    this.#network.announce(name, `${name} leads the queue "${mailQueue}"${hint}`);
  }

  #order(): void {
    const free = this.#instances.filter(({ running, isOrdering }) => !running.isFrozen && !isOrdering);
    if (free.length === 0) return;
    const order = ++this.#orders;
    const instance = free[order % free.length]!;
    instance.isOrdering = true;
    void instance.mail
      .then((mail) => placeOrder(instance.peer, mail, order))
      .catch(ignoreFault)
      .finally(() => {
        instance.isOrdering = false;
      });
  }
}

function startInstance(running: RunningPeer): Instance {
  const { peer } = running.peer.native!;
  const mail = openQueue(peer, mailQueue);
  mail.then((queue) => serveShop(peer, queue)).catch(ignoreFault);
  return { running, peer, mail, isReplica: false, isOrdering: false };
}

function isLeading({ running, peer }: Instance): boolean {
  return !running.isFrozen && localQueues(peer).some(({ name, role }) => name === mailQueue && role === "leader");
}

/** Calls fail when the user kills or cuts off peers. The network already reports that, and the next order follows. */
function ignoreFault(error: unknown): void {
  if (!(error instanceof HearsayError)) throw error;
}
