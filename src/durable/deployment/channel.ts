/**
 * The messages between a replica and its host, which is the peer's side of it. A replica on a disk runs in a worker
 * thread, so these are plain data. Only the field `bytes` may hold binary data.
 */
import type { MachineClocks } from "./clock.ts";
import type { RescueRequest } from "./rescue/requests.ts";
import type { ResourceOptions } from "./resources.ts";
import type { Client, ProcessStatus, Summary } from "./service.ts";
import type { FoundingWait, RecoveryResult } from "./status.ts";
import type { Host, HostTraits, ReplicaState } from "./survey.ts";

/** What a replica starts with. */
export interface ReplicaOptions {
  readonly network: string;
  /** Begins each ID that the replica draws. No other replica has it. */
  readonly idPrefix: string;
  readonly randomSeed: number;
}

/** What the host knows of the network and of its own process. */
export interface View {
  readonly self: Omit<Host, keyof ReplicaState> & HostTraits;
  /** The running replicas of other processes, of any deployment. */
  readonly others: readonly Host[];
  /** The processes of those replicas that the failure detector suspects. */
  readonly suspects: readonly string[];
  /** Whether the peer was given seeds or peers. */
  readonly hasContacts: boolean;
  /** Whether the data directory has recorded that it shares its deployment with others. */
  readonly isOneOfSeveral?: boolean | undefined;
  /** The processes among `others` that have had this same directory. Their replicas have ended, or are about to. */
  readonly predecessors?: readonly string[] | undefined;
  /** Whether the process is about to give up the files, so that another voter should lead. */
  readonly isExiting: boolean;
  /** See `ServerContext.isWindingDown`. Default: it is if all voters drain. */
  readonly isWindingDown?: boolean | undefined;
  /** The earlier name of the network, whose data this replica may take over. */
  readonly adoptFrom?: string | undefined;
  /** What keeps an empty directory from beginning a deployment. */
  readonly startWait?: FoundingWait | undefined;
}

/** What the processes that have a name open ask for. */
export interface Wish extends ResourceOptions {
  /** Whether one of them passes no `copies`, and so relies on what is stored. */
  readonly hasDefaultCopies: boolean;
  /** Whether the name is this deployment's to create. */
  readonly mayCreate: boolean;
  /** Set while other deployments run, and the name has yet to be claimed among them. It is not created until then. */
  readonly needsClaim?: boolean | undefined;
  /** The `copies` that the processes of this directory pass. Users are told if that is overruled. */
  readonly localCopies?: number | undefined;
  /** Whether no process has the name open, and the wish only keeps its options. */
  readonly isUnused?: boolean | undefined;
  /** What its calls wait for, if another deployment has it and is missing. */
  readonly wait?: FoundingWait | undefined;
}

/** What a replica tells its host about one of its names. */
export interface NameTraits {
  /** The `copies` in force. */
  readonly copies: number;
  /** On the deployment's clock. */
  readonly createdAt: number;
}

/** From the host to the replica. */
export type Input =
  /** The replica takes no part before it has a view. */
  | { readonly type: "view"; readonly view: View }
  /** Without a wish, no process has the name open. */
  | { readonly type: "wish"; readonly name: string; readonly wish: Wish | undefined }
  /** The host is ready to carry the calls of a name. Without clients, it no longer is. */
  | {
      readonly type: "clients";
      readonly name: string;
      readonly clients:
        | { readonly self: string; readonly all: readonly Client[]; readonly maxPayloadBytes: number }
        | undefined;
    }
  | { readonly type: "process"; readonly process: string; readonly status: ProcessStatus }
  | {
      readonly type: "request";
      readonly id: number;
      readonly name: string;
      readonly from: string;
      readonly bytes: Uint8Array;
    }
  /** The answer to a `call`. */
  | { readonly type: "answer"; readonly id: number; readonly bytes: Uint8Array | undefined }
  /** A message of the replica at that peer. */
  | { readonly type: "message"; readonly from: string; readonly bytes: Uint8Array }
  /** A call has waited for the leader. */
  | { readonly type: "doubt" }
  /** Comes every few seconds. The replica then looks at its disk and its clock, so it needs no timer of its own for that. */
  | { readonly type: "check" }
  /** Begins a new deployment, unless the replica has met one. */
  | { readonly type: "bootstrap" }
  /** `call` is the same in a resend. `name` is the queue or store at which it was asked. */
  | {
      readonly type: "recover";
      readonly id: number;
      readonly call: string;
      readonly copies: number | undefined;
      readonly name?: string;
    }
  /** Asks a leader to store the home of a name: see `Resources.locate`. */
  | {
      readonly type: "locate";
      readonly id: number;
      readonly name: string;
      readonly home: string | undefined;
      readonly replaces: string | undefined;
    }
  | { readonly type: "rescue"; readonly id: number; readonly request: RescueRequest }
  /** The process still has the directory's lock, so files that are gone were deleted. The replica writes them again. */
  | { readonly type: "relock"; readonly lockFile?: string }
  /** Tells a leader that the deployment `home` has begun one of its names first. */
  | { readonly type: "giveWay"; readonly name: string; readonly home: string }
  | { readonly type: "stop" };

/** From the replica to the host. */
export type Output =
  | { readonly type: "state"; readonly state: ReplicaState }
  /** Without traits, the replica no longer has the name. */
  | { readonly type: "resource"; readonly name: string; readonly traits: NameTraits | undefined }
  /** Without a home, the replica no longer knows of one. */
  | { readonly type: "home"; readonly name: string; readonly home: string | undefined }
  /** The deployment that has the name now, which may be this one. Undefined if there is none, or the replica can't tell. */
  | { readonly type: "located"; readonly id: number; readonly home: string | undefined }
  | { readonly type: "summary"; readonly name: string; readonly summary: Summary | undefined }
  /** Without bytes, no server has answered the request. It may have had an effect only if `isInDoubt`. */
  | {
      readonly type: "reply";
      readonly id: number;
      readonly bytes: Uint8Array | undefined;
      readonly isInDoubt?: boolean;
    }
  /** A request to the client `to` of a name. */
  | {
      readonly type: "call";
      readonly id: number;
      readonly name: string;
      readonly to: string;
      readonly bytes: Uint8Array;
    }
  /** A message for the replica at that peer. */
  | { readonly type: "message"; readonly to: string; readonly bytes: Uint8Array }
  /** `needless`: a majority is in reach. `later`: the caller should ask again, perhaps another replica. */
  | { readonly type: "recovered"; readonly id: number; readonly result: RecoveryResult | "needless" | "later" }
  /** The reply to a `rescue`, or why there is none. */
  | { readonly type: "rescued"; readonly id: number; readonly bytes?: Uint8Array; readonly error?: string }
  /** Answers a `check`, unless one sync of the log has lasted since the previous check. */
  | { readonly type: "checked" }
  /** The files of a history that has lost were set aside, and have yet to be imported. */
  | { readonly type: "superseded" }
  /** A `storage` event for the application. */
  | { readonly type: "report"; readonly code: string; readonly path: string; readonly message: string }
  /** The code has a bug. The replica has refused the command, or has started again. */
  | { readonly type: "fault"; readonly message: string }
  /** Another process has taken the files, or they were deleted. The replica waits for a `relock` or a `stop`. */
  | { readonly type: "fenced" }
  /** The replica has closed its files, and says nothing more. With an error, its thread has ended unasked. */
  | { readonly type: "stopped"; readonly error?: string };

/** The event loop on which a replica runs: a thread's, or that of a real or simulated peer. */
export interface Runtime extends MachineClocks {
  /** Set in a test network, whose two clocks never move apart. A timer that compared them would keep it from skipping months. */
  readonly hasOneClock?: boolean;
  /** @returns a function that cancels the timer */
  after(delayMs: number, code: () => void): () => void;
  /** Runs code when the inputs that are waiting have been handled. */
  nextTurn(code: () => void): void;
  post(outputs: readonly Output[]): void;
}
