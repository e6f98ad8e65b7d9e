/** Deletes a second queue and uses its name again, while all machines run or while some are away with their disks. */

import type { Endpoint } from "../../../src/durable/queue/endpoint/endpoint.ts";
import { registryOf } from "../../../src/durable/queue/local-queues.ts";
import type { Queue } from "../../../src/durable/queue/types.ts";
import type { Peer } from "../../../src/peer/api/peer.ts";
import { keepsRowsOf } from "../common/databases.ts";
import { Dice } from "../common/dice.ts";
import { readyMs } from "./changes.ts";
import { type Deployment, Stalled } from "./deployment.ts";
import { strike } from "./faults.ts";
import { expectService } from "./health.ts";
import { monthMs } from "./load.ts";
import type { Machine } from "./machine.ts";
import type { MachinePlan, Operation, OperationOf } from "./plan.ts";

const tenant = "tenant";
/** Long enough for a failover, and for a standby to take the place of a missing voter. */
const repairMs = 15_000;
const call = { waitMs: 60_000 };

/** Whether a seed belongs to the plans with deletions. */
export const isDeletionSeed = (randomSeed: number): boolean => randomSeed >= 800_000 && randomSeed < 810_000;

/** The machines and the operation of such a seed. */
export function drawDeletions(randomSeed: number): Pick<MachinePlan, "machines" | "operations"> {
  const dice = new Dice(randomSeed * 613 + 7);
  const machines = dice.pick([3, 4, 4, 4, 5, 5]);
  const absences = dice.repeat(1, machines === 5 ? 2 : 1, () =>
    dice.pick(["power-loss", "power-loss", "drain", "freeze", "partition"]),
  );
  // The replicas delete their files a second after the last handle has closed.
  const aroundDeletion = (): number => dice.pick([0, 500, dice.between(990, 1_060), dice.between(990, 1_060), 3_000]);
  const reusesAfterMs: (number | null)[] = dice.oneIn(5) ? Array(6).fill(3_000) : dice.repeat(1, 2, aroundDeletion);
  if (dice.oneIn(3)) reusesAfterMs[reusesAfterMs.length - 1] = null;
  const operation: Operation = {
    do: "delete",
    role: dice.pick(["leader", "follower", "follower", "spare"]),
    gapMs: dice.pick([0, 300, 3_000]),
    absences,
    strikesAfterMs: dice.oneIn(3) ? aroundDeletion() : undefined,
    reusesAfterMs,
    others: dice.pick(["stay", "stay", "replace", "stop"]),
  };
  return { machines, operations: [operation] };
}

/** Whether a seed belongs to the plans with short-lived queues. */
export const isChurnSeed = (randomSeed: number): boolean => randomSeed >= 840_000 && randomSeed < 850_000;

/** The plan of such a seed. */
export function drawChurn(dice: Dice): Pick<MachinePlan, "machines" | "operations" | "syncMaxMs"> {
  const livesMs = dice.repeat(16, 24, () => dice.pick([0, 0, 0, 0, 30, 700]));
  const operation: Operation = { do: "churn", role: "leader", gapMs: 0, livesMs };
  return { machines: dice.pick([2, 3, 3, 3, 4, 5]), syncMaxMs: 1, operations: [operation] };
}

/** While all machines run, `deleteQueue` must find the queue gone, and no voter may keep a row of it. */
export async function churn(deployment: Deployment, { livesMs }: OperationOf<"churn">): Promise<void> {
  deployment.hasLoad = false;
  for (const [round, lifeMs] of livesMs.entries()) {
    const machine = deployment.dice.pick(deployment.machines);
    const { library, host } = machine.process!;
    const name = deployment.dice.oneIn(4) ? tenant : `${tenant}-${round}`;
    deployment.note(`machine ${machine.slot} creates and deletes the queue ${name}`);
    const result = await deployment.ask(machine, async () => {
      const queue = await library.openQueue(host.virtual.peer, name, {});
      await queue.add("", call);
      if (lifeMs > 0) await host.sleep(lifeMs);
      await queue.close();
      return library.deleteQueue(host.virtual.peer, name, { waitMs: repairMs });
    });
    if (result?.isGone !== true) deployment.report("nothing left over", `the deleted queue ${name} is still listed`);
    await expectNoRows(deployment, name);
  }
  deployment.hasLoad = true;
}

function expectNoRows(deployment: Deployment, queue: string): Promise<void> {
  return deployment.expect("nothing left over", () => {
    const keeper = deployment.machines.find(({ process }) => keepsRowsOf(process!.host.virtual.peer, queue));
    return keeper && `machine ${keeper.slot} keeps rows of the deleted queue`;
  });
}

/** Whatever disk returns, the queue must work, and have exactly what was added since its last deletion. */
export async function deleteTenant(deployment: Deployment, operation: OperationOf<"delete">): Promise<void> {
  const { strikesAfterMs, reusesAfterMs, role, others, gapMs } = operation;
  // A majority must stay.
  const absences = operation.absences.slice(0, Math.floor((deployment.machines.length - 1) / 2));
  const { dice } = deployment;
  const away: Machine[] = [];
  const returns: (() => Promise<void>)[] = [];
  const present = (): Machine[] => deployment.machines.filter((one) => !away.includes(one));
  const sendAway = (how: (typeof absences)[number]): void => {
    const wanted = role === "spare" ? "standby" : role;
    const fitting = present().filter((one) => roleInTenant(one) === wanted);
    away.push(dice.pick(fitting.length > 0 ? fitting : present()));
    returns.push(strike(deployment, how, away.slice(-1)));
  };
  deployment.hasLoad = false;
  let names = await fill(deployment, dice.pick(present()), "first");
  await deployment.wait(2_000);
  for (const how of strikesAfterMs === undefined ? absences : absences.slice(0, -1)) {
    sendAway(how);
    await deployment.wait(repairMs);
  }
  for (const [round, reuseAfterMs] of reusesAfterMs.entries()) {
    const strikes = round === 0 && strikesAfterMs !== undefined;
    // `deleteQueue` waits until the queue is gone, so nothing could strike before that.
    await erase(deployment, dice.pick(present()), !strikes && (reuseAfterMs ?? 3_000) >= 3_000 && dice.oneIn(2));
    if (strikes) await deployment.wait(strikesAfterMs);
    if (strikes) sendAway(absences.at(-1)!);
    await deployment.wait(Math.max(0, (reuseAfterMs ?? repairMs) - (strikes ? strikesAfterMs : 0)));
    names = reuseAfterMs === null ? [] : await fill(deployment, dice.pick(present()), `round-${round}`);
    await deployment.wait(strikes ? repairMs : 1_000);
  }
  if (others === "replace") for (const old of present()) await replace(deployment, old);
  const stopped = others === "stop" ? present() : [];
  await deployment.stop(stopped, "drain");
  for (const comeBack of returns) await comeBack();
  await deployment.opened(away);
  await deployment.wait(gapMs);
  await deployment.boot(stopped, gapMs);
  await expectService(deployment, deployment.machines);
  await deployment.wait(repairMs);
  if (names.length === 0) await expectNoRows(deployment, tenant);
  for (const machine of [away[0]!, dice.pick(present())]) await expectContent(deployment, machine, names);
  deployment.hasLoad = true;
}

function roleInTenant({ process }: Machine): string | undefined {
  return process!.library.localQueues(process!.host.virtual.peer).find(({ name }) => name === tenant)?.role;
}

/** Opens the queue on a machine, runs code on it, and closes it. Ends the run if that fails. */
async function visit<Value>(
  deployment: Deployment,
  machine: Machine,
  what: string,
  code: (queue: Queue, peer: Peer) => Promise<Value>,
): Promise<Value> {
  const { library, host } = machine.process!;
  deployment.note(`machine ${machine.slot} ${what}`);
  const outcome = await deployment.ask(machine, async () => {
    const queue = await library.openQueue(host.virtual.peer, tenant, {});
    const result = await code(queue, host.virtual.peer).then((value) => ({ value }), String);
    await queue.close();
    return result;
  });
  if (typeof outcome === "object") return outcome.value;
  deployment.report("a majority is enough", `machine ${machine.slot} ${what}, and gets ${outcome ?? "an error"}`);
  throw new Stalled();
}

/** Adds a job and a schedule. @returns what a read must then find */
function fill(deployment: Deployment, machine: Machine, name: string): Promise<string[]> {
  return visit(deployment, machine, `adds ${name} to the second queue`, async (queue) => {
    await queue.add("", { key: name, delayMs: monthMs, ...call });
    await queue.schedule(name, "", { everyMs: monthMs, ...call });
    return [`delayed ${name}`, `schedule ${name}`, `delayed repeat:${name}`];
  });
}

/** Deletes the queue with `deleteQueue`, or as BullMQ's `obliterate` does. */
async function erase(deployment: Deployment, machine: Machine, usesDeleteQueue: boolean): Promise<void> {
  const { library, host } = machine.process!;
  if (usesDeleteQueue) {
    deployment.note(`machine ${machine.slot} deletes the second queue`);
    const result = await deployment.ask(machine, () =>
      library.deleteQueue(host.virtual.peer, tenant, { waitMs: repairMs }),
    );
    if (result !== undefined) return;
    deployment.report("a majority is enough", `machine ${machine.slot} cannot delete the second queue`);
    throw new Stalled();
  }
  await visit(deployment, machine, "obliterates the second queue", async (queue, peer) => {
    await queue.pause(call);
    await registryOf<Endpoint>(peer).byName.get(tenant)!.client.command(queue, "erase", { evenRunning: true }, call);
  });
}

async function replace(deployment: Deployment, old: Machine): Promise<void> {
  const added = deployment.add(1);
  await deployment.boot(added);
  await expectService(deployment, added);
  await deployment.wait(readyMs);
  deployment.remove([old]);
  await deployment.stop([old], "drain");
}

async function expectContent(deployment: Deployment, machine: Machine, wanted: readonly string[]): Promise<void> {
  const found = await visit(deployment, machine, "reads the second queue", async (queue) => {
    const names = (await queue.schedules(call)).map(({ name }) => `schedule ${name}`);
    for (const state of ["waiting", "delayed", "doubtful"] as const)
      for await (const { key } of queue.list(state)) names.push(`${state} ${key!.replace(/^(repeat:.*):\d+$/, "$1")}`);
    return names;
  });
  const [lost, back] = [wanted.filter((one) => !found.includes(one)), found.filter((one) => !wanted.includes(one))];
  if (lost.length > 0) deployment.report("no job lost", `the second queue lacks [${lost}]`);
  if (back.length > 0) deployment.report("commands take effect", `the deleted queue has got [${back}] back`);
}
