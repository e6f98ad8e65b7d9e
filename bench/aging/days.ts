/** What happens to an application from day to day, drawn from a random seed. */
import { type Random, sample } from "../../src/protocol/core/random.ts";
import type { Application } from "../harness/application.ts";
import type { Site } from "./site.ts";

/** What a deployment has cost. */
export interface Deployment {
  /** The longest start of a server. */
  readonly startupMs: number;
  /** The CPU time of all servers, divided by that of a fixed computation at the same time. */
  readonly work: number;
}

interface Job {
  readonly number: number;
  readonly bytes: number;
  readonly fails: boolean;
  readonly isDelayed: boolean;
}

const dailyJobs = 20;
const mailMaxBytes = 100_000;
const smallMaxBytes = 1_000;
const scriptEveryDays = 7;
const tenantEveryDays = 4;

/** Plays the events of a site's life, and keeps track of its jobs. */
export class Days {
  readonly #site: Site;
  readonly #random: Random;
  #jobs = 0;
  #tenant = 0;

  constructor(site: Site, random: Random) {
    this.#site = site;
    this.#random = random;
  }

  /** The jobs that have never run. A failed `add` ends the benchmark, so all of them were confirmed. */
  get missingJobs(): number {
    return this.#jobs - this.#site.jobsThatRan.size;
  }

  /** A night, and a day's jobs. On some days, a script or a tenant adds more. */
  async work(): Promise<void> {
    const site = this.#site;
    await site.nextDay();
    await this.#anyServer().run("serve", { jobs: this.#mail(dailyJobs) });
    if (this.#oneIn(scriptEveryDays)) await site.script(this.#random.below(site.servers.length), this.#mail(2));
    if (this.#oneIn(tenantEveryDays)) await this.#serveTenant(this.#oneIn(2));
    await site.servers[0]!.run("idle");
  }

  /** Runs the jobs of several days at once, and delays none. */
  async fill(days: number): Promise<void> {
    for (let day = 0; day < days; day++) {
      await this.#anyServer().run("add", { jobs: Array.from({ length: dailyJobs }, () => this.#job(mailMaxBytes)) });
      await this.#site.servers[0]!.run("idle");
    }
  }

  /** Stops the application in these servers, and then starts it again. */
  async deploy(servers: readonly number[]): Promise<Deployment> {
    const site = this.#site;
    const order = sample(this.#random, servers, servers.length);
    const cpuBeforeMs = await site.cpuMs();
    let startupMs = 0;
    for (const server of order) await site.servers[server]!.run("stop");
    for (const server of order) startupMs = Math.max(startupMs, await site.start(server));
    return { startupMs, work: ((await site.cpuMs()) - cpuBeforeMs) / referenceCpuMs() };
  }

  /** Kills the last server while jobs are added and run. The other processes live as long as the site. */
  async crash(): Promise<void> {
    const site = this.#site;
    const survivor = site.servers[0]!;
    await survivor.run("add", { jobs: this.#mail(dailyJobs / 2) });
    await Promise.all([survivor.run("add", { jobs: this.#mail(dailyJobs / 2) }), site.crash(site.servers.length - 1)]);
    await survivor.run("idle");
  }

  /** Lets the delayed jobs run, deletes all finished ones, and waits until their completion records have expired. */
  async empty(): Promise<void> {
    await this.#serveTenant(true);
    for (let day = 0; day < 4; day++) {
      await this.#site.nextDay();
      // Replicas confirm each other's clocks only when the queue is used.
      await this.#site.servers[0]!.run("add", { jobs: [this.#job(smallMaxBytes)] });
      await this.#site.servers[0]!.run("clean");
    }
    await this.#site.untilTenantsAreDeleted();
  }

  async #serveTenant(leaves: boolean): Promise<void> {
    const jobs = Array.from({ length: 5 }, () => this.#job(smallMaxBytes));
    const name = `tenant-${this.#tenant}`;
    await this.#anyServer().run("serveTenant", { name, jobs, leaves });
    if (leaves) this.#tenant++;
  }

  #mail(count: number): Job[] {
    return Array.from({ length: count }, () => ({ ...this.#job(mailMaxBytes), isDelayed: this.#oneIn(5) }));
  }

  #job(maxBytes: number): Job {
    return { number: this.#jobs++, bytes: this.#random.below(maxBytes), fails: this.#oneIn(50), isDelayed: false };
  }

  #anyServer(): Application {
    return this.#site.servers[this.#random.below(this.#site.servers.length)]!;
  }

  #oneIn(count: number): boolean {
    return this.#random.below(count) === 0;
  }
}

const referenceJson = JSON.stringify(Array.from({ length: 500 }, (_, id) => ({ id, name: `job number ${id}` })));

/**
 * Times a fixed computation as a reference. A shared host's speed drifts within minutes, which affects CPU times too.
 */
function referenceCpuMs(): number {
  const before = process.cpuUsage();
  for (let round = 0; round < 10; round++) JSON.stringify(JSON.parse(referenceJson));
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1_000;
}
