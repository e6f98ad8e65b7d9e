/** Draws the services of a story. */
import type { Dice } from "../common/dice.ts";
import type { Service } from "./story.ts";

/** A service, and how the story treats it. */
export interface Role {
  readonly service: Service;
  /** The number of machines at the start. */
  readonly machines: number;
  /** Whether the story checks the service's queues, and so must never take the last disk or memory that has them. */
  readonly isKeeper: boolean;
}

/** The deployment at the start of a story. */
export interface Setup {
  readonly isOneMachine: boolean;
  /** The first is a keeper. */
  readonly roles: readonly Role[];
  /** One process that stores nothing and never stops, and makes the checks of the first service's queues. */
  readonly client?: Service;
}

const plain: Service = {
  name: "shop",
  isNamed: false,
  storage: "directory",
  api: "native",
  hasLastingDisks: true,
  processesPerMachine: 1,
  queues: ["mail"],
  isLazy: false,
  shutdown: "drain",
};
const eager = { queues: plain.queues, isLazy: false };
const lazy = { queues: ["ann", "bob", "eve"], isLazy: true };

/** The kinds of deployment take turns, so that any twenty seeds in a row have them all. */
const kinds: readonly ((dice: Dice) => Setup)[] = [
  (dice) => alone(dice, directories(dice, eager)),
  (dice) => alone(dice, factories(dice, 1, lazy)),
  (dice) => withNeighbor(dice, directories(dice), "unnamed"),
  (dice) => alone(dice, factories(dice, 1)),
  (dice) => dedicatedReplicas(dice, "directory"),
  (dice) => withNeighbor(dice, directories(dice, { api: "bullmq" }), "unnamed"),
  (dice) => alone(dice, directories(dice, lazy)),
  (dice) => alone(dice, factories(dice, 2, lazy)),
  (dice) => withNeighbor(dice, directories(dice), "named"),
  oneMachine,
  (dice) => alone(dice, directories(dice, { api: "bullmq", shutdown: "exit" })),
  (dice) => alone(dice, directories(dice, { api: "bullmq", ...lazy })),
  (dice) => withNeighbor(dice, directories(dice), "unnamed"),
  (dice) => alone(dice, factories(dice, 2)),
  (dice) => dedicatedReplicas(dice, dice.pick(["directory", "none"])),
  (dice) => withNeighbor(dice, factories(dice, dice.pick([1, 2])), "named"),
  (dice) => alone(dice, directories(dice, { processesPerMachine: 2 })),
  (dice) => withNeighbor(dice, factories(dice, dice.pick([1, 2])), dice.pick(["named", "unnamed"])),
  (dice) => withNeighbor(dice, directories(dice), "named"),
  (dice) => alone(dice, directories(dice)),
];

/** Draws a deployment of the kind whose turn it is. */
export function drawSetup(dice: Dice, randomSeed: number): Setup {
  return kinds[randomSeed % kinds.length]!(dice);
}

function directories(dice: Dice, given: Partial<Service> = {}): Role {
  const service: Service = {
    ...plain,
    ...(dice.oneIn(4) && { api: "bullmq", shutdown: dice.pick(["drain", "drain", "exit"]) }),
    ...(dice.oneIn(5) && lazy),
    hasLastingDisks: !dice.oneIn(4),
    processesPerMachine: dice.oneIn(5) ? 2 : 1,
    ...given,
  };
  return { service, machines: dice.pick([2, 3, 3]), isKeeper: true };
}

function factories(dice: Dice, copies: 1 | 2, opening = dice.pick([eager, lazy])): Role {
  const service: Service = { ...plain, ...opening, api: "bullmq", storage: "memory", copies, hasLastingDisks: false };
  return { service, machines: copies + dice.between(0, 1), isKeeper: true };
}

function oneMachine(dice: Dice): Setup {
  const service = { ...directories(dice).service, hasLastingDisks: true, processesPerMachine: dice.between(1, 3) };
  return { isOneMachine: true, roles: [{ service, machines: 1, isKeeper: true }] };
}

function alone(dice: Dice, role: Role): Setup {
  const { api, queues, isLazy } = role.service;
  const client: Service = { ...plain, name: "client", storage: "none", api, queues };
  // A client would ask for every queue all the time, so that none would be lazy.
  return { isOneMachine: false, roles: [role], ...(!isLazy && dice.oneIn(2) && { client }) };
}

/** A second service stores jobs in the same way. It has a queue of its own, or uses those of the first. */
function withNeighbor(dice: Dice, first: Role, naming: "named" | "unnamed"): Setup {
  const isNamed = naming === "named";
  const isRelated = dice.oneIn(3);
  // A factory that opens a queue may be left with its only copy, so it needs the same care as the first service.
  const mayInherit = isRelated && first.service.storage !== "directory";
  const hasLastingDisks = first.service.storage !== "memory" && dice.oneIn(3);
  const service: Service = {
    ...first.service,
    ...(!isRelated && { queues: ["thumbnails"], isLazy: false }),
    name: "web",
    isNamed,
    hasLastingDisks,
    processesPerMachine: 1,
  };
  const neighbor = { service, machines: dice.pick([2, 3, 3]), isKeeper: isRelated ? mayInherit : hasLastingDisks };
  const setup = alone(dice, { ...first, service: { ...first.service, isNamed } });
  return { ...setup, roles: [...setup.roles, neighbor] };
}

/** The application's pods may have a `dataDir` in their code, on no volume. */
function dedicatedReplicas(dice: Dice, storage: "directory" | "none"): Setup {
  const replicas: Service = { ...plain, name: "replica", isDedicated: true };
  const pods: Service = { ...plain, storage, hasLastingDisks: false };
  const setup = alone(dice, { service: replicas, machines: dice.pick([2, 3, 3]), isKeeper: true });
  return { ...setup, roles: [...setup.roles, { service: pods, machines: dice.pick([2, 3, 3]), isKeeper: false }] };
}
