/** Disks that go back in time, rot or fill up. `draw-disks.ts` draws these operations. */
import { type Keys, openKeys } from "../../../src/durable/keys/index.ts";
import { VirtualDisk } from "../../../src/sim/data-directory/virtual-disk.ts";
import { rejectionOf } from "../common/host.ts";
import { checkIntervalMs } from "../directories/conditions.ts";
import { inTurn } from "./changes.ts";
import { type Deployment, Stalled } from "./deployment.ts";
import { playFaults } from "./faults.ts";
import { expectHealth, expectService } from "./health.ts";
import type { Machine } from "./machine.ts";
import type { OperationOf } from "./plan.ts";

/** Long enough for all voters to get the last entry. */
const spreadMs = 1_000;
/** The room that a small disk has beyond what is stored. A full store leaves the load an eighth of it. */
const roomBytes = 6_000_000;
const valueBytes = 100_000;
const call = { waitMs: 60_000 };

/**
 * A machine returns with an earlier state of its disk. Or that state starts on a new machine, and the original returns
 * later. The other voters have all that it has confirmed, so nothing is excused.
 */
export async function restoreDisk(deployment: Deployment, operation: OperationOf<"restore">): Promise<void> {
  const { role, gapMs, ageMs, isCopy, faults } = operation;
  const original = deployment.find(role);
  const backup = new VirtualDisk(original.volume).backUp();
  await deployment.wait(ageMs);
  await deployment.idle(spreadMs);
  deployment.hasLoad = false;
  await deployment.stop([original], "power-loss");
  deployment.hasLoad = true;
  const [machine = original] = deployment.add(isCopy ? 1 : 0);
  deployment.note(`machine ${machine.slot} gets the disk that machine ${original.slot} had ${ageMs} ms earlier`);
  new VirtualDisk(machine.volume).restore(backup);
  deployment.leaders.loseVote(original);
  await deployment.wait(gapMs);
  await deployment.boot([machine]);
  await expectService(deployment, [machine]);
  await playFaults(deployment, faults);
  if (isCopy) await deployment.boot([original]);
}

/** All machines return with disks that were saved one after the other. The calls since the first backup may be undone. */
export async function restoreAll(
  deployment: Deployment,
  { role, gapMs, ageMs }: OperationOf<"restore-all">,
): Promise<void> {
  const { cluster, healthy } = deployment;
  const machines = inTurn(deployment, role);
  for (const what of ["order", "loss"] as const) deployment.excuse(what, "all disks are restored", healthy.atMs);
  const backups = [];
  for (const { volume } of machines) {
    backups.push(new VirtualDisk(volume).backUp());
    await deployment.wait(ageMs / 10);
  }
  await deployment.wait(ageMs);
  await deployment.stop(machines, "power-loss");
  deployment.note(
    `all machines get the disks that they had ${cluster.now - healthy.atMs} ms earlier, or a little less`,
  );
  for (const [index, { volume }] of machines.entries()) new VirtualDisk(volume).restore(backups[index]!);
  await deployment.boot(inTurn(deployment, "spare"), gapMs);
}

/** The disk of the only machine is damaged. It must go on with what it can read, and lose nothing without a report. */
export async function rot(deployment: Deployment, { how, gapMs }: OperationOf<"rot">): Promise<void> {
  const { machines, dice } = deployment;
  if (machines.length > 1) return;
  await deployment.wait(gapMs);
  await deployment.stop(machines, how);
  deployment.note("the disk of the only machine is damaged");
  deployment.unreportedDamage.push(machines[0]!.damageDisk(dice));
  await deployment.boot(machines);
}

/**
 * The disks are small, and a second store fills its part of them. It must be refused before they are full, and must not
 * stop the application, whose calls get no excuse. Its locks and deletions must still pass, also after the faults.
 */
export async function fill(deployment: Deployment, { role, isEveryDisk, faults }: OperationOf<"fill">): Promise<void> {
  const voter = deployment.find(role === "leader" ? role : "follower");
  const small = (isEveryDisk ? deployment.machines : [voter]).map(({ volume }) => volume);
  const capacityBytes = 2 * voter.storedBytes + roomBytes;
  for (const volume of small) volume.capacityBytes = capacityBytes;
  deployment.note(`${isEveryDisk ? "each disk" : `the disk of machine ${voter.slot}`} has ${capacityBytes} bytes`);
  await deployment.wait(checkIntervalMs + spreadMs);
  const value = "x".repeat(valueBytes);
  let count = 0;
  const refusal = await visit(deployment, async (keys) => {
    for (; count * valueBytes < capacityBytes / 2; count++) await keys.set(`${count}`, value, call);
  });
  if (refusal !== "busy")
    deployment.report("limits hold", `a store has taken ${count} large values, and then ${refusal}`);
  await expectService(deployment, deployment.machines);
  await playFaults(deployment, faults);
  await expectHealth(deployment);
  const outcome = await visit(deployment, async (keys) => {
    await (await keys.lock("full", call)).release();
    while (count > 0) if (!(await keys.delete(`${--count}`, call))) throw new Error(`the key ${count} is gone`);
    await keys.set("again", value, call);
  });
  if (outcome !== "resolved")
    deployment.report("limits hold", `a full store can't be emptied and used again: ${outcome}`);
  for (const volume of small) volume.capacityBytes = Number.POSITIVE_INFINITY;
}

/** Runs code on the second store. @returns `resolved`, or the code of its error */
async function visit(deployment: Deployment, code: (keys: Keys) => Promise<void>): Promise<string> {
  const machine: Machine = deployment.dice.pick(deployment.machines);
  const outcome = await deployment.ask(machine, async () => {
    await using keys = await openKeys(machine.process!.host.virtual.peer, "ballast");
    return await code(keys).then(() => ({ code: "resolved", text: "" }), rejectionOf);
  });
  if (outcome === undefined) {
    deployment.report("a majority is enough", `machine ${machine.slot} cannot open a second store`);
    throw new Stalled();
  }
  deployment.note(`the calls of machine ${machine.slot} on the second store end with ${outcome.code} ${outcome.text}`);
  return outcome.code;
}
