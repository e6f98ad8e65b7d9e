/**
 * Machines on one switch, some of them behind routers with NAT: network namespaces, bridges and nftables. The switch is
 * a namespace too, so nothing of it can be reached from outside, and no packet leaves it.
 */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { atEnd, killedAtEnd } from "../../../support/cleanup.ts";

/** The switch's own address. It is every machine's gateway and forwards nothing, so dials to private addresses hang. */
export const switchIp = "10.78.0.254";

let lastNumber = 0;

/** One namespace. It ends with the test. */
export class Machine {
  readonly #name = `hearsay-nat-${process.pid}-${++lastNumber}`;

  constructor() {
    execFileSync("ip", ["netns", "add", this.#name], { stdio: "pipe" });
    atEnd(() => execFileSync("ip", ["netns", "del", this.#name]));
    this.run("ip link set lo up");
  }

  /** Why this host can't create the namespaces, or undefined if it can. */
  static obstacle(): string | undefined {
    if (process.platform !== "linux" || process.getuid?.() !== 0) return "network namespaces need Linux and root";
    try {
      execFileSync("unshare", ["-n", "sh", "-c", "ip link && socat -V && nft add table ip nat"], { stdio: "pipe" });
    } catch (error) {
      return `this needs iproute2, socat and nftables: ${(error as { stderr?: Buffer }).stderr ?? error}`.trim();
    }
    return undefined;
  }

  /** A machine with a bridge that has this address. */
  static switch(ip = switchIp): Machine {
    const machine = new Machine();
    machine.run(`ip link add br0 type bridge; ip addr add ${ip}/24 dev br0; ip link set br0 up`);
    return machine;
  }

  /** The command that runs a program on this machine. */
  get prefix(): string[] {
    return ["ip", "netns", "exec", this.#name];
  }

  run(script: string): void {
    execFileSync("ip", ["netns", "exec", this.#name, "sh", "-ec", script], { stdio: "pipe" });
  }

  /** Starts a program, with a channel for messages. It ends with the test. */
  start(...command: string[]): ChildProcess {
    const stdio = ["ignore", "inherit", "inherit", "ipc"] as const;
    return killedAtEnd(spawn("ip", ["netns", "exec", this.#name, ...command], { stdio: [...stdio] }));
  }

  /** Connects a machine to this one's bridge. Its first interface leads nowhere, and has the same IP as all others. */
  plug(ip: string, gateway: string, machine = new Machine()): Machine {
    machine.run(`
      ip link add name first type veth peer name inner
      ip addr add 172.17.0.1/16 dev first
      ip link set first up; ip link set inner up`);
    const cable = `cable${++lastNumber}`;
    this.run(`ip link add ${cable} type veth peer name lan netns ${machine.#name}; ip link set ${cable} master br0 up`);
    machine.run("ip link set lan up");
    machine.setIp(ip, gateway);
    return machine;
  }

  /** Gives a machine a further interface on this one's bridge, without a default route. */
  attach(machine: Machine, ip: string): void {
    const cable = `cable${++lastNumber}`;
    this.run(
      `ip link add ${cable} type veth peer name ${cable} netns ${machine.#name}; ip link set ${cable} master br0 up`,
    );
    machine.run(`ip addr add ${ip}/24 dev ${cable}; ip link set ${cable} up`);
  }

  setIp(ip: string, gateway: string): void {
    this.run(`ip -4 addr flush dev lan; ip addr add ${ip}/24 dev lan; ip route replace default via ${gateway}`);
  }

  /** Connects a router. Its machines, in 192.168.1.0/24, can dial out, and nobody can dial them. */
  plugNat(ip: string): Machine {
    const router = this.plug(ip, switchIp, Machine.switch("192.168.1.1"));
    router.run(`
      echo 1 > /proc/sys/net/ipv4/ip_forward
      nft add table ip nat
      nft 'add chain ip nat out { type nat hook postrouting priority 100; }'
      nft add rule ip nat out oifname lan masquerade`);
    return router;
  }
}
