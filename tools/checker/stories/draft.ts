/** Writes a story, and keeps track of the machines that run at its current point. */
import type { Dice } from "../common/dice.ts";
import type { Action, Chapter, Service } from "./story.ts";

/** Longer than the ten minutes after which a missing voter is no longer expected back. */
export const longWaitMs = 660_000;

/** Queues that are opened but never checked, so that a new process may have none in common with its predecessor. */
const otherTenants = ["kim", "lee"];

/** A disk, and the processes that use it at present. */
export interface Machine {
  readonly name: string;
  readonly service: Service;
  processes: string[];
}

/** A story in the making. */
export class Draft {
  readonly dice: Dice;
  readonly chapters: { title: Chapter["title"]; actions: Action[] }[] = [];
  readonly #machines: Machine[] = [];
  readonly #starts = new Map<Machine, number>();

  constructor(dice: Dice) {
    this.dice = dice;
  }

  /** Begins a chapter. */
  begin(title: string): void {
    this.chapters.push({ title, actions: [] });
  }

  /** Adds a detail to the title of the current chapter. */
  remark(text: string): void {
    this.chapters.at(-1)!.title += ` (${text})`;
  }

  add(action: Action): void {
    this.chapters.at(-1)!.actions.push(action);
  }

  /** The running machines of a service, oldest first. */
  running(service: Service): Machine[] {
    return this.#machines.filter((machine) => machine.service === service && machine.processes.length > 0);
  }

  /** Starts machines with empty disks. */
  addMachines(service: Service, count = 1): Machine[] {
    return Array.from({ length: count }, () => {
      const number = this.#machines.filter((machine) => machine.service === service).length + 1;
      const machine: Machine = { name: `${service.name}-${number}`, service, processes: [] };
      this.#machines.push(machine);
      this.#boot(machine);
      return machine;
    });
  }

  /** Starts a stopped machine again, or its replacement if its disk does not last. */
  bringBack(machine: Machine): void {
    if (machine.service.hasLastingDisks) this.#boot(machine);
    else this.addMachines(machine.service);
  }

  /** Starts one more process on a machine. If it opens queues lazily, it may get a first request at once. */
  startProcess(machine: Machine): string {
    const { name: service, isLazy, queues } = machine.service;
    this.#starts.set(machine, (this.#starts.get(machine) ?? 0) + 1);
    const process = `${machine.name}.${this.#starts.get(machine)}`;
    machine.processes.push(process);
    this.add({ do: "start", process, service, machine: machine.name });
    const queue = isLazy ? this.dice.pick([undefined, this.dice.pick(queues), ...otherTenants]) : undefined;
    if (queue !== undefined) this.add({ do: "open", process, queue });
    return process;
  }

  /** Ends all processes of these machines at the same time. */
  end(how: "stop" | "kill", machines: readonly Machine[]): void {
    this.endProcesses(
      how,
      machines.flatMap(({ processes }) => processes),
    );
  }

  endProcesses(how: "stop" | "kill", processes: readonly string[]): void {
    this.add({ do: how, processes });
    for (const machine of this.#machines)
      machine.processes = machine.processes.filter((one) => !processes.includes(one));
  }

  wait(forMs: number): void {
    this.add({ do: "wait", forMs });
  }

  /** The time between two commands of an operator or an orchestrator. */
  rest(): void {
    this.wait(this.dice.pick([300, 3_000, 15_000]));
  }

  #boot(machine: Machine): void {
    for (let count = 0; count < machine.service.processesPerMachine; count++) this.startProcess(machine);
  }
}
