/** What the parts of a peer's data directory know of it. Each of its processes has this view, not only the holder. */
import type { ExtensionHooks } from "../../peer/api/extension.ts";
import type { Peer } from "../../peer/api/peer.ts";
import type { Host, Survey } from "../deployment/survey.ts";
import type { Condition } from "../queue/group/condition.ts";
import type { ProcessTraits, Published, Requests } from "../queue/group/storage-requests.ts";
import type { Announcements } from "./announcements.ts";
import type { ReplicaHost } from "./replica-host.ts";

/** One process's view of its directory. */
export interface DirectoryView {
  readonly peer: Peer;
  readonly hooks: ExtensionHooks;
  readonly requests: Requests;
  readonly announcements: Announcements;
  /** Notified when the announcements or the requests change, and at each check. It ends when the peer closes. */
  readonly changes: Condition;
  /** The directory's replica, in whichever of its processes that runs. */
  readonly replica: Host | undefined;
  /** Set while this process runs the directory's replica. */
  readonly host: ReplicaHost | undefined;
  /** The directory's deployment. */
  readonly survey: Survey;
  /** The other processes of the directory. */
  readonly siblings: readonly Published<ProcessTraits>[];
  /** The queues and stores of the directory's deployment, sorted, as far as its replicas run. */
  readonly names: readonly string[];
  /** Why the directory can't store anything. */
  readonly error: string | undefined;
  /** Whether the directory has files of a replica. */
  readonly hasDatabase: boolean;
  /** Waits until the holder has announced the directory's names, or has failed to. @returns false if the peer closes first */
  whenOpen(): Promise<boolean>;
  /** Tells the other processes, and the replica, what has changed about this one. */
  publishTraits(): void;
}
