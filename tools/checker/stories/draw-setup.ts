/** Draws the services of a story. */
import type { Dice } from "../common/dice.js";
import type { Service } from "./story.js";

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
const lazy = { queues: ["ann", "bob", "eve"], isLazy: true };

/** The kinds of deployment take turns, so that a short range of seeds has them all. */
const kinds: readonly ((dice: Dice) => Setup)[] = [
  (dice) => alone(dice, directories(dice)),
  (dice) => alone(dice, factories(dice, "folder", 1)),
  (dice) => withNeighbor(dice, directories(dice)),
  (dice) => alone(dice, factories(dice, "memory", dice.pick([1, 2]))),
  dedicatedReplicas,
  (dice) => withNeighbor(dice, factories(dice, dice.pick(["folder", "folder", "memory"]), dice.pick([1, 2]))),
  (dice) => alone(dice, directories(dice)),
  (dice) => alone(dice, factories(dice, "folder", 2)),
  (dice) => withNeighbor(dice, directories(dice)),
  oneMachine,
];

/** Draws a deployment of the kind that the seed's last digit selects. */
export function drawSetup(dice: Dice, randomSeed: number): Setup {
  return kinds[randomSeed % kinds.length]!(dice);
}

function directories(dice: Dice): Role {
  const service: Service = {
    ...plain,
    ...(dice.oneIn(3) && { api: "bullmq", shutdown: dice.pick(["drain", "exit"]) }),
    ...(dice.oneIn(4) && lazy),
    hasLastingDisks: !dice.oneIn(4),
    processesPerMachine: dice.pick([1, 1, 1, 2]),
  };
  return { service, machines: dice.pick([2, 3, 3]), isKeeper: true };
}

function factories(dice: Dice, storage: "folder" | "memory", copies: 1 | 2): Role {
  const hasLastingDisks = storage === "folder" && !dice.oneIn(4);
  const service: Service = { ...plain, ...(dice.oneIn(2) && lazy), api: "bullmq", storage, copies, hasLastingDisks };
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
function withNeighbor(dice: Dice, first: Role): Setup {
  const isNamed = dice.oneIn(2);
  const isRelated = dice.oneIn(3);
  const hasLastingDisks = first.service.storage !== "memory" && dice.oneIn(3);
  const service: Service = {
    ...first.service,
    ...(!isRelated && { queues: ["thumbnails"], isLazy: false }),
    name: "web",
    isNamed,
    hasLastingDisks,
    processesPerMachine: 1,
  };
  const neighbor = { service, machines: dice.pick([2, 3, 3]), isKeeper: hasLastingDisks && !isRelated };
  const setup = alone(dice, { ...first, service: { ...first.service, isNamed } });
  return { ...setup, roles: [...setup.roles, neighbor] };
}

/** The application's pods may have a `dataDir` in their code, on no volume. */
function dedicatedReplicas(dice: Dice): Setup {
  const replicas: Service = { ...plain, name: "replica", storage: "file" };
  const pods: Service = { ...plain, storage: dice.pick(["directory", "directory", "none"]), hasLastingDisks: false };
  const setup = alone(dice, { service: replicas, machines: dice.pick([2, 3, 3]), isKeeper: true });
  return { ...setup, roles: [...setup.roles, { service: pods, machines: dice.pick([2, 3, 3]), isKeeper: false }] };
}
