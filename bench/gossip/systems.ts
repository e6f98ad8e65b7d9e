/** Starts a member of Hearsay, Serf or gossipsub on a host, encrypted and otherwise with its default options. */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { resolve } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath, pathToFileURL } from "node:url";
import { hasRelease, lastRelease } from "../../tools/build/release.ts";
import { workerEnvironment } from "../harness/workspace.ts";
import { installRivals, isInPath } from "../systems/install.ts";
import { type Hosts, ipOf, placeOf, zoneOf } from "./hosts.ts";

/**
 * The systems, in the order of their columns. In a network of this size, `hearsay` uses direct fan-out. `working` is
 * Hearsay in an application that works in short slices, `zones` is Hearsay whose peers know their zones, `trees` has
 * only the broadcast trees of a large network, `release` is the last release, and `baseline` is another build.
 */
export const gossipSystems = [
  "hearsay",
  "working",
  "zones",
  "trees",
  "release",
  "baseline",
  "serf",
  "gossipsub",
] as const;

/**
 * The systems that play all parts unless others are named. `working` matters mainly for the parts with loss,
 * and `trees` for `messages`.
 */
export const usualGossipSystems: readonly GossipSystem[] = ["hearsay", "zones", "release", "serf", "gossipsub"];

/** The name of a system. */
export type GossipSystem = (typeof gossipSystems)[number];

/** Whether a system is not Hearsay. */
export function isRival(system: GossipSystem): boolean {
  return system === "serf" || system === "gossipsub";
}

const port = 7946;
/** Hearsay and Serf join through the first few members. */
const contacts = 3;
const publishTimeoutMs = 10_000;
/** The application of the system `working` holds its event loop for about a third of the time. */
const applicationWork = { forMs: 7, everyMs: 20 } as const;

/** Receives what a member observes. */
export interface Observer {
  /** The member now counts another one as alive, or no longer does. */
  onMember(place: number, isAlive: boolean): void;
  onMessage(id: string): void;
  /** A request of the member has its answer. */
  onAnswer(id: string): void;
  /** A publish or a request has failed. */
  onRefusal(cause: string): void;
}

/** A running member. Its stderr is a pipe. */
export interface Member {
  readonly process: ChildProcess;
  /** Broadcasts a message that consists of both texts. */
  publish(id: string, filler: string): void;
  /** The same with `retain: false`. Undefined if the system has no such choice. */
  readonly publishUnretained?: ((id: string, filler: string) => void) | undefined;
  /** Sends both texts to another member, which echoes them. Undefined if the system has no requests. */
  readonly request?: ((to: number, id: string, filler: string) => void) | undefined;
}

/** Starts the member of a host. */
export type StartMember = (hosts: Hosts, place: number, observer: Observer) => Member;

/** Where the programs are. */
export interface Programs {
  /** The built checkout that runs as Hearsay. */
  readonly build: string;
  /** The one that runs as `baseline`. */
  readonly baseline?: string | undefined;
  /** The one that runs as `release`, once it is built. */
  readonly release?: string | undefined;
}

/** What a member on Node.js reports. */
type Report =
  | { readonly ip: string; readonly isAlive: boolean }
  | { readonly id: string }
  | { readonly answered: string }
  | { readonly cause: string };

/** Says what a system lacks on this machine, and how to get it. Undefined if it can run. */
export function lackOf(system: GossipSystem, { baseline }: Programs): string | undefined {
  if (system === "baseline" && baseline === undefined) return "--baseline must name its build";
  if (system === "release" && !hasRelease(lastRelease)) return "this clone lacks it: run git fetch --unshallow";
  if (system === "serf" && !isInPath("serf")) return "serf is not in PATH (Debian: apt install serf)";
  return undefined;
}

/** Installs a system's packages if necessary, and makes a key for its members. */
export async function prepareSystem(
  system: GossipSystem,
  { build, baseline, release }: Programs,
  progress: (line: string) => void,
): Promise<StartMember> {
  const key = randomBytes(32).toString("base64");
  switch (system) {
    case "hearsay":
    case "working":
    case "zones":
    case "trees":
    case "release":
    case "baseline": {
      const folder = system === "baseline" ? baseline! : system === "release" ? release! : build;
      const library = pathToFileURL(resolve(folder, "lib/index.js")).href;
      const config = system === "trees" ? { broadcast: { straightPeersMax: 0 } } : undefined;
      const work = system === "working" ? applicationWork : undefined;
      return onNode(system, "./hearsay.mjs", { library, secret: key, contacts, config, work });
    }
    case "serf":
      return (hosts, place, observer) => startSerf(hosts, place, observer, key);
    case "gossipsub":
      await installRivals(progress);
      return onNode(system, "../rivals/gossipsub-member.mjs", {});
  }
}

function onNode(system: GossipSystem, script: string, options: object): StartMember {
  return (hosts, place, observer) => {
    const settings = JSON.stringify({ ...options, place, port, ips: hosts.places.map(ipOf) });
    const file = fileURLToPath(new URL(script, import.meta.url));
    const [program, ...words] = hosts.command(place, process.execPath, file, settings);
    const env = { ...workerEnvironment(), ...(system === "zones" && { HEARSAY_ZONE: `zone-${zoneOf(place)}` }) };
    const child = spawn(program, words, { stdio: ["ignore", "ignore", "pipe", "ipc"], env });
    child.on("message", (report: Report) => {
      if ("ip" in report) observer.onMember(placeOf(report.ip), report.isAlive);
      else if ("id" in report) observer.onMessage(report.id);
      else if ("answered" in report) observer.onAnswer(report.answered);
      else observer.onRefusal(report.cause);
    });
    // Sending fails only if the process has ended, which the cluster reports.
    const send = (order: string | object): void => void child.send(order, () => {});
    return {
      process: child,
      publish: (id, filler) => send(`${id} ${filler}`),
      publishUnretained: isRival(system) ? undefined : (id, filler) => send({ text: `${id} ${filler}` }),
      request: isRival(system) ? undefined : (to, id, filler) => send({ to, text: `${id} ${filler}` }),
    };
  };
}

function startSerf(hosts: Hosts, place: number, observer: Observer, key: string): Member {
  const others = hosts.places.slice(0, contacts).filter((other) => other !== place);
  const joins = others.map((other) => `-retry-join=${ipOf(other)}:${port}`);
  const flags = [`-node=${ipOf(place)}`, `-bind=${ipOf(place)}:${port}`, `-encrypt=${key}`, "-retry-interval=1s"];
  const [program, ...words] = hosts.command(place, "serf", "agent", ...flags, ...joins);
  const child = spawn(program, words, { stdio: ["ignore", "pipe", "pipe"] });
  createInterface(child.stdout).on("line", (line) => readSerfLog(line, observer));
  return {
    process: child,
    publish(id, filler) {
      // The command reaches the agent on its host's loopback interface, whose traffic is not counted.
      const [program, ...words] = hosts.command(place, "serf", "event", "-coalesce=false", id, filler);
      execFile(program, words, { timeout: publishTimeoutMs }, (error, stdout, stderr) => {
        if (error !== null) observer.onRefusal((stdout + stderr).trim() || error.message);
      });
    },
  };
}

/**
 * Reports what a line of a Serf agent's log says. The agent's event handlers would make Serf look slower, because they
 * get changes of the member list up to 3 s after the log.
 */
export function readSerfLog(line: string, observer: Pick<Observer, "onMember" | "onMessage">): void {
  const [, change, ip] = /serf: EventMember(Join|Failed|Leave): (\S+)/.exec(line) ?? [];
  if (ip !== undefined) observer.onMember(placeOf(ip), change === "Join");
  const [, id] = /Received event: user-event: (\S+)/.exec(line) ?? [];
  if (id !== undefined) observer.onMessage(id);
}
