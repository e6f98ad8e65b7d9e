/** The guarantees of `elect` and `owners`, among the hosts of shards. */
import type { Peer, PeerState } from "../../../src/index.ts";
import type { Ledger } from "./ledger.ts";

const taskName = "report";
const keys = ["room-0", "room-1", "room-2", "room-3"];
const where = (peer: PeerState): boolean => peer.stableName !== undefined;

/** One run of the elected task. */
interface Run {
  readonly host: string;
  readonly peer: Peer;
  readonly signal: AbortSignal;
}

/** Lets each host take part in one election, and checks its runs. */
export class Roles {
  readonly #ledger: Ledger;
  readonly #atLeast: number | undefined;
  #runs: Run[] = [];

  constructor(ledger: Ledger, atLeast: number | undefined) {
    this.#ledger = ledger;
    this.#atLeast = atLeast;
  }

  /** The runs that have not been aborted. */
  get running(): Run[] {
    this.#runs = this.#runs.filter(({ signal }) => !signal.aborted);
    return this.#runs;
  }

  /** @param mayOverlap - whether a run of this process is excused for lasting beyond its successor's start */
  elect(host: string, peer: Peer, mayOverlap: (peer: Peer) => boolean): void {
    const ledger = this.#ledger;
    const task = (signal: AbortSignal): void => {
      ledger.record({ event: "elected", host });
      for (const other of this.running) {
        if (!ledger.isExclusive || ledger.mayBeUnaware(other.host) || mayOverlap(other.peer)) continue;
        ledger.violate("one leader at a time", `${host} starts the elected task, which still runs at ${other.host}`);
      }
      this.#runs = [...this.#runs, { host, peer, signal }];
    };
    peer.elect(taskName, task, { atLeast: this.#atLeast });
  }

  /** What is wrong with the leader or the owners that these peers name, which are all live hosts. */
  disagreement(peers: readonly Peer[]): string | undefined {
    const { running } = this;
    if (running.length !== 1) return `the elected task has ${running.length} runs`;
    const misled = peers.find((peer) => peer.electedPeer(taskName)?.id !== running[0]!.peer.id);
    if (misled !== undefined) return `${misled.address} does not name ${running[0]!.host} as the leader`;
    const zones = new Map(
      peers.flatMap((peer) => peer.peers({ where: { isSelf: true } })).map(({ id, zone }) => [id, zone]),
    );
    for (const key of keys) {
      for (const spread of [undefined, "zones"] as const) {
        const lists = peers.map((peer) => peer.owners(key, 2, { where, spread }).map(({ id }) => id));
        const owners = lists[0]!;
        const what = `the owners of ${key}${spread === undefined ? "" : " by zones"}`;
        if (lists.some((list) => list.join() !== owners.join())) return `the hosts disagree about ${what}`;
        if (new Set(owners.filter((id) => zones.has(id))).size !== Math.min(2, peers.length))
          return `${what} are not two different live hosts`;
        const ownZones = new Set(owners.map((id) => zones.get(id)));
        if (spread !== undefined && ownZones.size < Math.min(2, new Set(zones.values()).size))
          return `${what} share a zone`;
      }
    }
    return undefined;
  }
}
