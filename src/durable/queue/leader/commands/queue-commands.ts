/** The commands about the queue as a whole: its settings, schedules, deduplication keys and events. */

import { type EntryKind, erasedLabel, isDatabaseLabel } from "../../model/entries.ts";
import { sourceOf, takePage } from "../../model/pages.ts";
import type { EventRecord, JobRecord } from "../../model/records.ts";
import { nameOf, recordBytes } from "../../model/records.ts";
import { jobListStates } from "../../options.ts";
import type { Handlers } from "../../protocol/commands.ts";
import { firstKey } from "../keys/key-commands.ts";
import type { LeaderParts } from "../leader-parts.ts";
import { historyOf } from "./finish-counts.ts";
import { sliceOf, visitsMax } from "./selections.ts";

type Names =
  | "pause"
  | "resume"
  | "settings"
  | "configure"
  | "throttle"
  | "erase"
  | "history"
  | "schedule"
  | "schedules"
  | "setSchedule"
  | "planRun"
  | "removeSchedule"
  | "dedupeHolder"
  | "releaseDedupeKey"
  | "subscribe"
  | "emit"
  | "trimEvents";

/** The handlers of the commands about the whole queue, bound to one leader's parts. */
export function queueCommands(parts: LeaderParts): Handlers<Names> {
  const { term, writer, keys, admission, limits, schedules, ranges } = parts;
  const { copy, group } = term;
  const { store } = copy;
  const { entries } = store;

  /** @returns the names that had a value */
  function setAll(kind: EntryKind, values: Record<string, unknown>): string[] {
    const existed = Object.keys(values).filter((name) => entries.value(kind, name) !== undefined);
    for (const [name, value] of Object.entries(values)) writer.setEntry(kind, name, value ?? undefined);
    return existed;
  }

  /** The version follows the clock, so that the later call wins if both sides of a partition have made one. */
  function setPaused(isPaused: boolean): void {
    term.write({ type: "pause", version: Math.max(store.pause.version + 1, copy.now), isPaused });
  }

  return {
    pause() {
      writer.events.emit({ type: "paused" });
      setPaused(true);
      return {};
    },
    resume() {
      writer.events.emit({ type: "resumed" });
      setPaused(false);
      return {};
    },
    settings: () => ({
      value: {
        // A caller in this process must not get the leader's own objects.
        settings: Object.fromEntries(entries.values("setting")),
        labels: Object.fromEntries(entries.values<string>("label")),
        isPaused: store.pause.isPaused,
        isSaturated: limits.isSaturated,
        window: limits.window(copy.now),
      },
    }),
    configure({ settings = {}, labels = {}, unlessLabel, ifLabel }) {
      if (ifLabel !== undefined && entries.value("label", ifLabel[0]) !== ifLabel[1]) return { value: { existed: [] } };
      if (unlessLabel !== undefined && entries.value("label", unlessLabel) !== undefined)
        return { value: { existed: [unlessLabel] } };
      const { rateLimit } = entries.settings;
      const existed = [...setAll("setting", settings), ...setAll("label", labels)];
      if ("rateLimit" in settings) limits.rateLimitChanged(rateLimit);
      return { value: { existed } };
    },
    throttle: ({ forMs }) => ({ value: limits.throttle(forMs) }),
    history: ({ state }) => ({ value: historyOf(entries, state) }),

    erase({ evenRunning }) {
      if (!store.pause.isPaused) return { refusal: "wrong-state" };
      if (store.index.running.size > 0 && !evenRunning) return { refusal: "claimed" };
      // A lock that vanished could be granted again while its holder still runs.
      if (store.keys.index.countBefore(firstKey) > 0) return { refusal: "claimed" };
      for (const kind of ["schedule", "setting", "label", "history"] as const)
        for (const [name] of entries.values(kind))
          if (kind !== "label" || !isDatabaseLabel(name)) writer.deleteEntry(kind, name);
      for (const job of [...store.index.parked]) writer.discard(job);
      for (const state of jobListStates) for (const job of sliceOf(term, { state }, 0, visitsMax)) writer.purge(job);
      for (const { key } of Iterator.from(store.keys.index.from("")).take(visitsMax).toArray()) keys.write(key, "");
      if (store.hasData) return { value: true };
      writer.deleteEntry("label", erasedLabel);
      setPaused(false);
      return { value: false };
    },

    schedule({ name }) {
      const schedule = schedules.get(name);
      if (schedule === undefined) return { refusal: "missing" };
      return {
        value: {
          isPending: schedules.pendingRunOf(schedule) !== undefined,
          runKey: store.get(schedule.run)?.record.key,
        },
        records: [entries.record("schedule", name)!],
      };
    },
    schedules({ after, byTime }) {
      if (byTime !== undefined) {
        const list = entries.schedulesByTime;
        const { items, ...page } = ranges.page(
          { total: list.size, slice: (from, to) => list.slice(from, to), bytesOf: ({ entry }) => recordBytes(entry) },
          byTime,
        );
        return { value: { hasMore: false, skewMs: writer.skewMs, page }, records: items.map(({ entry }) => entry) };
      }
      const source = sourceOf(entries.ofKind("schedule", after));
      const records = takePage(source, group.pageBytes);
      return { value: { hasMore: source.first !== undefined, skewMs: writer.skewMs }, records };
    },
    setSchedule: ({ name, timing }, { records }) => schedules.set(name, timing, records[0] as JobRecord),
    planRun: (args, { records }) => schedules.plan(args, records[0] as JobRecord),
    removeSchedule: ({ name }) => ({ value: schedules.remove(name) }),

    dedupeHolder({ dedupeKey, isParked }) {
      if (!isParked) return { value: admission.holderOf(dedupeKey)?.name };
      const job = store.index.parkedByDedupeKey.first(dedupeKey);
      return { value: job && nameOf(job.record) };
    },
    releaseDedupeKey: ({ dedupeKey, holder }) => ({ value: admission.release(dedupeKey, holder) }),

    subscribe: () => ({ value: writer.events.subscribe() }),
    emit(_args, { records }) {
      const { head, data } = records[0] as EventRecord;
      return { value: writer.events.log(JSON.parse(head), data) };
    },
    trimEvents: ({ keep }) => ({ value: store.events.trim(keep) }),
  };
}
