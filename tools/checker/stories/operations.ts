/**
 * What an operator, an orchestrator or an accident does to one service.
 *
 * No operation takes the last copy of a checked job. Whether the job survived would then depend on where a build had
 * happened to put it, and a comparison would report luck.
 */
import { type Draft, longWaitMs, type Machine } from "./draft.ts";
import type { Role, Setup } from "./draw-setup.ts";
import type { Service } from "./story.ts";

/** The service that an operation is applied to. */
export interface Scene extends Role {
  readonly draft: Draft;
  readonly setup: Setup;
  /** The machines that ran when the operation began. */
  readonly old: readonly Machine[];
  /** One of those. */
  readonly one: Machine;
}

/** One kind of chapter. */
export interface Operation {
  readonly title: string;
  /** How often it is drawn, compared with the others. Default: 1. */
  readonly weight?: number;
  fits(scene: Scene): boolean;
  write(scene: Scene): void;
}

const canGrow = ({ setup }: Scene): boolean => !setup.isOneMachine;
const canStopAll = ({ service, isKeeper }: Scene): boolean => !isKeeper || service.hasLastingDisks;
const canHandOver = ({ old, isKeeper }: Scene): boolean => !isKeeper || old.length > 1;
const canLoseDisk = (scene: Scene): boolean => !scene.isKeeper || (canHandOver(scene) && scene.service.copies !== 1);
const sharesDirectories = ({ service }: Scene): boolean => service.storage === "directory" && !service.isDedicated;
const machinesMin = ({ copies = 2 }: Service): number => copies;

/** All operations. */
export const operations: readonly Operation[] = [
  {
    title: "restart",
    fits: ({ service }) => service.hasLastingDisks,
    write: ({ draft, one }) => interrupt(draft, "stop", one),
  },
  {
    title: "crash",
    fits: ({ service }) => service.hasLastingDisks,
    write: ({ draft, one }) => interrupt(draft, "kill", one),
  },
  {
    title: "replace a machine",
    weight: 2,
    fits: canGrow,
    write({ draft, service, one }) {
      draft.addMachines(service);
      draft.rest();
      draft.end("stop", [one]);
    },
  },
  {
    title: "add a machine and kill one",
    fits: canLoseDisk,
    write({ draft, service, one }) {
      draft.addMachines(service);
      draft.wait(15_000);
      draft.end("kill", [one]);
    },
  },
  { title: "evict a machine", weight: 2, fits: canHandOver, write: (scene) => replaceAfter("stop", scene) },
  { title: "lose a machine", fits: canLoseDisk, write: (scene) => replaceAfter("kill", scene) },
  {
    title: "scale up",
    fits: (scene) => canGrow(scene) && scene.old.length < 4,
    write: ({ draft, service }) => void draft.addMachines(service),
  },
  {
    title: "scale down",
    weight: 2,
    fits: ({ old, service }) => old.length > machinesMin(service),
    write: ({ draft, one }) => draft.end("stop", [one]),
  },
  {
    title: "scale up and back",
    fits: (scene) => canGrow(scene) && scene.old.length === 2,
    write({ draft, service }) {
      const fresh = draft.addMachines(service);
      draft.wait(15_000);
      draft.end("stop", fresh);
    },
  },
  {
    title: "recreate",
    weight: 8,
    fits: ({ isKeeper }) => !isKeeper,
    write({ draft, service, old }) {
      stopTogetherOrInTurn(draft, old);
      draft.rest();
      draft.addMachines(service, old.length);
    },
  },
  {
    title: "rolling restart",
    fits: (scene) => canStopAll(scene) || canHandOver(scene),
    write({ draft, old }) {
      for (const machine of old) {
        interrupt(draft, "stop", machine);
        draft.wait(15_000);
      }
    },
  },
  {
    title: "blue-green",
    weight: 2,
    fits: canGrow,
    write({ draft, service, old }) {
      draft.addMachines(service, old.length);
      draft.rest();
      stopTogetherOrInTurn(draft, old);
    },
  },
  {
    title: "aborted deployment",
    fits: canGrow,
    write(scene) {
      const { draft, service, old } = scene;
      const fresh = draft.addMachines(service, old.length);
      draft.rest();
      const how = canLoseDisk(scene) && draft.dice.oneIn(2) ? "kill" : "stop";
      if (how === "kill") draft.remark("killed");
      draft.end(how, fresh);
    },
  },
  {
    title: "crash loop",
    fits: canGrow,
    write: crashLoop,
  },
  {
    title: "lose a machine, whose replacement crashes in a loop",
    fits: (scene) => canLoseDisk(scene) && scene.old.length > 2,
    write(scene) {
      scene.draft.end("kill", [scene.one]);
      scene.draft.rest();
      crashLoop(scene);
    },
  },
  {
    title: "stop and start",
    weight: 2,
    fits: canStopAll,
    write(scene) {
      stopTogetherOrInTurn(scene.draft, scene.old);
      scene.draft.rest();
      startAgain(scene);
    },
  },
  {
    title: "slow shutdown",
    fits: (scene) => canStopAll(scene) && scene.old.length === 3,
    write(scene) {
      const { draft, old, one } = scene;
      const [second, last] = old.filter((machine) => machine !== one);
      draft.end("stop", [one]);
      draft.wait(longWaitMs);
      draft.end("stop", [second!]);
      draft.rest();
      draft.end(draft.dice.pick(["stop", "kill"]), [last!]);
      draft.rest();
      startAgain(scene);
    },
  },
  {
    title: "stop before the other service, and start both",
    weight: 5,
    fits: ({ setup }) =>
      setup.roles.length > 1 && setup.roles.every((role) => !role.isKeeper || role.service.hasLastingDisks),
    write({ draft, setup, service, old }) {
      const other = draft.running(setup.roles.find((role) => role.service !== service)!.service);
      for (const machines of [old, other]) {
        stopTogetherOrInTurn(draft, machines);
        draft.rest();
      }
      for (const machines of draft.dice.oneIn(2) ? [old, other] : [other, old]) {
        for (const machine of machines) draft.bringBack(machine);
        draft.rest();
      }
    },
  },
  {
    title: "replace a process",
    fits: sharesDirectories,
    write({ draft, one }) {
      const process = draft.dice.pick(one.processes);
      draft.startProcess(one);
      draft.rest();
      draft.endProcesses("stop", [process]);
    },
  },
  {
    title: "kill a process",
    fits: (scene) => sharesDirectories(scene) && scene.one.processes.length > 1,
    write({ draft, one }) {
      draft.endProcesses("kill", [draft.dice.pick(one.processes)]);
      draft.rest();
      draft.startProcess(one);
    },
  },
  {
    title: "run a script",
    fits: sharesDirectories,
    write({ draft, service, one, isKeeper }) {
      const process = draft.startProcess(one);
      draft.add({ do: isKeeper ? "check" : "open", process, queue: draft.dice.pick(service.queues) });
      draft.endProcesses("stop", [process]);
    },
  },
];

function interrupt(draft: Draft, how: "stop" | "kill", machine: Machine): void {
  draft.end(how, [machine]);
  draft.rest();
  draft.bringBack(machine);
}

function replaceAfter(how: "stop" | "kill", { draft, service, one }: Scene): void {
  draft.end(how, [one]);
  draft.rest();
  draft.addMachines(service);
}

/** Each start has an empty disk, and is killed while it joins. */
function crashLoop({ draft, service }: Scene): void {
  for (let round = 0; round < 6; round++) {
    const fresh = draft.addMachines(service);
    draft.wait(draft.dice.between(10, 100));
    draft.end("kill", fresh);
    draft.wait(5_000);
  }
}

function stopTogetherOrInTurn(draft: Draft, machines: readonly Machine[]): void {
  if (draft.dice.oneIn(2)) draft.end("stop", machines);
  else
    for (const machine of machines) {
      draft.end("stop", [machine]);
      draft.rest();
    }
}

/** Boots the machines in either order. Of three, one may stay away. */
function startAgain(scene: Scene): void {
  const { draft, old } = scene;
  const absent = old.length === 3 && canLoseDisk(scene) && draft.dice.oneIn(2) ? draft.dice.pick(old) : undefined;
  if (absent !== undefined) draft.remark(`without ${absent.name}`);
  for (const machine of draft.dice.oneIn(2) ? old : old.toReversed()) {
    if (machine === absent) continue;
    draft.bringBack(machine);
    draft.rest();
  }
}
