/**
 * What clients, operators and bad luck do to a group. Faults that are merely random miss the bugs that need three
 * things to happen within a few milliseconds, so several of these aim at one rule each.
 */
import type { Raft } from "../../../src/durable/raft/raft.ts";
import type { Group, Replica } from "./group.ts";

const maxReplicas = 6;

/** Each one takes the replica to aim at, which is usually a leader. */
export function actionsOn(group: Group) {
  const { world } = group;
  const { dice } = world;
  const any = (): Replica => dice.pick(group.all);
  const call = (replica: Replica, input: (raft: Raft) => void): void => replica.holder?.call(input);
  let proposalCount = 0;

  function partition(side: readonly Replica[]): void {
    for (const outside of group.all.filter((replica) => !side.includes(replica)))
      for (const inside of side) {
        world.cut(inside.id, outside.id);
        world.cut(outside.id, inside.id);
      }
  }

  /** Each proposal is unique, and has 4 to 12 bytes. A former holder gets proposals too. */
  function propose(replica: Replica): void {
    const data = new Uint8Array(dice.between(4, 12));
    new DataView(data.buffer).setUint32(0, ++proposalCount);
    const process = replica.formerHolder?.raft.isLeader && world.chance(50) ? replica.formerHolder : replica.holder;
    process?.call((raft) => raft.propose(data));
  }

  function read(): void {
    for (const leader of group.leaders) leader.read();
  }

  function crash(replica: Replica): void {
    group.crash(replica);
    world.after(world.upTo(dice.pick([5, 2_000])), () => group.start(replica));
  }

  function accuse({ id }: Replica): void {
    for (const other of group.all) call(other, (raft) => raft.setAlive(id, false));
  }

  function isolate(replica: Replica): void {
    world.heal();
    partition([replica, ...group.all.filter(() => world.chance(20))]);
    accuse(replica);
  }

  function transfer(replica: Replica): void {
    call(replica, (raft) => raft.transferLeadership(any().id));
  }

  /** Moves one replica a step: from a stranger to a learner, to a voter, and out again. */
  function changeMembers(replica: Replica): void {
    call(replica, (raft) => {
      if (!raft.isLeader) return;
      const { id } =
        group.replicas.size < maxReplicas && world.chance(group.replicas.size < 3 ? 60 : 20) ? group.add() : any();
      const voters = raft.members.voters.filter((other) => other !== id);
      const learners = raft.members.learners.filter((other) => other !== id);
      if (raft.members.learners.includes(id)) voters.push(id);
      else if (!raft.members.voters.includes(id) || world.chance(50)) learners.push(id);
      if (voters.length > 0) raft.changeMembers({ voters, learners });
    });
  }

  return {
    propose,
    proposeMany(replica: Replica): void {
      for (let left = dice.between(2, 6); left > 0; left--) propose(replica);
    },
    read,
    changeMembers,
    transfer,
    compact: () => any().holder?.compact(dice.pick([0, 0, 3])),
    crash,
    crashAny: () => crash(any()),
    takeOver: (replica: Replica) => group.takeOver(dice.pick([replica, any()])),
    stall(replica: Replica): void {
      const { holder } = dice.pick([replica, replica, any()]);
      if (holder !== undefined) holder.stalledUntilMs = world.nowMs + world.upTo(3_000);
    },
    isolate,
    cutLink: ({ id }: Replica) => world.cut(id, any().id),
    cutAnyLink: () => world.cut(any().id, any().id),
    heal: () => world.heal(),
    accuse,
    giveAnyVerdict: () => call(any(), (raft) => raft.setAlive(any().id, world.chance(50))),
    doubt: () => call(any(), (raft) => raft.doubt()),
    /** Leaves a change that few have, to compete with those of the next leader. */
    changeMembersAlone(replica: Replica): void {
      isolate(replica);
      changeMembers(replica);
    },
    /** The leader has a fresh lease, and does not hear that its successor has won. */
    transferAlone(replica: Replica): void {
      read();
      transfer(replica);
      world.after(world.upTo(3 * world.conditions.maxDelayMs), () => partition([replica]));
    },
    /** The others forget all that they have not stored, while the leader's lease runs. */
    restartOthers(replica: Replica): void {
      partition([replica]);
      for (const other of group.all) if (other !== replica) group.restart(other);
    },
    /** A snapshot arrives that its receiver does not need, as if the transfer had been slow. */
    sendNeedlessSnapshot(replica: Replica): void {
      const { holder } = replica;
      const { id } = any();
      if (id !== replica.id) holder?.call(() => holder.sendSnapshot(id));
    },
    recover(): void {
      const survivor = any();
      if (world.chance(3) && survivor.disk.storage.lastIndex > 0) group.recover(survivor);
    },
  } satisfies Record<string, (replica: Replica) => void>;
}
