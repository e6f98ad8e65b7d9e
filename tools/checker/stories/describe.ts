/** Puts the parts of a story into words. */
import type { Action, Fault, Service, Story } from "./story.ts";

const places: Readonly<Record<Service["storage"], string>> = {
  directory: "data directories",
  memory: "factories in memory",
  none: "no storage",
};

/** One action, such as "stop shop-1.1". A process is named after its machine and the number of its start there. */
export function describeAction(action: Action): string {
  switch (action.do) {
    case "start":
      return `start ${action.process}${action.program ? ` ${JSON.stringify(action.program)}` : ""}`;
    case "stop":
    case "kill":
    case "retire":
    case "reinstate":
      return `${action.do} ${action.processes.join(", ")}`;
    case "wait":
      return `wait ${action.forMs / 1_000} s`;
    case "open":
    case "check":
      return `${action.do} ${action.queue} in ${action.process}`;
  }
}

/** One line for each service, as it is at the start. */
export function describeServices({ services, chapters }: Story): string[] {
  const starts = chapters[0]!.actions.filter((action) => action.do === "start");
  return services.map((service) => {
    const { name, storage, processesPerMachine, copies } = service;
    const machines = new Set(starts.filter((start) => start.service === name).map(({ machine }) => machine)).size;
    const facts = [
      `${machines} ${machines === 1 ? "machine" : "machines"}`,
      processesPerMachine > 1 && `${processesPerMachine} processes on each`,
      service.isDedicated && "dedicated replicas",
      places[storage],
      storage !== "memory" && storage !== "none" && (service.hasLastingDisks ? "lasting disks" : "throwaway disks"),
      copies !== undefined && `copies: ${copies}`,
      service.api === "bullmq" && "BullMQ",
      service.shutdown === "exit" && "exits without a drain",
      service.isNamed && "named",
      `opens ${service.queues.join(" and ")}${service.isLazy ? " lazily" : ""}`,
    ];
    return `${name}: ${facts.filter(Boolean).join(", ")}`;
  });
}

/** The titles of the chapters up to a fault, or of all if its place is unknown. */
export function describeChapters({ chapters }: Story, fault?: Fault): string[] {
  const told = fault === undefined || fault.kind === "thread" ? chapters : chapters.slice(0, fault.chapter + 1);
  return told.map(({ title }) => title);
}

/** Where a story has failed, and how. */
export function describeFault({ chapters }: Story, { chapter, action, kind, message }: Fault): string {
  if (kind === "thread") return `at an unknown point: ${message}`;
  return `in chapter ${chapter + 1}, ${describeAction(chapters[chapter]!.actions[action]!)}: ${kind}: ${message}`;
}
