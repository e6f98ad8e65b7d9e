/** What an operator does to a deployment, as data. Every build gets the same actions, whatever it makes of them. */

/** The processes that run one program with one configuration. */
export interface Service {
  readonly name: string;
  /** Whether its peers get the name as their option `service`. */
  readonly isNamed: boolean;
  /** Where it keeps jobs: in the peer's `dataDir`, in the memory of a factory of BullMQ, or nowhere. */
  readonly storage: "directory" | "memory" | "none";
  /** Whether its processes only store the queues, as `hearsay queue replica` does. */
  readonly isDedicated?: boolean;
  readonly api: "native" | "bullmq";
  readonly copies?: 1 | 2;
  /** Whether a machine can return with its disk. Otherwise each start has an empty one. */
  readonly hasLastingDisks: boolean;
  readonly processesPerMachine: number;
  readonly queues: readonly string[];
  /** Whether a process opens a queue at its first request, instead of at its start. */
  readonly isLazy: boolean;
  /** `exit` is BullMQ's usual shutdown: the process closes its workers, and ends without a drain. */
  readonly shutdown: "drain" | "exit";
}

/** What one process does, where the processes of a machine differ. */
export interface Program {
  readonly opensQueues: boolean;
  readonly works: boolean;
  /** `close` calls `peer.close()`. */
  readonly shutdown: Service["shutdown"] | "close";
}

/** One event of a story. The processes of a `stop` or `kill` end at the same time. */
export type Action =
  | {
      readonly do: "start";
      readonly process: string;
      readonly service: string;
      readonly machine: string;
      readonly program?: Program;
    }
  /** The processes retire or reinstate their directories at the same time, if their build can. */
  | { readonly do: "retire" | "reinstate"; readonly processes: readonly string[] }
  | { readonly do: "stop" | "kill"; readonly processes: readonly string[] }
  | { readonly do: "wait"; readonly forMs: number }
  /** A `check` adds jobs to the queue, and counts all that were ever added. */
  | { readonly do: "open" | "check"; readonly process: string; readonly queue: string };

/** One operation, and the checks after it. */
export interface Chapter {
  readonly title: string;
  readonly actions: readonly Action[];
}

/** A deployment and its history. The first chapter starts it. */
export interface Story {
  readonly randomSeed: number;
  /** Whether the network has no seed, so that its processes find each other only through their one directory. */
  readonly isOneMachine: boolean;
  readonly services: readonly Service[];
  readonly chapters: readonly Chapter[];
}

/** Why a story has ended early. */
export interface Fault {
  /** The index of the chapter, and that of the action in it. */
  readonly chapter: number;
  readonly action: number;
  /** `thread` is an uncaught error or an endless loop, whose place in the story is unknown. */
  readonly kind: "missing jobs" | "extra jobs" | "rejection" | "hang" | "thread";
  readonly message: string;
}

/** How a story went on one build. */
export interface Ending {
  /** Undefined if the story was finished. */
  readonly fault: Fault | undefined;
  /** The chapters in which the operator has recovered a queue. See `lost-majority.ts`. */
  readonly recoveries: readonly number[];
  /** The actions, the warnings and the voters, each with its virtual time. */
  readonly log: readonly string[];
}
