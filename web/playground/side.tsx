import type { Scenario } from "../../src/sim/scenario/scenario.ts";
import { StatusIcon, statusLabels } from "../graph/status-icon.tsx";
import { Choice, useDraft } from "./controls.tsx";
import { Copies, Coverages, Curve } from "./curve.tsx";
import { type Frame, type Status, statuses } from "./frames.ts";
import { describeScenario } from "./scene-descriptions.ts";
import { ofScene, sceneOf, scenes } from "./scenes.ts";
import type { Session } from "./session.ts";
import { medianOf, type Slider, sliders } from "./sliders.ts";

/** The sidebar: scenario, numbers, guarantees, sliders and the event log. */
export function Side({ session, onTrace }: { readonly session: Session; onTrace(file: File): void }) {
  const { frame, scenario } = session;
  const latencyMs = scenario === undefined ? undefined : medianOf(scenario.network.latency);
  return (
    <aside class="side">
      <Scenes session={session} onTrace={onTrace} />
      {frame?.classic === undefined ? null : (
        <section>
          <h2>Messages that arrived</h2>
          <Coverages ours={frame} classic={frame.classic} at={frame.at} />
        </section>
      )}
      {frame === undefined ? null : (
        <>
          <section>
            <h2>The last message{frame.classic === undefined ? "" : " (Hearsay)"}</h2>
            <Curve frame={frame} latencyMs={latencyMs} />
            <Copies frame={frame} />
          </section>
          <section>
            <h2>Numbers{frame.classic === undefined ? "" : " (Hearsay)"}</h2>
            <Counters frame={frame} />
          </section>
          <Guarantees frame={frame} isLive={scenario !== undefined} />
        </>
      )}
      <Sliders session={session} />
      {frame === undefined ? null : <Remarks frame={frame} />}
    </aside>
  );
}

function Scenes({ session, onTrace }: { readonly session: Session; onTrace(file: File): void }) {
  const { scenario, name } = session;
  const scene = scenario === undefined ? undefined : sceneOf(scenario);
  const seed = useDraft(String(scenario?.randomSeed ?? ""), (text) => {
    // A number field has the empty text for anything that is no number. The seed then stays.
    if (text !== "") session.change({ randomSeed: Number(text) });
  });
  return (
    <section class="scenario">
      <h2>Scenario</h2>
      <div class="choice">
        <Choice
          aria-label="Scenario"
          class="scenes"
          value={scene?.name ?? ""}
          onChoose={(chosen) => {
            const next = scenes.find((one) => one.name === chosen);
            if (next !== undefined) session.open(ofScene(next, scenario?.randomSeed ?? 1));
          }}
        >
          {scene === undefined ? (
            <option value="">{scenario === undefined ? `Trace: ${name}` : `From the address: ${name}`}</option>
          ) : null}
          {scenes.map((one) => (
            <option key={one.name} value={one.name}>
              {one.title}
            </option>
          ))}
        </Choice>
      </div>
      <p class="story">
        {scenario === undefined
          ? "This run comes from a trace file. It does not show messages on their way, but rings mark the peers that have the last message."
          : describeScenario(scenario)}
      </p>
      <p class="story">
        New to gossip? <a href="./story.html">How it works, step by step</a>
      </p>
      <div class="row">
        <label class="seed">
          Random seed <input class="number" type="number" step="1" disabled={scenario === undefined} {...seed.field} />
        </label>
        <label class="file">
          Open a trace …
          <input
            type="file"
            class="unseen"
            accept=".ndjson,.jsonl,.json,.txt"
            onChange={(event) => {
              const file = event.currentTarget.files?.[0];
              if (file !== undefined) onTrace(file);
              event.currentTarget.value = "";
            }}
          />
        </label>
      </div>
    </section>
  );
}

function Sliders({ session }: { readonly session: Session }) {
  const { scenario } = session;
  if (scenario === undefined) return null;
  return (
    <section class="settings">
      <h2>Settings</h2>
      <p class="story">A new value restarts the run. All that you did to the network is done again.</p>
      {sliders.map((slider) => (
        <Setting key={slider.name} slider={slider} scenario={scenario} session={session} />
      ))}
    </section>
  );
}

interface SettingProps {
  readonly slider: Slider;
  readonly scenario: Scenario;
  readonly session: Session;
}

/** One slider. Its number follows the thumb, and the run starts again when the thumb is released. */
function Setting({ slider, scenario, session }: SettingProps) {
  const current = slider.get(scenario);
  const draft = useDraft(String(nearest(slider.values, current)), (index) => {
    const next = slider.values[Number(index)]!;
    if (next !== current) session.change(slider.set(scenario, next));
  });
  const value = draft.isEdited ? slider.values[Number(draft.text)]! : current;
  return (
    <label class="slider" title={slider.hint}>
      <span>{slider.label}</span>
      <input
        type="range"
        name={slider.name}
        min="0"
        max={slider.values.length - 1}
        step="1"
        aria-valuetext={`${value} ${slider.unit}`}
        {...draft.slider}
      />
      <output>
        {formatNumber(value)} {slider.unit}
      </output>
    </label>
  );
}

function nearest(values: readonly number[], value: number): number {
  let best = 0;
  for (const [index, one] of values.entries()) {
    if (Math.abs(one - value) < Math.abs(values[best]! - value)) best = index;
  }
  return best;
}

function Counters({ frame }: { readonly frame: Frame }) {
  const { counts } = frame;
  const { duplicates, messages } = counts;
  const redundancy = duplicates === undefined || counts.delivered === 0 ? undefined : duplicates / counts.delivered;
  const byStatus = new Map<Status, number>();
  for (const code of frame.statuses) byStatus.set(statuses[code]!, (byStatus.get(statuses[code]!) ?? 0) + 1);
  const rows: readonly (readonly [label: string, value: string, hint: string])[] = [
    ["published", formatNumber(counts.published), "Messages that peers had for all others"],
    ["delivered", formatNumber(counts.delivered), "How often a peer got a new message. The sender counts, too"],
    [
      "sent in all",
      messages === undefined ? "–" : formatNumber(messages),
      "Everything that peers sent each other, such as probes",
    ],
    [
      "duplicates",
      duplicates === undefined ? "–" : formatNumber(duplicates),
      "Copies that came to peers that had the message",
    ],
    [
      "redundancy (RMR)",
      redundancy === undefined ? "–" : redundancy.toFixed(2),
      "Duplicates for each delivery. 0 is best",
    ],
    [
      "known deaths",
      formatNumber(counts.deaths),
      "Peers that are killed or frozen now, and that most others have declared dead",
    ],
    [
      "wrongly declared dead",
      formatNumber(counts.falseDeaths),
      "How often others declared a running peer dead that they could reach",
    ],
  ];
  return (
    <>
      <ul class="legend">
        {statuses
          .filter((status) => byStatus.has(status))
          .map((status) => (
            <li key={status} data-status={status}>
              <StatusIcon status={status} /> {formatNumber(byStatus.get(status)!)} {statusLabels[status]}
            </li>
          ))}
        <li>
          <svg class="icon halo" viewBox="0 0 16 16" width="13" height="13" aria-hidden="true">
            <circle cx="8" cy="8" r="6.2" />
          </svg>{" "}
          has the last message
        </li>
        <li>
          <svg class="icon flight" viewBox="0 0 16 16" width="13" height="13" aria-hidden="true">
            <circle cx="8" cy="8" r="3.500" />
          </svg>{" "}
          a message on its way
        </li>
      </ul>
      <dl class="counts">
        {rows.map(([label, value, hint]) => (
          <div key={label} title={hint}>
            <dt>{label}</dt>
            <dd data-count={label}>{value}</dd>
          </div>
        ))}
        {frame.hash === "" ? null : (
          <div title="Two runs with the same hash are the same. The command hearsay sim prints it, too">
            <dt>hash so far</dt>
            <dd data-count="hash">{frame.hash}</dd>
          </div>
        )}
      </dl>
    </>
  );
}

function Guarantees({ frame, isLive }: { readonly frame: Frame; readonly isLive: boolean }) {
  if (!isLive) return null;
  const { broken } = frame;
  return (
    <section>
      <h2>Guarantees</h2>
      {broken.length === 0 ? (
        <p class="kept">
          {frame.isOver
            ? "All guarantees held."
            : "All have held so far. For example: each message arrives once, and in order."}
        </p>
      ) : (
        <ul class="broken">
          {broken.map(({ promise, message }) => (
            <li key={message}>
              <strong>{promise}</strong>: {message}
            </li>
          ))}
        </ul>
      )}
    </section>
  );
}

function Remarks({ frame }: { readonly frame: Frame }) {
  const remarks = frame.remarks.slice(-14).reverse();
  return (
    <section>
      <h2>What happened</h2>
      {remarks.length === 0 ? (
        <p class="story">Nothing yet.</p>
      ) : (
        <ol class="remarks">
          {remarks.map(({ at, text }, index) => (
            <li key={`${at} ${text} ${index}`}>
              <time>{(at / 1_000).toFixed(2)} s</time> {text}
            </li>
          ))}
        </ol>
      )}
    </section>
  );
}

function formatNumber(value: number): string {
  return value.toLocaleString("en");
}
