/** Formats events of the admin endpoint for `hearsay top`. */
import type { PeerRef, StreamEvent } from "../../../http/schemas.ts";

/** The event as a line of text. Undefined for events that are too frequent. */
export function streamEventLine(event: StreamEvent): string | undefined {
  switch (event.type) {
    case "hello":
    case "hop":
      return undefined;
    case "dropped":
      return event.count === null ? "some events were missed" : `${event.count} events were missed`;
    case "join":
    case "update":
    case "suspect":
    case "alive":
    case "dead":
    case "leave":
      return `${event.type} ${labelOf(event.peer)}${event.observer.name === null ? "" : `, says ${event.observer.name}`}`;
    case "link":
      return `link ${labelOf(event.observer)} to ${labelOf(event.neighbor)}`;
    case "unlink":
      return `unlink ${labelOf(event.observer)} from ${labelOf(event.neighbor)} (${event.reason})`;
    case "slow":
      return `${labelOf(event.neighbor)} ${event.isSlow ? "reads too slowly" : "has caught up"}`;
    case "message":
      return `message of ${labelOf(event.origin)} on ${event.topic}: ${event.preview}`;
    case "gap":
      if (event.count === 0) return `messages of ${event.origin.id} may be lost`;
      return `${event.count} messages of ${event.origin.id} are lost`;
    case "joined":
      return `${labelOf(event.observer)} ${event.isAlone ? "has started, alone" : "has joined"}`;
    case "notice":
      return `${event.code}: ${event.text}`;
    case "registration":
      return `${labelOf(event.seed)} ${event.change} ${labelOf(event.peer)}${event.reason === null ? "" : ` (${event.reason})`}`;
    case "started":
    case "killed":
    case "frozen":
    case "thawed":
    case "left":
      return `${event.type} ${labelOf(event.peer)}`;
    case "mourned":
      return `all peers know that ${labelOf(event.peer)} is dead, ${(event.afterMs / 1_000).toFixed(1)} s after it was killed`;
    case "cut":
      return `cut ${event.a} from ${event.b}`;
    case "partitioned":
      return `split into ${event.groups.length} groups`;
    case "healed":
      return "all paths work again";
  }
}

function labelOf({ name, address }: PeerRef): string {
  return name ?? address;
}
