/**
 * A network with delay: a namespace for each host, all one hop apart and without a route to anywhere else.
 *
 * A relay holds every packet for 1 ms, so a direct message is delayed once, and a brokered message twice. The relay's
 * CPU is not counted. The reported delay is the median of UDP probes, which includes waking the relay and the receiver,
 * so it exceeds 1 ms and grows on a busy machine.
 */
import { type ChildProcess, execFileSync, spawn, spawnSync } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { quantile } from "../../../tools/lab/experiments/rows.ts";
import type { Host, Network } from "../network.ts";
import { runAfterExit } from "../watchdog.ts";
import { BenchError } from "../workspace.ts";

const startTimeoutMs = 10_000;
const relay = fileURLToPath(new URL("./relay.pl", import.meta.url));
const probe = fileURLToPath(new URL("./probe.mjs", import.meta.url));

/**
 * Creates hosts for a broker and up to 253 members, and keeps measuring the delay between two of them.
 *
 * @throws BenchError if this machine can't provide them
 */
export async function delayedNetwork(members: number, delayMs: number): Promise<Network> {
  const names = Array.from({ length: members + 1 }, (_, index) => `hb${process.pid}-${index}`);
  const hosts = names.map(
    (name, index): Host => ({ ip: `10.78.0.${index + 1}`, prefix: ["ip", "netns", "exec", name] }),
  );
  const [broker, first] = hosts as [Host, Host];
  const children: ChildProcess[] = [];
  const delaysMs: number[] = [];
  const start = (...[program, ...words]: string[]): ChildProcess => {
    children.push(spawn(program!, words));
    return children.at(-1)!;
  };
  const failure = new AbortController();
  const watchdogs = names.map((name) => runAfterExit("ip", "netns", "del", name));
  const close = (): void => {
    for (const child of children) child.stdin?.destroy();
    for (const name of names) spawnSync("ip", ["netns", "del", name]);
    for (const cancel of watchdogs) cancel();
  };
  try {
    for (const name of names) ip("netns", "add", name);
    const relaying = startRelay(delayMs, names);
    children.push(relaying);
    relaying.once("exit", (code, cause) => failure.abort(new BenchError(`the relay has ended with ${code ?? cause}`)));
    await firstOutput(relaying);
    for (const [index, name] of names.entries()) {
      ip("link", "set", name, "netns", name);
      ip("-n", name, "addr", "add", `${hosts[index]!.ip}/24`, "dev", name);
      for (const device of ["lo", name]) ip("-n", name, "link", "set", device, "up");
    }
    start(...first.prefix, process.execPath, probe, "send", broker.ip);
    const receiver = start(...broker.prefix, process.execPath, probe, "receive", broker.ip);
    createInterface(receiver.stdout!).on("line", (line) => delaysMs.push(Number(line)));
    await firstOutput(receiver);
  } catch (error) {
    close();
    const needs = "root, iproute2, Perl and /dev/net/tun";
    throw new BenchError(`cannot set up the delayed network, which needs ${needs}: ${(error as Error).message.trim()}`);
  }
  return {
    broker,
    failure: failure.signal,
    hostOf: (place) => hosts[place + 1]!,
    takeDelayMs: () => quantile(delaysMs.splice(0), 0.5),
    close,
  };
}

/** Creates a device for each name, and delays the packets between them until its standard input closes. */
export function startRelay(delayMs: number, devices: readonly string[]): ChildProcess {
  return spawn("perl", [relay, String(delayMs), ...devices]);
}

/** Resolves when a program has started, and rejects with its stderr if it fails to. */
export function firstOutput(child: ChildProcess): Promise<unknown> {
  return new Promise((resolve, reject) => {
    let stderr = "";
    const fail = (): void => reject(new Error(stderr || `no output from ${child.spawnargs.join(" ")}`));
    child.stderr!.on("data", (text) => (stderr += text));
    child.once("error", reject).once("close", fail).stdout!.once("data", resolve);
    setTimeout(fail, startTimeoutMs).unref();
  });
}

function ip(...words: string[]): void {
  execFileSync("ip", words, { stdio: "pipe", timeout: startTimeoutMs });
}
