/**
 * The hosts of the gossip benchmark: a network namespace each, with no route to anywhere else. A bridge connects them,
 * or a relay that delays each packet.
 */
import { type ChildProcess, execFile, spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { firstOutput, startRelay } from "../harness/delay/namespaces.ts";
import { runAfterExit } from "../harness/watchdog.ts";
import { BenchError } from "../harness/workspace.ts";
import { sum } from "../statistics.ts";

const commandTimeoutMs = 20_000;
const device = "wire";
const subnet = "10.79.0";
const zones = 3;
/** nftables counts bytes from the IP header on. */
const ethernetHeaderBytes = 14;

/** The incoming packets that a host drops: a random share of those from some hosts, or from all. */
export interface Loss {
  readonly percent: number;
  readonly from?: readonly number[];
  /** Drops this many packets in a row at regular intervals, instead of random ones. */
  readonly burst?: number;
}

/** What a host has sent, including the headers of Ethernet, IP and TCP or UDP. */
export interface Sent {
  readonly bytes: number;
  readonly packets: number;
}

/** The IP of the host at a place, which counts from 0. */
export function ipOf(place: number): string {
  return `${subnet}.${place + 1}`;
}

/** The place of the host with this IP. */
export function placeOf(ip: string): number {
  return Number(ip.slice(subnet.length + 1)) - 1;
}

/** The zone of the host at a place, which counts from 0. */
export function zoneOf(place: number): number {
  return place % zones;
}

/** What the host of a running process has sent so far. */
export function sentByHostOf(pid: number): Sent {
  const line = new RegExp(`${device}:(.*)`).exec(readFileSync(`/proc/${pid}/net/dev`, "utf8"))![1]!;
  // The first eight columns count what was received.
  const [bytes, packets] = line.trim().split(/\s+/).slice(8).map(Number);
  return { bytes: bytes!, packets: packets! };
}

/** A set of hosts. Its namespaces are deleted by `close`, or when this process ends. */
export class Hosts {
  /** Several sets exist at a time. They have the same IPs, but each has namespaces of its own. */
  static #created = 0;
  readonly places: readonly number[];
  readonly #prefix = `hg${process.pid}-${++Hosts.#created}`;
  readonly #bridge = `${this.#prefix}-bridge`;
  readonly #watchdogs: (() => void)[];
  #relay: ChildProcess | undefined;

  private constructor(count: number) {
    this.places = Array.from({ length: count }, (_, place) => place);
    this.#watchdogs = this.#namespaces.map((name) => runAfterExit("ip", "netns", "del", name));
  }

  /** @throws BenchError if this machine can't provide the hosts */
  static async create(count: number, roundTripMs = 0): Promise<Hosts> {
    const hosts = new Hosts(count);
    try {
      await hosts.#connect(roundTripMs);
      await hosts.#countBytesBetweenZones();
      return hosts;
    } catch (error) {
      hosts.close();
      const cause = (error as Error).message.trim();
      throw new BenchError(`cannot set up the hosts, which need root, iproute2 and nftables: ${cause}`);
    }
  }

  /** The words that run a command on a host. The command keeps the PID of the process that is spawned. */
  command(place: number, ...words: readonly string[]): [string, ...string[]] {
    return ["ip", "netns", "exec", this.#nameOf(place), ...words];
  }

  /** Replaces the losses of all hosts. Packets are dropped on arrival, so that their sender gets no error. */
  async drop(lossOf: (place: number) => Loss | undefined): Promise<void> {
    await Promise.all(this.places.map((place) => feed(this.command(place, "nft", "-f", "-"), rulesOf(lossOf(place)))));
  }

  /** Limits what each host can send, or removes that limit. Packets wait for up to 400 ms, and are then dropped. */
  async limitUplinks(bytesPerS: number | undefined): Promise<void> {
    const step =
      bytesPerS === undefined
        ? `qdisc del dev ${device} root`
        : `qdisc add dev ${device} root tbf rate ${8 * bytesPerS}bit burst 4kb latency 400ms`;
    await Promise.all(this.places.map((place) => feed(["tc", "-n", this.#nameOf(place), "-batch", "-"], [step])));
  }

  /** The bytes that all hosts have sent to other zones so far, with the same headers as {@link Sent}. */
  async bytesBetweenZones(): Promise<number> {
    const listings = await Promise.all(
      this.places.map((place) => feed(this.command(place, "nft", "list", "table", "ip", "zones"), [])),
    );
    return sum(
      listings.map((listing) => {
        const [, packets, bytes] = /counter packets (\d+) bytes (\d+)/.exec(listing)!;
        return Number(bytes) + ethernetHeaderBytes * Number(packets);
      }),
    );
  }

  close(): void {
    this.#relay?.stdin?.destroy();
    for (const name of this.#namespaces) spawnSync("ip", ["netns", "del", name]);
    for (const cancel of this.#watchdogs) cancel();
  }

  get #namespaces(): string[] {
    return [this.#bridge, ...this.places.map((place) => this.#nameOf(place))];
  }

  #nameOf(place: number): string {
    return `${this.#prefix}-${place}`;
  }

  async #connect(roundTripMs: number): Promise<void> {
    // Without an IPv6 address, a device sends no neighbor discovery, which would count as the system's traffic.
    const start = (name: string): string[] => [`link set ${name} addrgenmode none`, `link set ${name} up`];
    await feed(
      ["ip", "-batch", "-"],
      this.#namespaces.map((name) => `netns add ${name}`),
    );
    if (roundTripMs > 0) {
      // The relay creates its devices in this namespace, where their names must be unique.
      const names = this.places.map((place) => this.#nameOf(place));
      this.#relay = startRelay(roundTripMs / 2, names);
      await firstOutput(this.#relay);
      await feed(
        ["ip", "-batch", "-"],
        names.map((name) => `link set ${name} netns ${name} name ${device}`),
      );
    } else {
      const ports = this.places.flatMap((place) => [
        `link add port${place} master hub type veth peer name ${device} netns ${this.#nameOf(place)}`,
        ...start(`port${place}`),
      ]);
      await feed(["ip", "-n", this.#bridge, "-batch", "-"], ["link add hub type bridge", ...start("hub"), ...ports]);
    }
    for (const place of this.places) {
      const steps = [`addr add ${ipOf(place)}/24 dev ${device}`, ...start(device), "link set lo up"];
      await feed(["ip", "-n", this.#nameOf(place), "-batch", "-"], steps);
    }
  }

  async #countBytesBetweenZones(): Promise<void> {
    for (const place of this.places) {
      const own = this.places.filter((other) => zoneOf(other) === zoneOf(place));
      await feed(this.command(place, "nft", "-f", "-"), [
        "add table ip zones",
        "add chain ip zones departure { type filter hook output priority 0; }",
        `add rule ip zones departure oifname ${device} ip daddr != { ${own.map(ipOf).join(", ")} } counter`,
      ]);
    }
  }
}

function rulesOf(loss: Loss | undefined): string[] {
  const rules = [
    "add table ip loss",
    "add chain ip loss arrival { type filter hook input priority 0; }",
    "flush chain ip loss arrival",
  ];
  if (loss === undefined) return rules;
  const source = loss.from === undefined ? "" : `ip saddr { ${loss.from.map(ipOf).join(", ")} }`;
  const { percent, burst } = loss;
  const draw = burst === undefined ? `random mod 100 < ${percent}` : `inc mod ${(100 * burst) / percent} < ${burst}`;
  const share = percent === 100 ? "" : `numgen ${draw}`;
  return [...rules, `add rule ip loss arrival iifname ${device} ${source} ${share} drop`];
}

/** Runs a command with these lines as its input. @returns its output */
function feed([program, ...words]: readonly [string, ...string[]], lines: readonly string[]): Promise<string> {
  return new Promise((resolve, reject) => {
    const { stdin } = execFile(program, words, { timeout: commandTimeoutMs }, (error, stdout) =>
      error === null ? resolve(stdout) : reject(error),
    );
    // Writing fails only if the command has ended, which the callback reports.
    stdin!.on("error", () => {}).end(`${lines.join("\n")}\n`);
  });
}
