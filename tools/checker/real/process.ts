/** One process of `--real`: the checker's application, or a seed. */
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import type { CreateSeedOptions, PeerOptions } from "../../../src/index.ts";
import { App } from "../common/app.ts";
import type { Application, Command, Host } from "../common/host.ts";
import type { Outage, Plan } from "../common/plan.ts";
import { QueueApp } from "../queues/app.ts";
import { Firewall } from "./firewall.ts";
import { HistoryFile, monotonicMs } from "./history-file.ts";
import { watchThreads } from "./real-disk.ts";

/** The argument of this program. `library` is what it imports. */
export type ProcessSettings = { readonly library: string } & (
  | { readonly seed: CreateSeedOptions }
  | {
      readonly peer: PeerOptions & { readonly listen: { readonly port?: number } };
      readonly number: number;
      readonly release: string | undefined;
      readonly slot: number;
      readonly plan: Pick<Plan, "slots" | "queue" | "features">;
      readonly clockAheadMs: number;
      readonly hasFirewall: boolean;
      readonly history: string;
      readonly startedAt: number;
    }
);

/** What the checker sends to this program. */
export type Instruction =
  Command | { readonly do: "outages"; readonly outages: readonly Outage[]; readonly clockAheadMs: number };

const settings: ProcessSettings = JSON.parse(process.argv[2]!);
const early: Command[] = [];
const firewall =
  "peer" in settings && settings.hasFirewall ? new Firewall(settings.slot, settings.plan.slots) : undefined;
let app: Application | undefined;
let aheadMs = "peer" in settings ? settings.clockAheadMs : 0;
process.on("message", (told: Instruction) => {
  if (told.do === "outages") {
    aheadMs = told.clockAheadMs;
    firewall?.setOutages(told.outages);
  } else if (app === undefined) early.push(told);
  else app.execute(told);
});
process.on("disconnect", () => process.exit(1));
// The library reads the clock when it is loaded.
const trueNow = Date.now;
Date.now = () => trueNow() + aheadMs;
const { createPeer, createSeed, AnswerError }: typeof import("../../../src/index.ts") = await import(settings.library);

if ("seed" in settings) {
  await createSeed(settings.seed);
  process.send!("listening");
} else {
  const { number, plan } = settings;
  let slot = plan.slots[settings.slot]!;
  const history = new HistoryFile(settings.history, settings.startedAt);
  const host: Host = {
    number,
    AnswerError,
    record: (entry) => history.append(number, entry),
    // Node.js reads no socket while timers keep coming due, as they do if several loops compute and sleep for 0 ms.
    sleep: (forMs) => (forMs === 0 ? nextTurn() : sleep(forMs, undefined, { ref: false })),
    // Blocks like a computation, but takes no core from the other processes.
    compute: (forMs) => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, forMs),
    inUse: () => ({}),
    kill: () => void process.kill(process.pid, "SIGKILL"),
    // A socket or timer that the peer has left behind keeps the process running, which the checker reports.
    exit: () => process.channel!.unref(),
  };
  // The module is named by a variable, so that the bundler leaves the import to the installed package.
  const queueLibrary = plan.queue && (settings.release ? new URL("queue.js", settings.library).href : "hearsay/queue");
  const queues: typeof import("../../../src/durable/queue/index.ts") | undefined =
    queueLibrary && (await import(queueLibrary));
  const { dataDir } = settings.peer;
  if (dataDir) watchThreads(dataDir, slot.syncMs ?? 0);
  const options = { ...settings.peer, ...(await firewall?.start(settings.peer.listen.port ?? 0)) };
  const peer = await createPeer(options).catch((error) => {
    if (slot.volume === undefined || error.code !== "wrong-network") throw error;
    // The directory of another network is refused, as it should be. The process stays as a plain bystander.
    const { volume, ...bystander } = slot;
    slot = bystander;
    return createPeer({ ...options, dataDir: undefined });
  });
  app = queues
    ? new QueueApp(
        peer,
        host,
        slot,
        { ...plan.queue, features: plan.features, nowMs: monotonicMs() - settings.startedAt },
        queues,
      )
    : new App(peer, host, slot);
  for (const command of early) app.execute(command);
}
