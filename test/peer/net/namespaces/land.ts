/**
 * Emulates machines with network namespaces, each with its own address. The links between them have loss and delay, and
 * can be cut in either direction. None of this is reachable from outside.
 *
 * Needs Linux, root, `ip` (iproute2), and TUN devices. Our own process (`wires.mjs`) carries the packets, because many
 * kernels are built without `tc netem`.
 */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import { patienceMs } from "../../../support/patience.ts";

/** The delay, loss and cuts of the links. */
export interface Weather {
  /** The one-way delay. */
  readonly delayMs: number;
  readonly jitterMs: number;
  /** The share of packets that are lost. */
  readonly lossShare: number;
  /** One-way cuts, as pairs of namespace numbers. */
  readonly cuts: readonly (readonly [from: number, to: number])[];
}

/** Packets so far. */
export interface PacketCounts {
  readonly carried: number;
  /** Dropped at random. */
  readonly lost: number;
  /** Dropped by a cut. */
  readonly cut: number;
}

/** Opens the named TUN devices, and then executes the process that serves them. Node.js itself has no ioctl. */
const opener = `
  use Fcntl;
  $^F = 255;
  my ($runtime, $program, @names) = @ARGV;
  my (@files, @numbers);
  for my $name (@names) {
    sysopen(my $file, "/dev/net/tun", O_RDWR) or die "no /dev/net/tun: $!\\n";
    # TUNSETIFF; whole IP packets, with nothing before them.
    ioctl($file, 0x400454ca, pack("a16 S x22", $name, 0x1001)) or die "no device $name: $!\\n";
    push @files, $file;
    push @numbers, fileno($file);
  }
  exec $runtime, $program, @numbers or die "no $runtime: $!\\n";
`;

/** Namespaces, numbered from 0, and the wires between them. */
export class Land {
  /** The names of the namespaces. */
  readonly namespaces: readonly string[];
  readonly #wires: ChildProcess;
  readonly #family: "IPv4" | "IPv6";
  #weather: Weather = { delayMs: 0, jitterMs: 0, lossShare: 0, cuts: [] };
  #calls = 0;

  private constructor(namespaces: readonly string[], wires: ChildProcess, family: "IPv4" | "IPv6") {
    this.namespaces = namespaces;
    this.#wires = wires;
    this.#family = family;
  }

  /** Why this host can't create the namespaces, or undefined if it can. */
  static obstacle(): string | undefined {
    if (process.platform !== "linux") return "network namespaces are a part of Linux";
    if (process.getuid?.() !== 0) return "network namespaces need root";
    const name = namesOf(1)[0]!;
    try {
      ip("netns", "add", name);
      ip("netns", "del", name);
      execFileSync("perl", ["-e", `${opener.replace(/exec [^;]*;/, "")}`, "", "", name], { stdio: "pipe" });
    } catch (error) {
      const { stderr, message } = error as Error & { stderr?: Buffer };
      return String(stderr ?? message).trim() || message;
    }
    return undefined;
  }

  /** Creates up to 16 namespaces, which have addresses of only this family. */
  static async make(count: number, family: "IPv4" | "IPv6" = "IPv4"): Promise<Land> {
    removeLeftOvers();
    const names = namesOf(count);
    const program = fileURLToPath(new URL("./wires.mjs", import.meta.url));
    const wires = spawn("perl", ["-e", opener, process.execPath, program, ...names], {
      stdio: ["ignore", "inherit", "inherit", "ipc"],
      env: { ...process.env, UV_THREADPOOL_SIZE: String(count + 4) },
    });
    const land = new Land(names, wires, family);
    try {
      await land.#answer(0);
      for (const [number, name] of names.entries()) {
        ip("netns", "add", name);
        ip("link", "set", name, "netns", name);
        ip("-n", name, "link", "set", "lo", "up");
        ip("-n", name, "addr", "add", `${land.ipOf(number)}/${family === "IPv4" ? 24 : 64}`, "dev", name);
        ip("-n", name, "link", "set", name, "up");
      }
    } catch (error) {
      land.remove();
      throw error;
    }
    return land;
  }

  /** The address of a namespace. */
  ipOf(number: number): string {
    return this.#family === "IPv4" ? `10.77.0.${number + 1}` : `fd77::${number + 1}`;
  }

  /** Changes the conditions of the links. @returns the packet counts so far */
  async change(weather: Partial<Weather>): Promise<PacketCounts> {
    this.#weather = { ...this.#weather, ...weather };
    const call = ++this.#calls;
    const answer = this.#answer(call);
    this.#wires.send({ call, next: this.#weather });
    return answer;
  }

  /** Removes the namespaces and links. End the processes in them first. */
  remove(): void {
    this.#wires.kill("SIGKILL");
    for (const name of this.namespaces) removed(name);
  }

  #answer(call: number): Promise<PacketCounts> {
    const wires = this.#wires;
    return new Promise((resolve, reject) => {
      const settle = (then: () => void) => {
        clearTimeout(limit);
        wires.off("message", came).off("exit", exited).off("error", reject);
        then();
      };
      const came = (message: unknown) => {
        const answer = message as { call: number; counts: PacketCounts };
        if (answer.call === call) settle(() => resolve(answer.counts));
      };
      const exited = () => settle(() => reject(new Error("the wires have broken")));
      const limit = setTimeout(() => settle(() => reject(new Error("the wires do not answer"))), patienceMs);
      wires.on("message", came).on("exit", exited).on("error", reject);
    });
  }
}

/** The names contain the PID, to identify the leftovers of a killed test. A device name has at most 15 characters. */
function namesOf(count: number): string[] {
  return Array.from({ length: count }, (_none, number) => `hs${process.pid}-${number}`);
}

/** Removes the namespaces that a killed test has left behind. */
function removeLeftOvers(): void {
  for (const line of ip("netns", "list").split("\n")) {
    const [name, pid] = /^hs(\d+)-\d+/.exec(line) ?? [];
    if (name !== undefined && !isRunning(Number(pid))) removed(name);
  }
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}

function removed(name: string): void {
  try {
    ip("netns", "del", name);
  } catch {
    // There was nothing to remove.
  }
}

function ip(...words: string[]): string {
  return execFileSync("ip", words, { stdio: "pipe", encoding: "utf8", timeout: patienceMs });
}
