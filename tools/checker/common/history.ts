/** A recorded history, indexed by process and by call. The checks read nothing else. */
import type { Entry, Line, ProcessName } from "./lines.ts";
import type { Call, Plan, Slot } from "./plan.ts";

/** A line of this kind. `index` is its position, which orders lines of the same millisecond. */
export type LineOf<Event extends Entry["event"] = Entry["event"]> = Line & {
  readonly event: Event;
  readonly index: number;
};

/** One process, from its start to its exit. */
export interface ProcessRecord {
  readonly number: number;
  readonly slot: Slot;
  readonly spawned: LineOf<"spawned">;
  readonly calls: CallRecord[];
  readonly runs: HandlerRun[];
  readonly memberEvents: LineOf<"join" | "alive" | "dead" | "leave">[];
  readonly gaps: LineOf<"gap">[];
  readonly drops: LineOf<"dropped">[];
  readonly storageEvents: LineOf<"storage">[];
  readonly traffic: LineOf<"traffic">[];
  /** For each message of the subscriber, in order, the first line that shows it in the process. */
  readonly arrivals: LineOf<"buffered" | "began">[];
  /** The number of messages that the subscriber has read. */
  readCount: number;
  overflowed?: LineOf<"overflowed">;
  adopted?: LineOf<"adopted">;
  started?: LineOf<"started">;
  ready?: LineOf<"ready">;
  /** The latest report of the process's state. */
  state?: LineOf<"state">;
  /** The first line that ends the process. One that drains may still be `killed` afterwards. */
  ending?: LineOf<"ending">;
  killed?: LineOf<"ending">;
  closed?: LineOf<"closed">;
  exited?: LineOf<"exited">;
}

/** One use of the API, with all handler runs that it has caused. */
export interface CallRecord {
  /** The call's kind and id, for the messages of violations. */
  readonly name: string;
  readonly plan: Call;
  readonly caller: ProcessRecord;
  readonly called: LineOf<"called">;
  readonly runs: HandlerRun[];
  settled?: LineOf<"settled">;
}

/** One invocation of application code. Iterations of a loop have no `ended`. */
export interface HandlerRun {
  readonly call: CallRecord;
  readonly process: ProcessRecord;
  readonly began: LineOf<"began">;
  /** Only for the subscriber: when the message reached the process. It may then have waited behind handlers. */
  readonly arrived?: LineOf<"buffered" | "began">;
  ended?: LineOf<"returned" | "threw">;
}

/** The lines of one run, and indexes that are updated as lines are added. */
export class History {
  readonly plan: Plan;
  readonly lines: LineOf[] = [];
  readonly processes: ProcessRecord[] = [];
  readonly calls = new Map<string, CallRecord>();
  readonly runs = new Map<string, HandlerRun>();
  readonly byName = new Map<ProcessName | undefined, ProcessRecord>();
  readonly outages: LineOf<"outage">[] = [];
  readonly failures: LineOf<"failure" | "damage">[] = [];
  readonly phases: Partial<Record<LineOf<"phase">["phase"], LineOf<"phase">>> = {};

  constructor(plan: Plan) {
    this.plan = plan;
  }

  get last(): LineOf {
    return this.lines.at(-1)!;
  }

  /** The processes that have not been told to end. */
  get survivors(): ProcessRecord[] {
    return this.processes.filter(({ ending }) => ending === undefined);
  }

  add(given: Line): void {
    const line = Object.assign(given, { index: this.lines.length });
    const process = this.processes[line.peer - 1]!;
    this.lines.push(line);
    switch (line.event) {
      case "spawned": {
        const slot = this.plan.slots[line.slot]!;
        this.processes.push({
          number: line.peer,
          slot,
          spawned: line,
          calls: [],
          runs: [],
          memberEvents: [],
          gaps: [],
          drops: [],
          storageEvents: [],
          traffic: [],
          arrivals: [],
          readCount: 0,
        });
        break;
      }
      case "started":
        process.started = line;
        this.byName.set(line.name, process);
        break;
      case "called": {
        const call = {
          name: `${line.plan.kind} ${line.call}`,
          plan: line.plan,
          caller: process,
          called: line,
          runs: [],
        };
        this.calls.set(line.call, call);
        process.calls.push(call);
        break;
      }
      case "settled":
        this.calls.get(line.call)!.settled = line;
        break;
      case "began":
        this.#began(process, line);
        break;
      case "returned":
      case "threw":
        if (this.runs.has(line.run)) this.runs.get(line.run)!.ended = line;
        break;
      case "ending":
        process.ending ??= line;
        if (line.how === "crash" || line.how === "poison") process.killed ??= line;
        break;
      case "ready":
      case "state":
      case "overflowed":
      case "adopted":
      case "closed":
      case "exited":
        Object.assign(process, { [line.event]: line });
        break;
      case "gap":
        process.gaps.push(line);
        break;
      case "buffered":
        while (process.arrivals.length < line.total) process.arrivals.push(line);
        break;
      case "dropped":
        process.drops.push(line);
        break;
      case "storage":
        process.storageEvents.push(line);
        break;
      case "traffic":
        process.traffic.push(line);
        break;
      case "copy":
      case "lock":
      case "disk":
      case "duplicate-address":
      case "handoff":
      case "note":
      case "waiting":
      case "waited":
        break;
      case "outage":
        this.outages.push(line);
        break;
      case "failure":
      case "damage":
        this.failures.push(line);
        break;
      case "phase":
        this.phases[line.phase] = line;
        break;
      default:
        process.memberEvents.push(line);
    }
  }

  #began(process: ProcessRecord, began: LineOf<"began">): void {
    const call = this.calls.get(began.call);
    if (call === undefined) {
      this.failures.push({ ...began, event: "damage", text: `nobody has made call ${began.call}` });
      return;
    }
    const isRead = began.reader === "subscriber";
    if (isRead && process.arrivals.length === process.readCount) process.arrivals.push(began);
    const run = { call, process, began, ...(isRead && { arrived: process.arrivals[process.readCount++]! }) };
    this.runs.set(began.run, run);
    call.runs.push(run);
    process.runs.push(run);
  }
}

/** Whether the first line exists, and the second is later or does not exist. */
export function isBefore(one: LineOf | undefined, other: LineOf | undefined): boolean {
  return one !== undefined && (other === undefined || one.index < other.index);
}
