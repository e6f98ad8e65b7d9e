/**
 * Eight processes with a secret, on machines of their own: three behind two NATs, one behind a proxy, and one whose IP
 * changes. The tests and bench/recovery.ts share this scene.
 */
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { expect } from "vitest";
import { until } from "../../support/patience.ts";
import { Machine, switchIp } from "./namespaces/machines.ts";

/** The length of the conversation, and the peers' timeouts. */
export interface NatScene {
  readonly rounds: number;
  readonly everyMs: number;
  /** The IPs that the moving peer gets, one after the other. */
  readonly ips: readonly string[];
  readonly preset: "lan" | "wan";
}

/** The results that depend on the speed of the host. */
export interface NatOutcome {
  /** The p99 latency of messages and requests, except around a move. */
  readonly p99Ms: number;
  readonly worstAroundMovesMs: number;
  readonly pauseMaxMs: number;
  /** Suspicions and abandoned handshakes, except suspicions of the moving peer during a move. */
  readonly falseAlarms: number;
  /** From a kill until all peers know of it, by the kind of victim. */
  readonly deathsMs: Readonly<Record<string, number>>;
}

/** Five minutes with three moves, for the nightly search and the benchmark. */
export const longTalk = { rounds: 600, everyMs: 500, ips: ["10.78.0.15", "10.78.0.25", "10.78.0.35"] };

const ownLibrary = new URL("../../../lib/index.js", import.meta.url).href;
/** How long the moving peer may be suspected. */
const moveMs = 5_000;

/** Whether a test may be skipped, because this machine can't set up the network. Prints the reason. */
export function skipsNat(): boolean {
  if (process.env.CI === "true" || process.env.HEARSAY_REQUIRE_NAMESPACES === "1") return false;
  const obstacle = Machine.obstacle();
  if (obstacle !== undefined) console.log(`skipped: ${obstacle}`);
  return obstacle !== undefined;
}

interface Report {
  readonly address: string;
  readonly peers: { id: string; address: string; status: string; isDialable: boolean; round?: string }[];
  readonly events: { type: string; id?: string; message?: string; at: number }[];
  readonly heard: Record<string, number>;
  readonly failures: string[];
  readonly pauseMaxMs: number;
}

/** A process of `namespaces/talker.mjs`. */
class Talker {
  id = "";
  readonly child: ChildProcess;
  readonly #calls: ((value: never) => void)[] = [];

  private constructor(child: ChildProcess) {
    this.child = child;
  }

  static async start(machine: Machine, options: object): Promise<Talker> {
    const program = fileURLToPath(new URL("namespaces/talker.mjs", import.meta.url));
    const all = JSON.stringify({ secret: "a secret for this test only", ...options });
    const talker = new Talker(machine.start(process.execPath, program, all));
    [{ id: talker.id }] = await once(talker.child, "message");
    talker.child.on("message", ({ call, value }: { call: number; value: never }) => talker.#calls[call]!(value));
    return talker;
  }

  do<Value = Report>(command: string, argument?: object): Promise<Value> {
    return new Promise((resolve) => this.child.send({ call: this.#calls.push(resolve) - 1, command, argument }));
  }
}

/**
 * Rejects unless all peers are full members: they get every message, and are declared dead only after they are killed.
 *
 * @param library - the URL of the module that the processes import
 */
export async function playNat(
  { rounds, everyMs, ips, preset }: NatScene,
  library: string = ownLibrary,
): Promise<NatOutcome> {
  const obstacle = Machine.obstacle();
  if (obstacle !== undefined) throw new Error(obstacle);
  const hub = Machine.switch();
  const open = (host: number) => hub.plug(`10.78.0.${host}`, switchIp);
  const [home, office] = [hub.plugNat("10.78.0.101"), hub.plugNat("10.78.0.102")];
  const behind = (router: Machine, host: number) => router.plug(`192.168.1.${host}`, "192.168.1.1");
  const [proxy, laptop] = [open(4), open(5)];
  proxy.start("socat", "-lf/dev/null", "TCP-LISTEN:7946,fork,reuseaddr,nodelay", "TCP:127.0.0.1:7000,nodelay");
  await Talker.start(hub, { library, isSeed: true, listen: { port: 5001 } });
  const start = (machine: Machine, options = {}) =>
    Talker.start(machine, { library, seeds: [`${switchIp}:5001`], listen: ":7946", preset, ...options });
  const plain = await start(open(1));
  // Two of them have the same private address.
  const hidden = [await start(behind(home, 2)), await start(behind(home, 3)), await start(behind(office, 2))];
  const proxied = await start(proxy, { listen: "127.0.0.1:7000", advertise: "10.78.0.4:7946" });
  const moving = await start(laptop);
  let talkers = [plain, ...hidden, proxied, moving, await start(open(2)), await start(open(3))];
  const reports = () => Promise.all(talkers.map((talker) => talker.do("report")));
  const untilAll = async (holds: (report: Report) => boolean) => {
    let last: Report | undefined;
    const areDone = async () => {
      await sleep(100);
      last = (await reports()).find((report) => !holds(report));
      return last === undefined;
    };
    await until(areDone, () => JSON.stringify({ ...last, events: last?.events.slice(0, 20) }));
  };
  const hiddenIds = hidden.map(({ id }) => id).sort();
  const undialableIn = ({ peers }: Report) => peers.flatMap(({ id, isDialable }) => (isDialable ? [] : id)).sort();
  await untilAll((report) => report.peers.length === 8 && `${undialableIn(report)}` === `${hiddenIds}`);
  const ownIps = (await reports()).map(({ address }) => address.replace(":7946", "").replace("10.78.0", ""));
  expect(ownIps).toEqual([".1", "192.168.1.2", "192.168.1.3", "192.168.1.2", ".4", ".5", ".2", ".3"]);
  await Promise.all(talkers.map((talker) => talker.do("ready")));

  const talking = Promise.all(
    talkers.map((one, index) => one.do("talk", { rounds, everyMs, afterMs: (index * everyMs) / 8 })),
  );
  const moves: number[] = [];
  for (const ip of ips) {
    await sleep((rounds * everyMs) / (ips.length + 2));
    moves.push(Date.now());
    laptop.setIp(ip, switchIp);
  }
  await talking;
  const due = 7 * rounds;
  const hasAll = ({ heard, peers }: Report) =>
    Object.values(heard).every((count) => count >= due) && peers.every(({ round }) => round === `${rounds}`);
  await untilAll(hasAll);
  const isMoving = (at: number) => moves.some((move) => at >= move && at < move + moveMs);
  const delays = (await Promise.all(talkers.map((one) => one.do<{ at: number; ms: number }[]>("delays")))).flat();
  const isHit = ({ at }: { at: number }) => isMoving(at) || isMoving(at + everyMs);
  const calm = delays.flatMap((one) => (isHit(one) ? [] : one.ms)).sort((a, b) => a - b);
  const times = {
    p99Ms: calm[Math.floor(calm.length * 0.99)] ?? Number.NaN,
    worstAroundMovesMs: Math.max(...delays.filter(isHit).map(({ ms }) => ms)),
    pauseMaxMs: Math.max(...(await reports()).map(({ pauseMaxMs }) => pauseMaxMs)),
  };
  let falseAlarms = 0;
  for (const [index, { heard, failures, events, peers }] of (await reports()).entries()) {
    expect([heard, failures]).toEqual([{ retained: due, unretained: due, direct: due, answers: due }, []]);
    // On a busy host, probes are answered late and handshakes are abandoned.
    const alarms = events.filter(({ type }) => type === "suspect" || type === "turned-away");
    falseAlarms += alarms.filter(({ id, at }) => !(id === moving.id && isMoving(at))).length;
    const others = events.filter((event) => !alarms.includes(event));
    expect(others).toMatchObject(hidden.includes(talkers[index]!) ? [{ type: "undialable" }] : []);
    expect(peers.find(({ id }) => id === moving.id)!.address).toBe(`${ips.at(-1)}:7946`);
  }
  expect((await moving.do("report")).address).toBe(`${ips.at(-1)}:7946`);

  const victims = { NAT: hidden[2]!, proxy: proxied, moved: moving, plain };
  const deathsMs: Record<string, number> = {};
  for (const [kind, victim] of Object.entries(victims)) {
    talkers = talkers.filter((talker) => talker !== victim);
    const killedAt = Date.now();
    victim.child.kill("SIGKILL");
    const deathIn = ({ events }: Report) => events.find(({ type, id }) => type === "dead" && id === victim.id);
    await untilAll((report) => deathIn(report) !== undefined);
    deathsMs[kind] = Math.max(...(await reports()).map((report) => deathIn(report)!.at - killedAt));
  }
  for (const { peers } of await reports())
    expect(peers.filter(({ status }) => status !== "dead")).toHaveLength(talkers.length);
  return { ...times, falseAlarms, deathsMs };
}
