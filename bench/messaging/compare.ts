/** The benchmark `compare`: small deployments, each compared with the broker that gives the same guarantee. */
import type { Command } from "commander";
import { someOf } from "../flags.ts";
import type { Comparison } from "../harness/harness.ts";
import { type AssignedRole, atRate, rolesOf } from "../harness/loads.ts";
import { catalog, select } from "../systems/catalog.ts";
import { durationsOf, measure, type TimedFlags, timedCommand } from "./command.ts";

interface Flags extends TimedFlags {
  readonly loads: readonly string[];
  readonly systems?: readonly string[];
}

interface Preset {
  readonly roles: readonly AssignedRole[];
  readonly systems: readonly string[];
  readonly warmUpSpeed: number;
  readonly delayMs?: number;
}

const publishers = ["hearsay", "unretained", "jetstream", "nats", "mesh"];

/** The loads by name. Unlike in `everyday`, six processes in `chat` send 400 messages per second. */
export const presets: Readonly<Record<string, Preset>> = {
  chat: { roles: atRate(rolesOf("calm", 6), 10), systems: publishers, warmUpSpeed: 2 },
  request: { roles: rolesOf("request", 4), systems: ["hearsay", "nats", "mesh"], warmUpSpeed: 4 },
  large: { roles: rolesOf("large", 4), systems: ["unretained", "nats", "mesh"], warmUpSpeed: 1 },
  // A light load, because the relay shares the CPUs with the systems.
  delay: { roles: atRate(rolesOf("calm", 4), 2.5), systems: publishers, warmUpSpeed: 8, delayMs: 1 },
};

/** The command. */
export const compareCommand: Command = timedCommand("compare", { rounds: 12, seconds: 1, warmUpSeconds: 10 })
  .description("messages and requests with a secret, compared with the broker that gives the same guarantee (Linux)")
  .option("--loads <list>", "kinds of traffic; also delay, which needs root", someOf("Loads", Object.keys(presets)), [
    "chat",
    "request",
    "large",
  ])
  .option("--systems <list>", "what to measure (default: depends on the load)", someOf("Systems", Object.keys(catalog)))
  .action((flags: Flags) =>
    measure(
      flags.loads.map((name) => comparisonOf(name, flags)),
      flags,
    ),
  );

function comparisonOf(name: string, flags: Flags): Comparison {
  const { systems, delayMs, ...load } = presets[name]!;
  return {
    systems: select(catalog, (system) => (flags.systems ?? systems).includes(system)),
    load: { name, ...load, ...durationsOf(flags) },
    delayMs,
  };
}
