import { toggleTheme } from "../graph/theme.ts";
import { open } from "./action-client.ts";
import type { View } from "./place.ts";
import { hasPart, isHelpOpen, selected, show, traced } from "./state.ts";

/** The global keyboard shortcuts, their descriptions, and the parts of the page that they need. */
const keys: readonly (readonly [key: string, does: string, part?: View])[] = [
  ["g", "go to the graph; arrow keys go from peer to peer, + and - zoom, 0 shows all"],
  ["i", "incidents", "wall"],
  ["o", "topics", "topics"],
  ["q", "queues", "queues"],
  ["k", "stores and their keys", "stores"],
  ["d", "directory", "directory"],
  ["s", "the seeds’ lists", "seeds"],
  ["l", "timeline"],
  ["v", "shared maps", "values"],
  ["m", "messages"],
  ["p", "publish a message"],
  ["/", "search for a peer"],
  ["t", "dark or light theme"],
  ["Esc", "close the open panel"],
  ["?", "show keyboard shortcuts"],
];

/** The shortcuts that work on this endpoint's page. */
export function keysHere(): typeof keys {
  return keys.filter(([, , part]) => part === undefined || hasPart(part));
}

/** Installs the keyboard shortcuts. Returns a function that removes them. */
export function listenToKeys(): () => void {
  const listener = (event: KeyboardEvent) => {
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    // The dialog handles Escape itself, and the page behind it must stay as it is.
    if (document.querySelector(".reader") !== null) return;
    if (event.key === "Escape") close(event.target);
    else if (!isField(event.target) && press(event.key)) event.preventDefault();
  };
  addEventListener("keydown", listener);
  return () => removeEventListener("keydown", listener);
}

/** Runs a key's shortcut. Returns false if it has none. */
function press(key: string): boolean {
  switch (key) {
    case "?":
      isHelpOpen.value = !isHelpOpen.value;
      return true;
    case "t":
      toggleTheme();
      return true;
    case "g":
      return go("graph", ".graph .canvas");
    case "i":
      return go("wall", ".wall button");
    case "o":
      return go("topics", "#search-topics");
    case "q":
      return go("queues", "#search-queues");
    case "k":
      return go("stores", ".stores h2");
    case "d":
      return go("directory", ".directory button, .directory input");
    case "s":
      return go("seeds", "#search-seeds");
    case "l":
      return go("timeline", ".timeline button");
    case "v":
      return go("values", "#search-values");
    case "m":
      return go("messages", ".messages button");
    case "p":
      return go("actions", "#publish");
    case "/":
      return go("directory", "#search") || go("seeds", "#search-seeds");
    default:
      return false;
  }
}

/** Shows a part of the page, and moves the focus to an element in it. Returns false if there is no such part. */
function go(part: View, place: string): boolean {
  if (!hasPart(part)) return false;
  show(part);
  // Only an element that is already on the page can get the focus.
  requestAnimationFrame(() => document.querySelector<HTMLElement>(place)?.focus());
  return true;
}

function isField(target: EventTarget | null): target is HTMLInputElement | HTMLTextAreaElement {
  return target instanceof HTMLInputElement || target instanceof HTMLTextAreaElement;
}

function close(target: EventTarget | null): void {
  if (isHelpOpen.value) isHelpOpen.value = false;
  else if (isField(target)) target.blur();
  else if (selected.value !== undefined) open(undefined);
  else traced.value = undefined;
}
