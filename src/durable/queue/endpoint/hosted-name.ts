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
