/**
 * One seeded run of Raft in virtual time. A group forms, and suffers faults while its safety is checked at every
 * effect. Then the faults end, and it must commit again, and fall silent.
 */
import { actionsOn } from "./faults.ts";
import { type Counts, Group, type Settings } from "./group.ts";
import { check } from "./history.ts";
import { calm, World } from "./world.ts";

const stepCount = 300;

type Actions = ReturnType<typeof actionsOn>;

/** Throws a `Violation` at the first property that does not hold. */
export function fuzzRaft(randomSeed: number): Counts {
  const world = new World(randomSeed);
  const group = new Group(world, drawSettings(world));
  const actions = actionsOn(group);
  form(group, world.dice.pick([1, 2, 3, 3, 3, 4, 4, 5]));
  injectFaults(group, actions);
  checkLiveness(group, actions);
  checkSilence(group);
  return group.counts;
}

function drawSettings({ dice }: World): Settings {
  return {
    leaseMs: dice.pick([20, 250, 1_000]),
    resendTicks: dice.pick([1, 2, 2]),
    timeoutTicks: dice.pick([3, 6, 20]),
    maxBytesPerMessage: dice.pick([1, 1, 16, 1_000]),
    maxBytesInFlight: dice.pick([1, 300, 10_000]),
    maxLagEntries: dice.pick([0, 0, 4, 1_000]),
    maxBatchMs: dice.pick([0, 0, 1, 10]),
    isEncoded: dice.oneIn(8),
  };
}

/** Adds all others as learners, and promotes one at a time. */
function form(group: Group, size: number): void {
  const leader = group.add().holder!;
  const ids = [leader.replica.id, ...Array.from({ length: size - 1 }, () => group.add().id)];
  for (let count = 1; count <= size; count++) {
    group.world.run(1_000);
    const members = { voters: ids.slice(0, count), learners: ids.slice(count) };
    leader.call((raft) => check(raft.changeMembers(members) !== undefined, "liveness", "the group does not form"));
  }
  group.world.run(1_000);
}

function injectFaults(group: Group, actions: Actions): void {
  const { world } = group;
  const { dice } = world;
  world.conditions = {
    lossPercent: dice.pick([0, 0, 5, 30]),
    latePercent: dice.pick([0, 2, 20]),
    maxDelayMs: dice.pick([1, 10, 40]),
    maxSyncMs: dice.pick([2, 20, 80]),
  };
  // Each seed has its own mix, because a fault that is always there hides the bugs that need its absence.
  const { propose, read, heal, cutLink, changeMembers, isolate, crash } = actions;
  const drawn = Object.values(actions).flatMap((action) =>
    Array.from({ length: dice.pick([0, 0, 1, 3]) }, () => action),
  );
  const mix = [propose, propose, read, heal, ...drawn];
  const afterElection = [cutLink, changeMembers, isolate, crash, propose, read].filter(() => world.chance(40));
  group.onElected = (leader) => {
    for (const action of afterElection)
      if (world.chance(60)) world.after(world.upTo(dice.pick([0, 30, 150])), () => action(leader));
  };
  if (world.chance(20))
    group.onVoted = (voter) => {
      if (world.chance(50)) world.after(0, () => group.restart(voter));
    };
  if (world.chance(20))
    group.onCampaign = (candidate) => {
      if (world.chance(30)) world.after(0, () => group.takeOver(candidate));
    };

  const maxPauseMs = dice.pick([10, 50, 200]);
  for (let step = 0; step < stepCount; step++) {
    const leaders = group.leaders.map(({ replica }) => replica);
    dice.pick(mix)(dice.pick(leaders.length > 0 ? leaders : group.all));
    world.run(world.upTo(maxPauseMs));
  }
  group.onCampaign = group.onElected = group.onVoted = undefined;
  // Stalls, crashes and former holders end by themselves.
  world.run(4_000);
  world.conditions = calm;
  world.heal();
  world.run(5_000);
}

/** The failure detector is right again, and a call waits. All members must then apply a new entry. */
function checkLiveness(group: Group, { propose, read }: Actions): void {
  const { world } = group;
  for (const { holder } of group.all)
    holder!.call((raft) => {
      for (const { id } of group.all) raft.setAlive(id, true);
      raft.doubt();
    });
  world.run(10_000);
  const { leaders } = group;
  check(leaders.length === 1, "liveness", `${leaders.length} replicas lead after the faults have ended`);
  const leader = leaders[0]!;
  const index = leader.storage.lastIndex + 1;
  propose(leader.replica);
  read();
  world.run(10_000);
  const { voters, learners } = leader.raft.members;
  for (const replica of group.all) {
    const { id, holder } = replica;
    check(holder!.openReadCount === 0, "liveness", `a read of ${id} is never answered`);
    // It is the host's duty to stop replicas that are not members.
    if (!voters.includes(id) && !learners.includes(id)) group.remove(replica);
    else check(holder!.state.appliedIndex === index, "liveness", `${id} does not apply entry ${index}`);
  }
}

/** An idle group sends nothing and has no timer, also while a member that it can spare is down. */
function checkSilence(group: Group): void {
  const { world } = group;
  const expectSilence = (when: string): void => {
    world.run(3_000);
    const { sentCount } = world;
    world.run(60_000);
    check(world.sentCount === sentCount, "silence when idle", `messages are sent ${when}`);
    for (const { id, holder } of group.all)
      check(holder?.raft.needsTicks !== true, "silence when idle", `${id} needs a timer ${when}`);
  };
  expectSilence("while all members run");
  const leader = group.leaders[0]!;
  const { voters } = leader.raft.members;
  const spare = group.all.find(({ id }) => id !== leader.replica.id && (voters.length > 2 || !voters.includes(id)));
  if (spare === undefined) return;
  group.crash(spare);
  leader.call((raft) => {
    raft.setAlive(spare.id, false);
    raft.propose(new Uint8Array(1));
  });
  expectSilence(`while ${spare.id} is down`);
}
