/** Stories of machines with an API and a worker on one directory, which are replaced through `retireDirectory`. */
import { Dice } from "../common/dice.ts";
import { Draft, longWaitMs, type Machine } from "./draft.ts";
import type { Action, Program, Service, Story } from "./story.ts";

const operationCount = 3;
/** Stands for `hearsay queue retire`, which is one more process of the directory. */
const command: Program = { works: false, opensQueues: false, shutdown: "close" };

/** Whether a seed belongs to these stories. */
export function isRetirementSeed(randomSeed: number): boolean {
  return randomSeed >= 820_000 && randomSeed < 830_000;
}

/** Gives each new process the program that its machine lacks. */
class RetirementDraft extends Draft {
  readonly service: Service;
  readonly #programs: readonly Program[];
  readonly #started = new Map<string, Program>();

  constructor(dice: Dice, service: Service, programs: readonly Program[]) {
    super(dice);
    this.service = service;
    this.#programs = programs;
  }

  override add(action: Action): void {
    super.add(action.do === "start" ? { ...action, program: this.#assign(action.process, action.machine) } : action);
  }

  #assign(process: string, machine: string): Program {
    const { processes } = this.running(this.service).find(({ name }) => name === machine)!;
    const lacking = this.#programs.find((one) => !processes.some((other) => this.#started.get(other) === one));
    this.#started.set(process, lacking ?? command);
    return lacking ?? command;
  }
}

/** What an operator does to the running machines, and how often that is drawn. */
const operations: readonly [title: string, weight: number, write: (draft: RetirementDraft, old: Machine[]) => void][] =
  [
    ["blue-green", 5, (draft, old) => replace(draft, old)],
    ["replace a machine", 1, (draft, old) => replace(draft, [draft.dice.pick(old)])],
    [
      "blue-green, which is rolled back",
      2,
      (draft, old) => {
        const fresh = draft.addMachines(draft.service, old.length);
        draft.rest();
        retire(draft, old);
        disturb(draft, old);
        draft.add({ do: "reinstate", processes: old.map(({ processes }) => draft.dice.pick(processes)) });
        retire(draft, fresh);
        stop(draft, fresh);
      },
    ],
    ["restart a process", 1, (draft, old) => restartProcess(draft, draft.dice.pick(old))],
  ];

/** Only the seeds from 825,000 on draw this operation, so that the earlier ones keep their stories. */
const restartOfNewMachines: (typeof operations)[number] = [
  "blue-green, whose new machines restart before the old ones stop",
  3,
  (draft, old) => {
    const fresh = draft.addMachines(draft.service, old.length);
    draft.rest();
    retire(draft, old);
    draft.end("stop", fresh);
    stop(draft, old);
    draft.rest();
    for (const machine of fresh) draft.bringBack(machine);
  },
];

/** A deployment with two processes on each machine, and three operations on it. */
export function drawRetirementStory(randomSeed: number): Story {
  const dice = new Dice(randomSeed);
  const service: Service = {
    name: "shop",
    isNamed: dice.oneIn(3),
    storage: "directory",
    api: dice.pick(["native", "bullmq"]),
    hasLastingDisks: true,
    processesPerMachine: 2,
    queues: dice.oneIn(3) ? ["mail", "reports"] : ["mail"],
    isLazy: false,
    shutdown: "drain",
  };
  const draw = (works: boolean): Program => ({
    works,
    opensQueues: true,
    shutdown: dice.pick(["drain", "close", "exit"]),
  });
  const draft = new RetirementDraft(dice, service, [draw(dice.oneIn(4)), draw(true)]);
  draft.begin("start");
  draft.addMachines(service, dice.pick([3, 3, 3, 4]));
  writeChecks(draft);
  const choices = randomSeed < 825_000 ? operations : [...operations, restartOfNewMachines];
  for (let number = 1; number <= operationCount; number++) {
    const [title, , write] = dice.pick(choices.flatMap((one) => Array<typeof one>(one[1]).fill(one)));
    const isLater = dice.oneIn(6);
    draft.begin(`${isLater ? "11 minutes later, " : ""}${title}`);
    draft.wait(isLater ? longWaitMs : 1_000);
    write(draft, draft.running(service));
    writeChecks(draft);
  }
  return { randomSeed, isOneMachine: false, services: [service], chapters: draft.chapters };
}

function replace(draft: RetirementDraft, old: readonly Machine[]): void {
  draft.addMachines(draft.service, old.length);
  draft.rest();
  if (old.length > 1 && draft.dice.oneIn(4)) {
    draft.remark("each stops before the next retires");
    for (const machine of old) {
      retire(draft, [machine]);
      stop(draft, [machine]);
    }
    return;
  }
  retire(draft, old);
  disturb(draft, old);
  stop(draft, old);
}

/** Retires machines together or in turn, from one of their processes or from a command. */
function retire(draft: RetirementDraft, machines: readonly Machine[]): void {
  const { dice } = draft;
  const isCommand = dice.oneIn(2);
  for (const group of dice.oneIn(2) ? [machines] : machines.map((machine) => [machine])) {
    const processes = group.map((machine) => (isCommand ? draft.startProcess(machine) : dice.pick(machine.processes)));
    draft.add({ do: "retire", processes });
    if (isCommand) draft.endProcesses("stop", processes);
  }
}

/** What may happen between a retirement and the stop, and must not bring the votes back. */
function disturb(draft: RetirementDraft, machines: readonly Machine[]): void {
  const how = draft.dice.pick(["nothing", "nothing", "a pause", "restarts of processes", "a crash"]);
  if (how === "nothing") return;
  draft.remark(`${how} after the retirement`);
  if (how === "a pause") draft.wait(90_000);
  else if (how === "restarts of processes") for (const machine of machines) restartProcess(draft, machine);
  else {
    draft.end("kill", machines);
    draft.rest();
    for (const machine of machines) draft.bringBack(machine);
    draft.rest();
  }
}

function restartProcess(draft: RetirementDraft, machine: Machine): void {
  draft.endProcesses(draft.dice.pick(["stop", "kill"]), [draft.dice.pick(machine.processes)]);
  draft.rest();
  draft.startProcess(machine);
}

/** Ends all processes at once, or first one of each machine, so that the holders may change. */
function stop(draft: RetirementDraft, machines: readonly Machine[]): void {
  const { dice } = draft;
  const how = dice.oneIn(5) ? "kill" : "stop";
  if (how === "kill") draft.remark(machines.length === 1 ? `${machines[0]!.name} killed` : "killed");
  if (dice.oneIn(3)) {
    const first = dice.between(0, 1);
    draft.endProcesses(
      how,
      machines.map(({ processes }) => processes[first]!),
    );
    draft.wait(dice.pick([5, 300, 3_000]));
  }
  draft.end(how, machines);
}

function writeChecks(draft: RetirementDraft): void {
  const { dice, service } = draft;
  draft.wait(20_000);
  for (const queue of service.queues)
    draft.add({ do: "check", process: dice.pick(dice.pick(draft.running(service)).processes), queue });
}
