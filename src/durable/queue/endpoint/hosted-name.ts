/** How an endpoint reaches the replica that its process runs. */
import type { Summary } from "../../deployment/service.ts";
import type { Reply, Request } from "../protocol/messages.ts";
import type { ReplicaRole } from "../types.ts";

/** One queue or store at the replica of this process. */
export interface HostedName {
  readonly role: ReplicaRole;
  /** Why the replica can't use its files. */
  readonly error: string | undefined;
  /** It may lag by a fraction of a second. */
  summary(): Summary | undefined;
  /** Passes a request on to the name's server, without decoding it. The bytes are copied at once. */
  forward(request: Uint8Array, from: string): Promise<Uint8Array>;
  recover(request: Request<"recover">): Promise<Reply<"recover">>;
  /** A call has waited for the leader. */
  doubt(): void;
  membersChanged(): void;
}

/** A replica that must hand its jobs over before its queue is closed, because they would end with it. */
export interface LeavingReplica {
  /** Whether it drains, and no other replica can take its jobs, so that this process should run them. */
  readonly isStranded: boolean;
  /**
   * Resolves when the jobs no longer depend on it.
   *
   * @param deadline - when the caller stops waiting, by `schedule.now`
   * @param mayWork - whether this process would run jobs while the replica is stranded
   */
  handOver(deadline: number, mayWork: () => boolean): Promise<void>;
}

/** The replica that a handle or a factory of BullMQ keeps in this process's memory. */
export interface HeldReplica extends LeavingReplica {
  /** Whether it has begun to hand over, and still runs. */
  readonly isLeaving: boolean;
  /** Whether it has left its queue to others. */
  readonly hasStopped: boolean;
  membersChanged(): void;
  /** @throws HearsayError `storage` as a rejection, if jobs end with it */
  end(): Promise<void>;
}
