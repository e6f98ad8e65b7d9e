/** Keeps the URL and the page in agreement, so that links, reloads and the Back button work. */
import { batch, computed, effect } from "@preact/signals";
import { docks, fragmentOf, type Place, placeOf } from "./place.ts";
import { dock, followedTopic, hasPart, inQueues, inStores, isOnStage, selected, self, stage, view } from "./state.ts";

function currentPlace(): Place {
  return {
    view: view.value,
    stage: stage.value,
    dock: dock.value,
    peer: selected.value,
    topic: followedTopic.value || undefined,
    inQueues: inQueues.value,
    inStores: inStores.value,
  };
}

function showLocation(): void {
  const place = placeOf(location.hash);
  if (place === undefined) return;
  batch(() => {
    view.value = place.view;
    stage.value = place.stage;
    dock.value = place.dock;
    selected.value = place.peer;
    followedTopic.value = place.topic ?? "";
    inQueues.value = place.inQueues;
    inStores.value = place.inStores ?? {};
  });
}

/** Whether the URL says what to show. Otherwise the first page depends on the endpoint. */
export function hasLocation(): boolean {
  return placeOf(location.hash) !== undefined;
}

/** Shows the view that the URL names, and then keeps the two in sync. */
export function followLocation(): void {
  showLocation();
  addEventListener("hashchange", showLocation);
  effect(() => {
    // The URL or a default may name a tab that this endpoint lacks.
    if (self.value === undefined) return;
    if (!hasPart(dock.value)) dock.value = docks.find(hasPart)!;
    if (!hasPart(view.value)) view.value = isOnStage(view.value) ? "graph" : dock.value;
  });
  // A clicked link changes the URL before its event fires. So write the URL only when the place changes, or the click
  // could be undone.
  const shown = computed(() => self.value && fragmentOf(currentPlace()));
  effect(() => {
    // One click can change several signals, and must make one entry in the history.
    if (shown.value !== undefined) queueMicrotask(writeLocation);
  });
}

function writeLocation(): void {
  const place = currentPlace();
  const fragment = fragmentOf(place);
  if (fragment === location.hash) return;
  // The arrow keys step through the peers, and topics and prefixes are typed. A history entry for each key would bury the previous view.
  const before = placeOf(location.hash);
  // Going back to a tab that this endpoint lacks would lead here again.
  const isCorrected = before === undefined || !hasPart(before.view) || !hasPart(before.dock);
  if (
    isCorrected ||
    fragmentOf({
      ...before,
      peer: place.peer,
      topic: place.topic,
      inStores: { ...before.inStores, prefix: place.inStores?.prefix },
    }) === fragment
  )
    history.replaceState(null, "", fragment);
  else history.pushState(null, "", fragment);
}
