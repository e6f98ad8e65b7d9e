/** Follows who leads and who votes, so that faults can be aimed, and so that a history shows it. */
import type { VoterStatus } from "../../../src/durable/queue/index.ts";
import type { MachineCluster } from "./cluster.ts";
import type { Machine } from "./machine.ts";

/** What the leaders of one run have said of themselves. */
export class Leaders {
  /** How often a machine has begun to lead, or a leader has changed its voters. */
  changes = 0;
  /** The machine that has made the latest change. */
  latest: Machine | undefined;
  /** The voters after the latest change. */
  voters: readonly (Machine | undefined)[] = [];
  /** The voters in each change since {@link forgetEarlier}. A voter that no machine has is undefined. */
  lists: (Machine | undefined)[][] = [];
  /** The sizes of the lists of voters that leaders have had. */
  readonly voterCounts: Set<number> = new Set();
  /** A directory of another service that has had a vote, since {@link forgetEarlier}. */
  votingNeighbor: Machine | undefined;
  readonly #cluster: MachineCluster;
  readonly #seen = new Map<Machine, string>();
  readonly #places = new Map<string, Machine | undefined>();
  /** The voters that have gone with their disk, although their address is still in use. */
  readonly #lost = new Set<string>();

  constructor(cluster: MachineCluster) {
    this.#cluster = cluster;
  }

  /** Records a line for each change. */
  observe(): void {
    for (const machine of this.#cluster.machines) {
      const { status } = machine.local ?? {};
      // The directories of another service may say what the queue waits for, and their voters are not the queue's.
      if (status === undefined || machine.kind === "neighbor") {
        this.#seen.delete(machine);
        continue;
      }
      const voters = status.voting?.voters;
      const list = voters?.map((voter) => this.#machineOf(voter)) ?? this.#keepers();
      // A candidate has a status too. Faults must not mistake it for a leader before it has found its majority.
      const leads = status.voting?.hasMajority ?? true;
      const identity = `${leads} ${voters?.map(({ id }) => id).sort() ?? list.map((one) => one!.slot)}`;
      if (this.#seen.get(machine) === identity) continue;
      this.#seen.set(machine, identity);
      if (leads) {
        this.changes++;
        this.latest = machine;
        this.voters = list;
        if (status.voting?.needsMajority) this.voterCounts.add(list.length);
      }
      this.lists.push(list);
      if (leads) this.votingNeighbor ??= voters && list.find((one) => one?.kind === "neighbor");
      const names = list.map(
        (one, index) => `${one?.slot ?? "gone"}${voters ? `:${voters[index]!.id.slice(0, 8)}` : ""}`,
      );
      const does = leads ? "leads" : "lacks a majority";
      const text = `machine ${machine.slot} ${does}, with ${voters ? "the voters" : "copies on"} ${names.join(" ")}`;
      this.#cluster.record(machine.process!.host.number, { event: "note", text });
    }
  }

  /** Keeps only the present leader and its voters. Call it when the queue is healthy. */
  forgetEarlier(): void {
    this.lists = [];
    this.votingNeighbor = undefined;
    this.#seen.clear();
    this.observe();
  }

  /** Whether these machines are a majority under every voter list that may be in force. */
  isMajority(machines: readonly Machine[]): boolean {
    const votesIn = (list: (Machine | undefined)[]): number => machines.filter((one) => list.includes(one)).length;
    return this.lists.every((list) => 2 * votesIn(list) > list.length);
  }

  /** Notes that a machine's vote has gone with its disk. */
  loseVote(machine: Machine): void {
    this.lists = this.lists.map((list) => list.map((one) => (one === machine ? undefined : one)));
    for (const [id, place] of this.#places) if (place === machine) this.#lost.add(id);
  }

  #machineOf({ id, address }: VoterStatus): Machine | undefined {
    if (this.#lost.has(id)) return undefined;
    const machine = this.#cluster.machines.find((one) => one.address.split(":")[0] === address.split(":")[0]);
    this.#places.set(id, machine);
    return machine;
  }

  /** For a queue that has no voters yet, the closest thing is the machines that keep a copy. */
  #keepers(): Machine[] {
    return this.#cluster.machines.filter(({ local }) => local?.role === "leader" || local?.role === "follower");
  }
}
