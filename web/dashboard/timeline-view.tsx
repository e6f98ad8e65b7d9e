import { signal } from "@preact/signals";
import { open } from "./action-client.ts";
import { formatNumber, formatTime } from "./format.ts";
import { KindChips } from "./kind-chips.tsx";
import { read } from "./reader.tsx";
import { Rows } from "./rows.tsx";
import { self, timeline } from "./state.ts";
import { countsByKind, type TimelineKind, type TimelineLine } from "./timeline.ts";

const kinds: readonly (readonly [kind: TimelineKind, words: string])[] = [
  ["join", "joins"],
  ["suspicion", "suspicions"],
  ["death", "deaths"],
  ["leave", "leaves"],
  ["link", "links"],
  ["action", "actions"],
  ["notice", "notices"],
];
const rowHeight = 34;
const shown = signal<ReadonlySet<TimelineKind>>(new Set(kinds.map(([kind]) => kind)));
const signs: Readonly<Record<TimelineKind, string>> = {
  join: "M8 3v10M3 8h10",
  suspicion: "M5.500 5.500a2.500 2.500 0 1 1 3.600 2.300Q8 8.500 8 10M8 12.500v.5",
  death: "M3.500 3.500l9 9M12.500 3.500l-9 9",
  leave: "M3 8h10M9 4l4 4-4 4",
  link: "M6 10l4-4M4.500 8.500L3 10a2 2 0 0 0 3 3l1.500-1.500M8.500 4.500L10 3a2 2 0 0 1 3 3l-1.500 1.500",
  action: "M9 2L4 9h4l-1 5 5-7H8Z",
  notice: "M8 3v6.500M8 12.500v.5",
};
const namedMax = 3;

/** The timeline, newest first, and a filter for its kinds of lines. */
export function TimelineView() {
  const rows = timeline.value.filter(({ kind }) => shown.value.has(kind));
  const counts = countsByKind(timeline.value);
  return (
    <section class="timeline" aria-label="Timeline">
      <div class="filter">
        <KindChips
          kinds={kinds}
          shown={shown}
          countOf={(kind) => counts.get(kind) ?? 0}
          signOf={(kind) => <KindIcon kind={kind} />}
        />
      </div>
      <Rows
        label="Timeline"
        columns={2}
        rowHeight={rowHeight}
        rows={rows}
        empty={timeline.value.length === 0 ? "No events yet." : "No events match the filter."}
        head={
          <tr class="unseen">
            <th scope="col">Time</th>
            <th scope="col">What happened</th>
          </tr>
        }
        render={(line) => <Line key={line.number} line={line} />}
      />
    </section>
  );
}

function Line({ line }: { readonly line: TimelineLine }) {
  const { subject } = line;
  return (
    <tr>
      <td class="time">
        <button
          type="button"
          class="link"
          title="Read the whole line"
          onClick={() => void read(formatTime(line.at), { text: wholeText(line) })}
        >
          {formatTime(line.at)}
        </button>
      </td>
      <td title={line.text}>
        <div class="what">
          <KindIcon kind={line.kind} />
          {subject === null ? (
            <span class="words">{line.text}</span>
          ) : (
            <button type="button" class="link words" onClick={() => open(subject)}>
              {line.text}
            </button>
          )}
          <span class="observers">{observersText(line)}</span>
        </div>
      </td>
    </tr>
  );
}

function wholeText({ text, observers }: TimelineLine): string {
  return observers.length === 0 ? text : `${text}\nReported by ${observers.join(", ")}`;
}

function observersText({ observers, kind }: TimelineLine): string {
  // On the page of a single peer or seed, it is always the observer.
  if (observers.length === 0 || kind === "link" || self.value?.kind !== "network") return "";
  const named = observers.slice(0, namedMax).join(", ");
  const rest = observers.length - namedMax;
  return rest > 0 ? `reported by ${named} and ${formatNumber(rest)} more` : `reported by ${named}`;
}

function KindIcon({ kind }: { readonly kind: TimelineKind }) {
  return (
    <svg class={`icon sign-${kind}`} viewBox="0 0 16 16" width="14" height="14" aria-hidden="true">
      <path d={signs[kind]} class="outline" />
    </svg>
  );
}
