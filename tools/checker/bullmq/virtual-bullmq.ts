/**
 * The installed `bullmq` package, in a virtual process. Its classes read `Date` and set timers through globals, and all
 * virtual processes share one thread. So each process gets its own instances of those modules, in which the globals are
 * its own. Their source is unchanged.
 */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { compileFunction } from "node:vm";
import type { FlowProducer, Job, Queue, WaitingChildrenError, WaitingError, Worker } from "bullmq";
import type { Host } from "../common/host.ts";

/** The classes that the checker's application uses. */
export interface VirtualBullmq {
  readonly FlowProducer: typeof FlowProducer;
  readonly Job: typeof Job;
  readonly Queue: typeof Queue;
  readonly Worker: typeof Worker;
  readonly WaitingChildrenError: typeof WaitingChildrenError;
  readonly WaitingError: typeof WaitingError;
}

/** What BullMQ needs of its process. */
type BullmqHost = Pick<Host, "number" | "sleep">;

/** The modules that use the time or random IDs, and the classes that extend theirs. All others are shared. */
const ownModule =
  /bullmq.dist.cjs.(?:utils.index|classes.(?:flow-producer|job|job-scheduler|lock-manager|queue|queue-base|queue-getters|worker))\.js$/;
const parameters = ["exports", "require", "Date", "setTimeout", "clearTimeout"];

/** What all processes share of such a module. */
interface Source {
  readonly run: ReturnType<typeof compileFunction>;
  readonly require: NodeJS.Require;
}

const sources = new Map<string, Source>();

function sourceOf(filename: string): Source {
  if (!sources.has(filename))
    sources.set(filename, {
      run: compileFunction(readFileSync(filename, "utf8"), parameters, { filename }),
      require: createRequire(filename),
    });
  return sources.get(filename)!;
}

/** The values of the last three {@link parameters}. */
function globalsOf(host: BullmqHost, clockMs: () => number): unknown[] {
  class VirtualDate extends Date {
    static override now = clockMs;

    constructor(value: number | string | Date = clockMs()) {
      super(value);
    }
  }
  const pending = new WeakSet<object>();
  const setTimeout = (callback: () => void, delayMs = 0): object => {
    const timer: object = host.sleep(Math.max(1, Math.ceil(delayMs))).then(() => pending.has(timer) && callback());
    pending.add(timer);
    return timer;
  };
  return [VirtualDate, setTimeout, (timer: object) => pending.delete(timer)];
}

/** Loads BullMQ for one process. @param clockMs - reads the clock of its machine */
export function loadBullmq(host: BullmqHost, clockMs: () => number): VirtualBullmq {
  const globals = globalsOf(host, clockMs);
  let ids = 0;
  const instances = new Map<string, object>([["node:crypto", { randomUUID: () => `${host.number}-${++ids}` }]]);
  const load = (require: NodeJS.Require, name: string): object => {
    const path = require.resolve(name);
    if (!instances.has(path) && ownModule.test(path)) {
      const source = sourceOf(path);
      instances.set(path, {});
      source.run(instances.get(path), (next: string) => load(source.require, next), ...globals);
    }
    return instances.get(path) ?? require(path);
  };
  const require = createRequire(import.meta.url);
  const classes = ["flow-producer", "job", "queue", "worker", "errors"].map((name) =>
    load(require, `bullmq/dist/cjs/classes/${name}`),
  );
  return Object.assign({}, ...classes);
}
