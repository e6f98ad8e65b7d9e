/** The machines of a virtual network. */
import { SimEvent } from "../link-ends.ts";
import { EventLoop, type LoopOwner, type LoopRules } from "./event-loop.ts";
import { Machine } from "./machine.ts";
import { checkProcessors, type ProcessorModel, workCosts } from "./model.ts";

/** Gives each process its machine and its event loop. */
export class Processors<Message> {
  readonly #cores: ProcessorModel["cores"];
  readonly #rules: LoopRules<Message>;
  readonly #machines: Machine[] = [];
  /** The machine of each address. A machine and its competing programs outlive the processes that run on it. */
  readonly #byAddress = new Map<string, Machine>();

  /** Throws a RangeError if the model is invalid. */
  constructor(model: ProcessorModel, rules: Omit<LoopRules<Message>, "costs">) {
    checkProcessors(model);
    this.#cores = model.cores;
    this.#rules = { ...rules, costs: { ...workCosts, ...model.costs } };
    const { tcp } = rules;
    tcp.runMachine = (number) => this.#machines[number]!.run(tcp.queue.now);
  }

  /** Makes the event loop of a new process. */
  loopOf(owner: LoopOwner<Message>): EventLoop<Message> {
    const key = this.#cores === "each" ? owner.address : "shared";
    const machine = this.#byAddress.getOrInsertComputed(key, () => this.#addMachine(owner));
    return new EventLoop(owner, machine, this.#rules);
  }

  #addMachine(owner: LoopOwner<Message>): Machine {
    const number = this.#machines.length;
    const machine = new Machine(this.#cores === "each" ? 1 : this.#cores, (at) => {
      const event = new SimEvent<Message>("machine", owner);
      event.process = number;
      this.#rules.tcp.queue.schedule(event, at);
    });
    this.#machines.push(machine);
    return machine;
  }
}
