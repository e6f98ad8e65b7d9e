/** The operations that only a store needs. The others are those of the workload `machines`. */
import { openKeys } from "../../../src/durable/keys/index.ts";
import type { Guarantee } from "../common/checks/violation.ts";
import type { CallRecord } from "../common/history.ts";
import type { KeySighting } from "../common/lines.ts";
import { recover } from "../machines/changes.ts";
import { type Deployment, Stalled, stallMs } from "../machines/deployment.ts";
import { playFaults, strike } from "../machines/faults.ts";
import { aloneMs, expectHealth, expectService } from "../machines/health.ts";
import type { Machine } from "../machines/machine.ts";
import type { OperationOf } from "../machines/plan.ts";
import { storeName } from "./app.ts";
import { isSetAside } from "./checks.ts";
import { defaultLockTtlMsOf } from "./load.ts";
import { lineMs } from "./lock-checks.ts";
import type { KeyCall } from "./plan.ts";

/** A store confirms writes again this soon after the loss of its leader. */
const failoverMs = 7_000;
/** Enough for a transfer of several pages. */
const ballast = { keys: 12, bytes: 60_000 };
/** More deletions than a copy remembers for a transfer of changes. */
const floodKeys = 8_300;

/** Has a machine make a call. @returns a function that finds its record, once it has begun */
function begin(deployment: Deployment, machine: Machine, call: KeyCall): () => CallRecord | undefined {
  const plan = { ...call, callTimeoutMs: stallMs / 2 };
  const { calls } = machine.process!.record;
  deployment.send(machine, [plan]);
  return () => calls.findLast((one) => one.plan === plan);
}

/** Has a machine make calls at once, and waits for them. Ends the run unless all succeed. */
async function make(deployment: Deployment, machine: Machine, calls: readonly KeyCall[]): Promise<CallRecord[]> {
  const records = calls.map((call) => begin(deployment, machine, call));
  await deployment.expect("calls settle", () => records.some((record) => !record()?.settled) && "a call hangs");
  const failed = records.find((record) => record()!.settled!.code !== "resolved");
  if (failed === undefined) return records.map((record) => record()!);
  deployment.report("a majority is enough", `${failed()!.name} has failed: ${failed()!.settled!.text}`);
  throw new Stalled();
}

/**
 * An idle leader stalls, and is cut off meanwhile. When it goes on, nothing has told it of its successor, and it is asked
 * for a key that the successor has written. The model checks its answer.
 */
async function askDeposedLeader(deployment: Deployment): Promise<void> {
  const leader = deployment.find("leader");
  const write = deployment.load.uncontended(0);
  await deployment.idle(500);
  const [heal, thaw] = [strike(deployment, "partition", [leader]), strike(deployment, "freeze", [leader])];
  await make(deployment, deployment.machines.find((one) => one !== leader)!, [write]);
  deployment.send(leader, [{ kind: "get", key: write.key!, callTimeoutMs: 1_000 }]);
  await thaw();
  await deployment.wait(1_000);
  await heal();
  await expectHealth(deployment);
}

/**
 * The leader's machine fails while it holds one lock, and another machine a second. The others must soon write again
 * and get the first lock, and the second must outlast the failover.
 */
export async function failover(deployment: Deployment, { how }: OperationOf<"failover">): Promise<void> {
  const { cluster, machines, clients, dice, load } = deployment;
  await askDeposedLeader(deployment);
  const leader = deployment.find("leader");
  const others = [...machines, ...clients].filter((one) => one !== leader);
  const hold = (key: string): KeyCall => ({ kind: "lock", key, waitMs: 30_000 });
  const ttlMs = defaultLockTtlMsOf(leader.process!.record);
  await make(deployment, leader, [hold("orphaned")]);
  const [kept] = await make(deployment, dice.pick(others), [hold("kept")]);
  await deployment.wait(dice.between(0, 2_000));
  const [end, fromMs] = [strike(deployment, how, [leader]), cluster.now];
  const expectWithin = async (guarantee: Guarantee, record: () => CallRecord | undefined, limitMs: number) => {
    await deployment.wait(fromMs + limitMs - cluster.now, () => record()?.settled !== undefined);
    if (record()?.settled?.code !== "resolved")
      deployment.report(guarantee, `${record()?.name} has no result ${limitMs} ms after the leader's ${how}`);
  };
  const writes = others.map((machine) => begin(deployment, machine, load.uncontended(0)));
  const waiter = begin(deployment, dice.pick(others), { kind: "lock", key: "orphaned" });
  for (const write of writes) await expectWithin("a majority is enough", write, failoverMs);
  await expectWithin("a lock becomes free", waiter, failoverMs + ttlMs + lineMs);
  const { call } = kept!.called;
  if (cluster.history.lines.some((line) => line.event === "lock" && line.call === call && line.code === "expired"))
    deployment.report("leases hold", `${kept!.name} is lost in a failover`);
  await end();
}

/** A follower misses writes and deletions. The faults strike while it has received a part of them. */
export async function interrupt(deployment: Deployment, operation: OperationOf<"interrupt">): Promise<void> {
  const { how, floods, faults } = operation;
  const { machines, load } = deployment;
  const [leader, absent] = [deployment.find("leader"), deployment.find("follower")];
  const doomed = [load.uncontended(0), load.uncontended(0)];
  await make(deployment, leader, doomed);
  await deployment.wait(100);
  const end = strike(deployment, how, [absent]);
  // Until the leader has given up on the follower, it would send the log instead of a transfer.
  await deployment.wait(aloneMs);
  await make(deployment, leader, [
    ...doomed.map(({ key }): KeyCall => ({ kind: "delete", key: key! })),
    ...Array.from({ length: ballast.keys }, () => ({ ...load.uncontended(0), bytes: ballast.bytes })),
  ]);
  if (floods) await flood(deployment, leader);
  const before = new Map(machines.map((machine) => [machine, machine.storedBytes]));
  await end();
  const isFilling = (machine: Machine): boolean => machine.storedBytes > (before.get(machine) ?? 0) + ballast.bytes;
  await deployment.wait(2 * aloneMs, () => machines.some(isFilling));
  await playFaults(deployment, faults);
}

/** Writes keys that expire soon. They are too many for the history. */
async function flood(deployment: Deployment, machine: Machine): Promise<void> {
  await deployment.ask(machine, async () => {
    await using keys = await openKeys(machine.process!.host.virtual.peer, storeName);
    await Promise.all(Array.from({ length: floodKeys }, (_none, index) => keys.set(`flood-${index}`, 0, { ttlMs: 1 })));
  });
  await deployment.wait(2_000);
}

/** Two sides that both have a working store. `winners` must keep theirs once `join` has brought them together. */
interface Sides {
  readonly winners: readonly Machine[];
  readonly losers: readonly Machine[];
  join(): Promise<void>;
}

/** An operator recovers the store on a machine that is only cut off, while the other voters carry on. */
async function splitByRecovery(deployment: Deployment, survivor: Machine): Promise<Sides> {
  const losers = deployment.machines.filter((one) => one !== survivor);
  const added = deployment.add(1);
  const winners = [survivor, ...added];
  const join = strike(deployment, "partition", winners);
  await deployment.boot(added);
  await deployment.wait(aloneMs);
  await recover(deployment, survivor, {});
  return { winners, losers, join };
}

/** Empty machines that know only each other found a second store, and then restart with the addresses of all. */
async function splitByFirstStart(deployment: Deployment): Promise<Sides> {
  const winners = deployment.machines;
  const losers = deployment.add(2);
  deployment.excuse("order", "new machines found the store a second time");
  await deployment.boot(losers, 0, { peers: losers });
  const join = async (): Promise<void> => {
    await deployment.stop(losers, "drain");
    await deployment.boot(losers);
  };
  return { winners, losers, join };
}

/**
 * Both sides of a split confirm writes. Afterwards the store must have exactly the keys of one side, and the other
 * side's must be in a file that was set aside and reported. Of an unrelated store, the keys that only it has are added.
 */
export async function diverge(deployment: Deployment, { by, role }: OperationOf<"diverge">): Promise<void> {
  const { cluster, load } = deployment;
  const { winners, losers, join } = await (by === "recovery"
    ? splitByRecovery(deployment, deployment.find(role))
    : splitByFirstStart(deployment));
  await expectService(deployment, [...winners, ...losers]);
  await deployment.wait(4_000);
  const mark = load.uncontended(0);
  await make(deployment, losers[0]!, [mark]);
  deployment.hasLoad = false;
  await deployment.wait(7_000);
  /** Whether such a key of the winner keeps the loser's out depends on the moment of the import. */
  const expiring = new Set<string>();
  const lastingAt = async (machine: Machine): Promise<KeySighting[]> => {
    const [list] = await make(deployment, machine, [{ kind: "list", prefix: "" }]);
    const found = list!.settled!.found!;
    if (machine === winners[0]) for (const { key, ttlMs } of found) if (ttlMs !== undefined) expiring.add(key);
    return found.filter(({ key, ttlMs }) => ttlMs === undefined && !expiring.has(key));
  };
  const [wanted, lost] = [await lastingAt(winners[0]!), await lastingAt(losers[0]!)];
  const earlierKeys = new Set(load.keys);
  const fromMs = cluster.now;
  await join();
  await expectHealth(deployment);
  const found = (await lastingAt(losers[0]!)).filter(({ key }) => earlierKeys.has(key));
  deployment.hasLoad = true;
  const report = (text: string): void => deployment.report("keys are never merged", text);
  // A key that both sides have gets a version above both, so that no caller of the losing side sees it go back.
  const isKept = ({ key, value, version }: KeySighting): boolean =>
    found.some((one) => one.key === key && one.value === value && one.version >= version);
  const isWinners = ({ key }: KeySighting): boolean => wanted.some((one) => one.key === key);
  const imported = by === "first-start" ? lost.filter((one) => !isWinners(one)) : [];
  const pairsOf = (keys: readonly KeySighting[]): string =>
    keys.map(({ key, value }) => `${key} = ${value}`).join(", ");
  const others = found.filter((one) => !isWinners(one));
  if (!wanted.every(isKept)) report(`the side that must win has lost ${pairsOf(wanted.filter((one) => !isKept(one)))}`);
  if (pairsOf(others) !== pairsOf(imported))
    report(`the store has got [${pairsOf(others)}], and not [${pairsOf(imported)}]`);
  if (!losers.some((machine) => machine.hasSetAside(mark.key!))) report(`no file has kept ${mark.key}`);
  if (!cluster.history.lines.some((line) => line.at >= fromMs && isSetAside(line))) report("the loss is not reported");
}
