/** The simulator's back end for machines that an operator starts and stops. */

import type { Queue } from "../../../src/durable/queue/types.ts";
import { processName } from "../../../src/peer/api/data-directory.ts";
import type { Peer } from "../../../src/peer/api/peer.ts";
import { defaultMaxPauseMs, type VirtualDirectoryUser } from "../../../src/sim/data-directory/virtual-directory.ts";
import type { Application } from "../common/host.ts";
import type { Outage, Slot } from "../common/plan.ts";
import { addressOf, VirtualCluster } from "../common/virtual-cluster.ts";
import { VirtualHost, type VirtualHostOptions } from "../common/virtual-host.ts";
import { ephemeralPortMin, hooksOf } from "../directories/cluster.ts";
import { ownMachineLibrary } from "./library.ts";
import { Machine, type MachineKind, type MachineProcess } from "./machine.ts";
import type { MachinePlan } from "./plan.ts";
import type { Launch, Software } from "./software.ts";

const serviceOf = (kind: MachineKind): string => (kind === "neighbor" ? "blog" : "shop");

/** Runs one application on all machines. */
export class MachineCluster extends VirtualCluster {
  /** All machines so far, including those that were removed. */
  readonly machines: Machine[] = [];
  readonly #hasNames: boolean;
  readonly #software: Software;
  readonly #slots: Slot[];
  readonly #launches: Launch[] = [];
  readonly #processes: MachineProcess[] = [];
  readonly #outages = new Set<Outage>();

  constructor(plan: MachinePlan, software: Software) {
    const slots: Slot[] = [];
    super({ ...plan, slots, queue: { copies: 2 } }, ownMachineLibrary, (peer, host) => this.#startApp(peer, host));
    this.#software = software;
    this.#slots = slots;
    this.#hasNames = (plan.neighbors ?? 0) > 0;
  }

  addMachine(syncMs: number, kind: MachineKind): Machine {
    this.machines.push(
      new Machine(
        this.#slots.push({ concurrency: 2, ...(kind !== "client" && { store: "directory" }) }) - 1,
        syncMs,
        kind,
      ),
    );
    return this.machines.at(-1)!;
  }

  launch({ slot }: Machine, launch: Launch): MachineProcess {
    this.#launches.push(launch);
    this.spawn(slot, slot, launch.library);
    this.#applyOutages();
    return this.#processes.at(-1)!;
  }

  end({ host, directory }: MachineProcess, how: "crash" | "drain"): void {
    this.record(host.number, { event: "ending", how });
    if (how === "drain") this.sendCommand(host.number, { do: how });
    else for (const part of [host, directory]) part?.kill();
  }

  /** Begins an outage. @returns a function that ends it, and puts its actual length in the history */
  begin(planned: Outage): () => void {
    const [outage, fromMs] = [{ ...planned }, this.now];
    this.record(0, { event: "outage", outage });
    this.#outages.add(outage);
    this.#applyOutages();
    return () => {
      outage.forMs = this.now - fromMs;
      this.#outages.delete(outage);
      this.#applyOutages();
    };
  }

  protected override createHost(options: VirtualHostOptions): VirtualHost {
    const { number, slot, self } = options;
    const { library, peers, lacksPort } = this.#launches[number - 1]!;
    const machine = this.machines[slot]!;
    const address = lacksPort ? addressOf(slot, ephemeralPortMin + number) : machine.address;
    const contact = { id: self.contact.id, address };
    const service = this.#hasNames ? serviceOf(machine.kind) : undefined;
    const entry = { contact, maxPauseMs: defaultMaxPauseMs, secret: "given", startedAt: self.epoch, service };
    const user: VirtualDirectoryUser = {
      sleep: (forMs) => host.sleep(forMs),
      systemCall: (takesMs) => host.sleep(takesMs),
      get process() {
        return host.virtual.process;
      },
    };
    const name = processName({ id: contact.id, epoch: self.epoch });
    const directory =
      machine.kind === "client" ? undefined : new library.VirtualDirectory(machine.volume, name, entry, user);
    const others = peers.map((peer) => peer.address).filter((other) => other !== address);
    const tags = library.ownTags({}, machine.kind === "dedicated", directory && defaultMaxPauseMs);
    const host: VirtualHost = new VirtualHost(this.network, {
      ...options,
      dataDirectory: directory,
      hasContacts: peers.length > 0,
      self: { ...self, contact, tags },
      beginning: { seeds: [], peers: others, contacts: directory?.enter() ?? [] },
      startApp(peer, own) {
        options.onActivity();
        if (directory !== undefined)
          library.DirectoryStorage.start(peer, hooksOf(peer), Reflect.get(directory, "folder"));
        return options.startApp(peer, own);
      },
    });
    hooksOf(host.virtual.peer).schedule.whenEnded(() => directory?.close());
    void directory?.watch();
    const local = () => this.#software.localOf(host.virtual.peer, library);
    this.#processes.push({ record: this.history.processes.at(-1)!, host, directory, library, local });
    return host;
  }

  #startApp(peer: Peer, host: VirtualHost): Application {
    const { kind } = this.machines[host.slot]!;
    const opened = (queue: Queue): void => {
      this.#processes[host.number - 1]!.queue = queue;
    };
    return this.#software.start({ ...this.#launches[host.number - 1]!, peer, host, kind, opened });
  }

  #applyOutages(): void {
    const outages = [...this.#outages];
    for (const { slot, volume } of this.machines)
      volume.isFull = outages.some((one) => one.do === "full-disk" && one.slot === slot);
    this.setOutages(outages);
  }
}
