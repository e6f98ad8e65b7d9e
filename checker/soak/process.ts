/** One real process of the soak: the checker's application, or a seed. */
import { setTimeout as sleep } from "node:timers/promises";
import type { CreateSeedOptions, PeerOptions } from "../../src/index.js";
import { App } from "../../src/sim/checker/app.js";
import type { Command, Host } from "../../src/sim/checker/host.js";
import { HistoryFile } from "./history-file.js";

/** The argument of this program. `library` is what it imports. */
export type ProcessSettings = { readonly library: string } & (
  | { readonly seed: CreateSeedOptions }
  | {
      readonly peer: PeerOptions;
      readonly number: number;
      readonly concurrency: number;
      readonly history: string;
      readonly startedAt: number;
    }
);

const settings: ProcessSettings = JSON.parse(process.argv[2]!);
const early: Command[] = [];
let app: App | undefined;
process.on("message", (command: Command) => (app === undefined ? early.push(command) : app.execute(command)));
process.on("disconnect", () => process.exit(1));
const { createPeer, createSeed, AnswerError }: typeof import("../../src/index.js") = await import(settings.library);

if ("seed" in settings) {
  await createSeed(settings.seed);
  process.send!("listening");
} else {
  const { number } = settings;
  const history = new HistoryFile(settings.history, settings.startedAt);
  const host: Host = {
    number,
    AnswerError,
    record: (entry) => history.append(number, entry),
    sleep: (forMs) => sleep(forMs, undefined, { ref: false }),
    // Blocks like a computation, but takes no core from the other processes.
    compute: (forMs) => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, forMs),
    inUse: () => ({}),
    kill: () => void process.kill(process.pid, "SIGKILL"),
    // A socket or timer that the peer has left behind keeps the process running, which the checker reports.
    exit: () => process.channel!.unref(),
  };
  app = new App(await createPeer(settings.peer), host, settings.concurrency);
  for (const command of early) app.execute(command);
}
