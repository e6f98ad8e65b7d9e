/** What happens to operators: power and disks fail, and variables, options and clocks are wrong. */
import { inTurn, recover } from "./changes.ts";
import type { Deployment } from "./deployment.ts";
import { playFaults, strike } from "./faults.ts";
import { aloneMs, expectHealth, expectService, expectSilence } from "./health.ts";
import type { Machine } from "./machine.ts";
import type { Operation, OperationOf } from "./plan.ts";

function breakDisk(deployment: Deployment, machine: Machine, how: "lose" | "damage"): void {
  deployment.note(`the disk of machine ${machine.slot} is ${how === "lose" ? "lost" : "damaged"}`);
  deployment.excuse("repeats", "of a broken disk");
  deployment.leaders.loseVote(machine);
  if (how === "lose") machine.loseDisk();
  else machine.damageDisk(deployment.dice);
}

/** A machine returns at its address, with an empty or damaged disk. */
export async function disk(deployment: Deployment, { role, how, gapMs, faults }: OperationOf<"disk">): Promise<void> {
  const machine = deployment.find(role);
  await deployment.stop([machine], "power-loss");
  breakDisk(deployment, machine, how);
  await deployment.wait(gapMs);
  deployment.start(machine);
  await playFaults(deployment, faults);
}

/** All machines stop, and boot in any order. The most outdated ones run alone for a while. */
export async function reboot(deployment: Deployment, operation: OperationOf<"reboot">): Promise<void> {
  const { role, how, gapMs, lags, losesDisk } = operation;
  const order = inTurn(deployment, role);
  const wiped = losesDisk && order.length >= 3 ? order.slice(0, 1) : [];
  const lagging = lags && order.length >= 3 ? [deployment.find("follower", order.slice(1))] : [];
  const heal = lagging.length > 0 ? strike(deployment, "partition", lagging) : undefined;
  deployment.burst();
  await deployment.wait(1_500);
  if (how === "drain") for (const machine of order) await deployment.stop([machine], how);
  else await deployment.stop(order, how);
  await heal?.();
  for (const machine of wiped) breakDisk(deployment, machine, "lose");
  await deployment.boot([...wiped, ...lagging]);
  if (lagging.length > 0) await deployment.wait(aloneMs);
  const rest = inTurn(deployment, "spare").filter(({ isDown }) => isDown);
  await deployment.boot(rest, gapMs);
}

/** A machine misses some calls, and returns with only its directory. Later it gets its variables back. */
export async function noPeers(deployment: Deployment, { role, keepsPort }: OperationOf<"no-peers">): Promise<void> {
  const [machine, ...others] = inTurn(deployment, role) as [Machine, ...Machine[]];
  deployment.send(machine, [deployment.load.uncontended(3_000)]);
  await deployment.wait(500);
  await deployment.stop([machine], "power-loss");
  await expectService(deployment, others);
  // The power loss must not excuse the jobs that the machine repeats when it returns.
  deployment.excuses.endAll(deployment.cluster.now);
  await deployment.wait(aloneMs);
  await deployment.boot([machine], 0, { peers: [], lacksPort: !keepsPort });
  await deployment.wait(aloneMs);
  await deployment.stop([machine], "drain");
  await deployment.boot([machine]);
}

/** A script with `copies: 1` runs once, next to the application or while that is stopped. */
export async function script(deployment: Deployment, { role, gapMs }: Operation): Promise<void> {
  const { cluster, library, machines, dice, load } = deployment;
  const machine = deployment.find(role);
  const stopped = dice.oneIn(3) ? [machine] : [];
  await deployment.stop(stopped, "drain");
  const process = cluster.launch(machine, { library, peers: machines, lacksPort: true, isScript: true });
  deployment.note(`a script starts on machine ${machine.slot} as peer ${process.host.number}`);
  cluster.sendCommand(process.host.number, { do: "calls", stages: [[load.uncontended(0)]] });
  await deployment.expect("calls settle", () => !process.record.calls[0]?.settled && "the script hangs");
  await deployment.wait(gapMs);
  cluster.end(process, "drain");
  await deployment.expect("calls settle", () => !process.host.hasExited && "the script's drain hangs");
  await deployment.boot(stopped);
}

/** A machine boots with a wrong clock, perhaps as the first of all. Later the clock is corrected. */
export async function clock(deployment: Deployment, operation: OperationOf<"clock">): Promise<void> {
  const { role, byMs, rebootsAll, gapMs } = operation;
  const [machine, ...others] = inTurn(deployment, role) as [Machine, ...Machine[]];
  const stopped = rebootsAll ? others : [];
  deployment.send(machine, [deployment.load.uncontended(30_000)]);
  await deployment.wait(500);
  await deployment.stop([machine, ...stopped], "power-loss");
  const correct = deployment.cluster.begin({ do: "clock", slot: machine.slot, byMs, forMs: Number.MAX_SAFE_INTEGER });
  await deployment.boot([machine]);
  await deployment.wait(gapMs);
  await deployment.boot(stopped);
  await expectHealth(deployment);
  deployment.note(`the clock of machine ${machine.slot} is corrected`);
  correct();
}

/** A machine's clock steps while it runs, and steps back after the faults. */
export async function clockJump(deployment: Deployment, operation: OperationOf<"clock-jump">): Promise<void> {
  const { role, byMs, gapMs, faults } = operation;
  const { slot } = deployment.find(role);
  deployment.burst();
  const correct = deployment.cluster.begin({ do: "clock", slot, byMs, forMs: Number.MAX_SAFE_INTEGER });
  await deployment.wait(gapMs);
  await playFaults(deployment, faults);
  deployment.note(`the clock of machine ${slot} is corrected`);
  correct();
}

/** A machine dies soon after each start, perhaps while it reads its files or catches up. */
export async function crashLoop(deployment: Deployment, { role, livesMs }: OperationOf<"crash-loop">): Promise<void> {
  const machine = deployment.find(role);
  for (const lifeMs of livesMs) {
    await deployment.stop([machine], "power-loss");
    await deployment.wait(300);
    deployment.start(machine);
    await deployment.wait(lifeMs);
  }
  await deployment.opened([machine]);
}

/** Two of the three voters are lost and replaced. The queue must wait for the recovery. */
export async function loseMajority(deployment: Deployment, operation: OperationOf<"lose-majority">): Promise<void> {
  const { leaders } = deployment;
  const survivor = deployment.find(operation.role);
  const lost = deployment.machines.filter((one) => one !== survivor && leaders.voters.includes(one));
  await deployment.stop(lost, "power-loss");
  deployment.remove(lost);
  await deployment.wait(operation.gapMs);
  await deployment.boot(deployment.add(Math.max(0, 3 - deployment.machines.length)));
  await expectSilence(deployment);
  await recover(deployment, survivor, {});
  if (!operation.returns) return;
  await expectHealth(deployment);
  deployment.excuse("order", "the voters from before a recovery return");
  deployment.machines = [...deployment.machines, ...lost];
  await deployment.boot(lost, operation.gapMs);
}

/** An operator tries a recovery although only one machine is down. */
export async function needlessRecovery(deployment: Deployment, { role, gapMs }: Operation): Promise<void> {
  const { recoverQueue } = deployment.library;
  const [down, other] = inTurn(deployment, role) as [Machine, Machine];
  await deployment.stop([down], "power-loss");
  await deployment.wait(gapMs);
  if (recoverQueue && (await deployment.ask(other, (queue) => recoverQueue(queue, {}))))
    deployment.report("a majority is enough", "a recovery was not refused, although a majority is in reach");
  await deployment.boot([down]);
}
