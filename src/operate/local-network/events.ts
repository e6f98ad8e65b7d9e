/** The events of a local network. Peers and seeds are named `p1`, `s1` and so on. */
import type { ClassicMessage } from "../../protocol/core/classic.ts";
import type { Address } from "../../protocol/core/model/address.ts";
import type { PeerState, PeerStatus } from "../../protocol/core/model/record.ts";
import type { Evidence } from "../../protocol/seed/seed-core.ts";
import type { StatusChange } from "./local-peer.ts";

/** A classic text that one program has sent to another. A sender in another process is named by its address, or only by its IP. */
export interface TextEvent {
  readonly type: "text";
  readonly from: string;
  readonly to: string;
  readonly kind: ClassicMessage["type"];
  /** The text as it was sent, with its control characters made visible. */
  readonly text: string;
  /**
   * - `duplicate`: gossip that the receiver's Message List drops.
   * - `routine`: a liveness test, or the renewal of a registration or a link.
   * - `missed`: a liveness request that got no reply.
   */
  readonly outcome: "new" | "duplicate" | "routine" | "missed";
  /** For gossip: hops from its origin. */
  readonly round?: number;
  /** For a missed request: how many were missed in a row. */
  readonly misses?: number;
  /** For a death report: the peer that it names. */
  readonly dead?: string;
}

/** An event of a local network. */
export type NetworkEvent =
  | TextEvent
  | { readonly type: "seed-started"; readonly seed: string; readonly address: Address }
  | { readonly type: "peer-started"; readonly peer: string; readonly address: Address }
  /** The peer serves Redis clients. */
  | { readonly type: "redis"; readonly peer: string; readonly url: string }
  /** The peer is part of the network. */
  | { readonly type: "joined"; readonly peer: string }
  /** Each side of a link emits its own event. The `reason` of `unlinked` comes from the dialect, or is `killed`. */
  | { readonly type: "linked"; readonly peer: string; readonly neighbor: string }
  | { readonly type: "unlinked"; readonly peer: string; readonly neighbor: string; readonly reason: string }
  /**
   * A peer has published a message. `expected` is the number of other peers that should receive it. For a peer in
   * another process, the event comes when the first peer here has the message.
   */
  | {
      readonly type: "published";
      readonly peer: string;
      readonly id: string;
      readonly topic: string;
      readonly body: string;
      readonly payload: Uint8Array;
      readonly expected: number;
      /** In milliseconds since 1970. */
      readonly at: number;
    }
  /**
   * A peer has received a message. The outcome is `complete` for the last expected delivery, and `extra` if the peer
   * joined after the message was published.
   */
  | {
      readonly type: "delivered";
      readonly peer: string;
      readonly origin: string;
      readonly id: string;
      readonly body: string;
      readonly outcome: "counted" | "complete" | "extra" | "duplicate";
      /** The neighbor that sent the message, and the hops from its origin. Null if they are unknown. */
      readonly from: string | null;
      readonly round: number | null;
      /** In milliseconds since 1970. */
      readonly at: number;
    }
  /**
   * The status of `peer` changed in the member list of `observer`. `isFirst` is true for the first observer to see this
   * status.
   */
  | {
      readonly type: "status";
      readonly peer: string;
      readonly observer: string;
      readonly status: PeerStatus;
      readonly isFirst: boolean;
      /** The change, and the whole entry of the member list. */
      readonly change: StatusChange;
      readonly state: PeerState;
    }
  /** All native peers that knew a killed peer consider it dead, `afterMs` after its end. */
  | { readonly type: "dead"; readonly peer: string; readonly afterMs: number }
  /** `peer` did not answer `observer`, `silences` times in a row. */
  | { readonly type: "silent"; readonly peer: string; readonly observer: string; readonly silences: number }
  /** `observer` considers `peer` dead, and reports it to the seeds. */
  | { readonly type: "reported"; readonly peer: string; readonly observer: string }
  /** A seed removed a peer from its list. */
  | { readonly type: "removed"; readonly seed: string; readonly peer: string; readonly evidence: Evidence }
  /** A peer that was reported dead answered the seed. */
  | { readonly type: "kept"; readonly seed: string; readonly peer: string }
  /** A peer was killed on request. */
  | { readonly type: "killed"; readonly peer: string }
  /** A peer was frozen, was thawed, or has left, at the user's request. */
  | { readonly type: "frozen" | "thawed" | "left"; readonly peer: string }
  /** The path between two peers or seeds was cut. */
  | { readonly type: "cut"; readonly a: string; readonly b: string }
  /** All paths between these groups were cut. They have only the peers and seeds that were running. */
  | { readonly type: "partitioned"; readonly groups: readonly (readonly string[])[] }
  /** All paths work again. */
  | { readonly type: "healed" }
  /** What the application of `--demo` does on a peer. */
  | { readonly type: "demo"; readonly peer: string; readonly line: string }
  /** This process has begun or ceased to fall behind with the texts of its classic peers. */
  | { readonly type: "overloaded"; readonly isOverloaded: boolean }
  /** A warning of a peer or seed. */
  | { readonly type: "warning"; readonly source: string; readonly line: string };

/** The event as a line of text. Undefined for events that are too frequent. */
export function eventLine(event: NetworkEvent): string | undefined {
  switch (event.type) {
    case "seed-started":
      return `${event.seed} is listening on ${event.address}`;
    case "peer-started":
      return `${event.peer} is listening on ${event.address}`;
    case "redis":
      return `${event.peer} serves Redis clients at ${event.url}`;
    case "joined":
      return `${event.peer} joined`;
    case "unlinked":
      return unlinkedLine(event);
    case "status":
      return event.status === "dead" && event.isFirst ? `${event.observer} says that ${event.peer} is dead` : undefined;
    case "dead":
      return `all peers know that ${event.peer} is dead, ${(event.afterMs / 1_000).toFixed(1)} s after it was killed`;
    case "silent":
      return `${event.peer} does not answer ${event.observer} (${event.silences} of 3)`;
    case "reported":
      return `${event.observer} reports ${event.peer} dead`;
    case "removed": {
      if (event.evidence === "expired") return `${event.seed} removed ${event.peer} from its list: its lease has ended`;
      const why = event.evidence === "refused" ? "it refuses connections" : "it does not answer";
      return `${event.seed} removed ${event.peer} from its list: ${why}`;
    }
    case "kept":
      return `${event.seed} kept ${event.peer} on its list: it answers`;
    case "killed":
      return `${event.peer} was killed`;
    case "frozen":
      return `${event.peer} was frozen`;
    case "thawed":
      return `${event.peer} continues`;
    case "left":
      return `${event.peer} has left`;
    case "cut":
      return `the path between ${event.a} and ${event.b} was cut`;
    case "partitioned":
      return `the network was split into ${event.groups.length} groups`;
    case "healed":
      return "all paths work again";
    case "delivered":
      return event.outcome === "duplicate"
        ? `${event.peer} received ${event.body} of ${event.origin} again`
        : undefined;
    case "linked":
    case "published":
    case "text":
      return undefined;
    case "demo":
      return `demo: ${event.line}`;
    case "overloaded":
      return event.isOverloaded
        ? "this process is overloaded, so messages are late; use fewer --peers or a longer --every"
        : "this process keeps up again";
    case "warning":
      return `${event.source}: ${event.line}`;
  }
}

/** Normal changes of neighbors are not shown, and deaths have their own lines. */
function unlinkedLine({ peer, neighbor, reason }: Extract<NetworkEvent, { type: "unlinked" }>): string | undefined {
  if (reason === "gone" || reason === "dead" || reason === "left" || reason === "killed") return undefined;
  return `${peer} unlinked ${neighbor} (${reason})`;
}
