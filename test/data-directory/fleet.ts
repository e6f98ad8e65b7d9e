/** Machines that each run one process on a directory of their own, under load, as an operator sees them. */
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { expect } from "vitest";
import { openQueue, type Queue } from "../../src/durable/queue/index.ts";
import { createPeer, type Peer } from "../../src/index.ts";
import { createSecret } from "../../src/peer/net/security/secret.ts";
import { Workshop } from "../operate/cli/running.ts";
import { closedAtEnd } from "../support/cleanup.ts";
import { Application, type Member, type Role } from "./application.ts";

export class Fleet {
  readonly app = new Application();
  readonly #workshop = new Workshop();
  readonly #access = { network: randomUUID(), secret: createSecret(), listen: { host: "127.0.0.1" } };
  readonly #running = new Map<string, Member>();
  readonly #usesBullmq: boolean;
  /** A peer that stores nothing. The machines find each other through its address. */
  #client!: Peer;
  #queues!: Queue[];

  private constructor(usesBullmq: boolean) {
    this.#usesBullmq = usesBullmq;
  }

  static async create({ usesBullmq = false, queues = ["mail"] } = {}): Promise<Fleet> {
    const fleet = new Fleet(usesBullmq);
    fleet.#client = closedAtEnd(await createPeer({ ...fleet.#access, maxPauseMs: 60_000 }));
    const names = queues.flatMap((name) => (usesBullmq ? [name, `bull:${name}`] : name)).sort();
    fleet.#queues = await Promise.all(names.map((name) => openQueue(fleet.#client, name)));
    return fleet;
  }

  /** @param machines - one letter for each */
  async start(machines: string, { isAlone, ...role }: Role & { isAlone?: boolean } = {}): Promise<void> {
    for (const machine of machines) {
      const peers = isAlone ? [] : [this.#client.address];
      const options = { ...this.#access, peers, maxPauseMs: 60_000, dataDir: join(this.app.folder, machine) };
      const load = { adds: true, works: true, parks: true, pauseMs: 40, usesBullmq: this.#usesBullmq };
      this.#running.set(machine, this.app.start({ ...load, ...role, options: { ...options, ...role.options } }));
    }
    for (const machine of machines) await this.#running.get(machine)!.started();
  }

  /** Ends the machines at the same moment. */
  async end(machines: string, how: "stop" | "kill" = "stop"): Promise<void> {
    await Promise.all([...machines].map((machine) => this.#running.get(machine)![how]()));
    for (const machine of machines) this.#running.delete(machine);
  }

  /** Waits until each machine has had more jobs accepted. */
  async works(): Promise<void> {
    await Promise.all([...this.#running.values()].map((member) => member.goesOn("added")));
  }

  /** Waits until each queue works, has a replica on each machine, and has this many voters, all up to date. */
  async settles(voters: number): Promise<void> {
    await this.works();
    for (const queue of this.#queues) {
      const read = async () => {
        const { voting, replicas } = await queue.status();
        return {
          present: voting?.voters.map(({ isPresent }) => isPresent) ?? [],
          failuresTolerated: voting?.failuresTolerated ?? 0,
          replicas: replicas.filter(({ isSynced, role }) => isSynced || role === "standby").length,
        };
      };
      await expect.poll(read).toEqual({
        present: Array(voters).fill(true),
        failuresTolerated: voters === 3 ? 1 : 0,
        replicas: this.#running.size,
      });
    }
  }

  async losesMajority(): Promise<void> {
    for (const queue of this.#queues)
      await expect.poll(async () => (await queue.status()).voting?.hasMajority).toBe(false);
  }

  /** Runs a queue command on a machine, and returns its JSON lines. */
  command(machine: string, ...words: string[]) {
    return this.commandThatExits(0, machine, ...words);
  }

  async commandThatExits(exitCode: number, machine: string, ...words: string[]) {
    const { network, secret } = this.#access;
    const env = { HEARSAY_DATA_DIR: join(this.app.folder, machine), HEARSAY_NETWORK: network, HEARSAY_SECRET: secret };
    const running = this.#workshop.run(
      ["queue", ...words, "--host", "127.0.0.1", "--timeout", "60s", "--json"],
      "",
      env,
    );
    expect(await running.exit(), running.stderr()).toBe(exitCode);
    return running.events();
  }

  /** Each accepted job has run, or is one of the parked ones and still stored. */
  async expectNoLoss(machine: string): Promise<void> {
    await this.app.expectAllRun();
    const stored = this.#queues.map(({ name }) => {
      const parked = this.app.lines("parked").filter(({ value }) => value === name.replace("bull:", ""));
      return { name, counts: { delayed: parked.length, failed: 0 }, doubtfulJobs: 0 };
    });
    // A job that had run when its worker was killed is delayed too, until its next attempt.
    await expect.poll(() => this.command(machine, "list")).toMatchObject(stored);
  }
}
